#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Holds an exported network against what ebsp predict says.

usage: export_agrees.py onnx MODEL.onnx SAMPLES.npy < PREDICTIONS
       export_agrees.py pytorch FOLDER SAMPLES.npy < PREDICTIONS

PREDICTIONS are the lines of ebsp predict MODEL SAMPLES.npy --json --top N, with N
classes that have no names.  Logits may differ by 1e-4; probabilities give them but
for a constant.
"""
import json
import math
import sys

import numpy


def run_onnx(path, x):
    import onnxruntime
    net = onnxruntime.InferenceSession(path,
                                       providers=["CPUExecutionProvider"])
    entry = net.get_inputs()[0]
    x = x.reshape([len(x), *entry.shape[1:]])
    return net.run(["logits"], {entry.name: x})[0]


def run_pytorch(folder, x):
    import torch
    sys.path.insert(0, folder)
    from model import Model
    with torch.no_grad():
        return Model().eval()(torch.from_numpy(x)).numpy()


def main(program, model, samples):
    run = {"onnx": run_onnx, "pytorch": run_pytorch}[program]
    logits = run(model, numpy.load(samples))
    said = [json.loads(line)["top"] for line in sys.stdin]
    if len(said) != len(logits) or not said:
        sys.exit(f"{len(said)} predictions for {len(logits)} samples")
    worst = 0.0
    for have, top in zip(logits, said):
        best = top[0]
        for one in top:
            if one["probability"] > 1e-20:
                want = math.log(one["probability"] / best["probability"])
                worst = max(worst, abs(have[one["class"]]
                                       - have[best["class"]] - want))
    print(f"{len(said)} samples, off by at most {worst:.1e}")
    return int(worst > 1e-4)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
