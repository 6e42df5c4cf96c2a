# SPDX-License-Identifier: Apache-2.0
"""Holds one update of the job gpt-small against PyTorch.

usage: gpt.py BEFORE.safetensors AFTER.safetensors TEXT TEST_LOSS

AFTER comes from BEFORE by plain SGD with the rate 1 on the first window of the
text, so their difference is the gradient.  TEST_LOSS is that of AFTER.
"""
import math
import sys

import torch
from torch.nn import functional as F

from jobnet import load_safetensors

CONTEXT, HEADS, BLOCKS = 64, 4, 4


def loss_of(p, windows):
    """GPT-2, with the names of its tensors."""
    def norm(x, name):
        return F.layer_norm(x, x.shape[-1:], p[name + ".weight"],
                            p[name + ".bias"])

    def dense(x, name):
        return x @ p[name + ".weight"] + p[name + ".bias"]

    x = p["wte.weight"][windows[:, :-1]] + p["wpe.weight"]
    future = torch.ones(CONTEXT, CONTEXT).triu(1).bool()
    for h in (f"h.{i}." for i in range(BLOCKS)):
        qkv = dense(norm(x, h + "ln_1"), h + "attn.c_attn")
        q, k, v = qkv.unflatten(2, (3, HEADS, -1)).permute(2, 0, 3, 1, 4)
        scores = q @ k.mT / math.sqrt(q.shape[-1])
        y = scores.masked_fill(future, -math.inf).softmax(-1) @ v
        x = x + dense(y.transpose(1, 2).flatten(2), h + "attn.c_proj")
        y = dense(norm(x, h + "ln_2"), h + "mlp.c_fc")
        x = x + dense(F.gelu(y, approximate="tanh"), h + "mlp.c_proj")
    scores = norm(x, "ln_f") @ p["wte.weight"].T
    return F.cross_entropy(scores.flatten(0, 1), windows[:, 1:].flatten())


def main(before, after, text, test_loss):
    before, after = ({name: t.double() for name, t in
                      load_safetensors(path)[0].items()}
                     for path in (before, after))
    with open(text, "rb") as f:
        _, tokens = torch.tensor(list(f.read())).unique(return_inverse=True)
    for tensor in before.values():
        tensor.requires_grad_()
    loss_of(before, tokens[None, :CONTEXT + 1]).backward()
    for name, tensor in before.items():
        # Parameters near 1 are rounded by 6e-8, gradients reach 1e-3 to 1.
        off = (tensor - after[name] - tensor.grad).abs().max()
        assert off < 2e-7 + 1e-4 * tensor.grad.abs().max(), (name, off)
    test = tokens[len(tokens) * 9 // 10:].unfold(0, CONTEXT + 1, CONTEXT)
    want = loss_of(after, test).item()
    assert math.isclose(want, float(test_loss), rel_tol=1e-4), want


if __name__ == "__main__":
    main(*sys.argv[1:])
