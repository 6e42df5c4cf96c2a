# SPDX-License-Identifier: Apache-2.0
"""A model of NumPy that counts how often each sample was trained on."""
import argparse
import sys

import numpy as np

import ebsp
from common import passed, record, wait_for

SAMPLES = 50

parser = argparse.ArgumentParser()
parser.add_argument("--epochs", type=int, default=3)
parser.add_argument("--untold", action="store_true", help="join has no epochs")
parser.add_argument("--own", action="store_true", help="cut the data by rank")
parser.add_argument("--accumulate", type=int, default=1)
parser.add_argument("--pause", type=int, help='this rank waits for "go"')
parser.add_argument("--fail", action="store_true")
parser.add_argument("--step-twice", action="store_true", help="in epoch 1")
parser.add_argument("--first", type=int, default=0, help="epoch of the loop")
parser.add_argument("--batch", type=int, default=4)
options = parser.parse_args()

model = {"count": np.zeros(SAMPLES), "empty": np.zeros(0)}
epochs = None if options.untold else options.epochs
if options.own:
    share = np.arange(SAMPLES)[ebsp.rank()::ebsp.workers()]
    batches = ebsp.join(model, np.array_split(share, 5), epochs=epochs)
else:
    batches = ebsp.join(model, SAMPLES, options.batch, epochs)
    assert len(batches) == -(-SAMPLES // options.batch)

for epoch in range(options.first, options.epochs):
    for n, i in enumerate(batches, 1):
        if options.pause == ebsp.rank() and epoch == 1:
            print("paused")
            wait_for("go")
        if options.fail:
            raise ValueError("the loop is broken")
        model["count"][i] += 1
        if n % options.accumulate == 0:
            ebsp.tell(train_loss=0.25)
            ebsp.step()
        if options.step_twice and epoch == 1:
            ebsp.step()
        record(i)
    if ebsp.evaluates():
        print(f"evaluates epoch {epoch}")
if ebsp.evaluates():
    print("saves")
    ebsp.tell(test_accuracy=0.5, counted=model["count"].sum())
assert "torch" not in sys.modules
passed()
