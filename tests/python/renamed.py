# SPDX-License-Identifier: Apache-2.0
"""Runs a case of trainers.py. Worker 1 has a newer release of the trainer,
which has renamed something that ebsp needs to leave evaluations to one worker.
"""
import inspect
import sys

import ebsp
import trainers


def rename(kind, old):
    for method in filter(inspect.isfunction, vars(kind).values()):
        method.__code__ = method.__code__.replace(co_names=tuple(
            "renamed" if x == old else x for x in method.__code__.co_names))
    if old in vars(kind):
        kind.renamed = vars(kind)[old]
        delattr(kind, old)


if ebsp.rank() == 1 and sys.argv[1] == "hugging_face":
    from transformers import Trainer
    rename(Trainer, "_evaluate")
    sys.modules["transformers"].__version__ = "99.0.0"
elif ebsp.rank() == 1:
    from lightning.pytorch.loops import _EvaluationLoop
    rename(_EvaluationLoop, "_logged_outputs")
    sys.modules["lightning"].__version__ = "99.0.0"
trainers.compare()
