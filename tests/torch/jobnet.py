# SPDX-License-Identifier: Apache-2.0
"""A job's network in PyTorch, and safetensors files without a library.

JobNet computes ebsp's own translation of the layers in double precision. It
gets that from the program of dump_step.c, in the build folder that
EBSP_BUILDDIR names.
"""
import json
import os
import struct
import subprocess
import tempfile

import numpy
import torch
from ebsp._engine.description import read_description
from ebsp._engine.network import Batch, Network

DUMP_STEP = os.path.join(os.environ.get("EBSP_BUILDDIR", "."),
                         "tests/torch/dump_step")


# ---- safetensors ----

def load_safetensors(path):
    """Name -> tensor, and the metadata, by the description of the format."""
    with open(path, "rb") as f:
        (length,) = struct.unpack("<Q", f.read(8))
        header = json.loads(f.read(length))
        data = f.read()
    meta = header.pop("__metadata__", {})
    end, tensors = 0, {}
    for name, entry in sorted(header.items(),
                              key=lambda item: item[1]["data_offsets"]):
        begin, stop = entry["data_offsets"]
        assert entry["dtype"] == "F32" and begin == end, name
        array = numpy.frombuffer(data[begin:stop], "<f4")
        tensors[name] = torch.from_numpy(array.copy()).reshape(entry["shape"])
        end = stop
    assert end == len(data)
    return tensors, meta


# ---- networks ----

class JobNet:
    """`tensors` are in forward order, as model.safetensors has them."""

    def __init__(self, job):
        with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
            json.dump(job, file)
            file.flush()
            description = read_description(
                subprocess.check_output([DUMP_STEP, file.name]))
        self._network = Network(description)
        self.tensors = {
            x.name: torch.zeros(x.shape, dtype=torch.float64,
                                requires_grad=x.is_trained)
            for x in description.tensors}
        self.statistics = {}  # of the mini-batch that it has last trained on

    def load(self, tensors):
        with torch.no_grad():
            for name, tensor in self.tensors.items():
                tensor.copy_(tensors[name])
        return self

    def __call__(self, x, trains=False):
        self.statistics = {name: tensor.clone() for name, tensor
                           in self.tensors.items() if not tensor.requires_grad}
        batch = Batch(torch.arange(len(x)), x, None)
        return self._network.forward({**self.tensors, **self.statistics}, batch,
                                     trains)

    def loss(self, y, label):
        return self._network.find_losses(y, label).mean()
