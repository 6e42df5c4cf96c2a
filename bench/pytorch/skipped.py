# SPDX-License-Identifier: Apache-2.0
"""usage: skipped.py inside|outside|copied

Prints the times of computed and of skipped passes, and the most device memory,
for a vocabulary of 150,000 on the stand-in for a GPU. The loss is computed
inside the model, outside of it, or there from a shifted copy of the logits.
"""
from __future__ import annotations

import sys
from statistics import median
from time import perf_counter
from typing import Any

import standin  # noqa: F401
import torch
from torch.nn.functional import cross_entropy

VOCABULARY, WIDTH, TOKENS = 150_000, 64, 128
WAY = sys.argv[1]


def find_loss(logits: Any, tokens: Any) -> Any:
    shifted = logits[:, :-1].contiguous() if WAY == "copied" else logits[:, 1:]
    return cross_entropy(shifted.flatten(0, 1), tokens[:, 1:].flatten())


class Model(torch.nn.Linear):  # type: ignore[misc]
    n_calls = 0

    def forward(self, tokens: Any) -> Any:
        self.n_calls += 1
        logits = super().forward(self.weight.detach()[tokens])
        return logits, WAY == "inside" and find_loss(logits, tokens)


model = Model(WIDTH, VOCABULARY).cuda()
optimizer = torch.optim.SGD(model.parameters(), 0.1)
texts: Any = torch.randint(VOCABULARY, (20, TOKENS))
seconds: dict[str, list[float]] = {}
for i, tokens in enumerate(torch.utils.data.DataLoader(texts)):
    began, n_calls, tokens = perf_counter(), model.n_calls, tokens.cuda()
    logits, loss = model(tokens)
    (loss if WAY == "inside" else find_loss(logits, tokens)).backward()
    torch.cuda.synchronize()
    kind = "computed" if model.n_calls > n_calls else "skipped"
    seconds.setdefault(kind, []).append(perf_counter() - began)
    if i % 4 == 3:
        optimizer.step()
        optimizer.zero_grad()
print(*(f"{kind} {1000 * median(x):.1f} ms," for kind, x in seconds.items()),
      f"memory {torch.cuda.max_memory_allocated() >> 20} MiB")
