# SPDX-License-Identifier: Apache-2.0
"""Holds a ResNet with public weights against the module of timm.

usage: resnet_agrees.py samples          writes x.npy, with pixels from 0 to 1
       resnet_agrees.py compare NAME WEIGHTS < PREDICTIONS

PREDICTIONS are the lines of ebsp predict MODEL x.npy --json --top 1000.
"""
import json
import sys

import numpy


def samples():
    blocks = numpy.random.default_rng(1).random((4, 3, 14, 14), "float32")
    numpy.save("x.npy", blocks.repeat(16, 2).repeat(16, 3))


def compare(name, weights):
    import timm
    import torch
    net = timm.create_model(name, checkpoint_path=weights).eval()
    mean, std = (torch.tensor(net.pretrained_cfg[key])[:, None, None]
                 for key in ("mean", "std"))
    x = (torch.from_numpy(numpy.load("x.npy")) - mean) / std
    worst = max(abs(numpy.log(one["probability"]) - row[one["class"]])
                for row, line in zip(net(x).log_softmax(1).tolist(), sys.stdin)
                for one in json.loads(line)["top"])
    print(f"{name}: off by at most {worst:.1e}")
    assert worst < 1e-4


if __name__ == "__main__":
    {"samples": samples, "compare": compare}[sys.argv[1]](*sys.argv[2:])
