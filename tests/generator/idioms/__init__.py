# SPDX-License-Identifier: Apache-2.0
"""The dimensions of a generated test, each with a table of idioms.

The idioms are those of public training code, written anew for one tiny task:
to classify sequences of unequal lengths. The first of a table is the plainest.
"""
from . import data, loops, models, runs, scores, training

DIMENSIONS = {
    "loop": loops.LOOPS,
    "line": loops.LINES,
    "step": loops.STEPS,
    "precision": loops.PRECISIONS,
    "chance": data.CHANCES,
    "data": data.DATA_SETS,
    "sampler": data.SAMPLERS,
    "collator": data.COLLATORS,
    "loading": data.LOADINGS,
    "model": models.MODELS,
    "loss": models.LOSSES,
    "optimizer": training.OPTIMIZERS,
    "schedule": training.SCHEDULES,
    "saving": training.SAVINGS,
    "epochs": training.BETWEEN_EPOCHS,
    "reading": scores.READINGS,
    "metric": scores.METRICS,
    "history": scores.HISTORIES,
    "average": scores.AVERAGES,
    "best": scores.BEST_MODELS,
    "stop": scores.EARLY_STOPS,
    "trainings": training.TRAININGS,
    "shares": runs.SHARES,
    "fault": runs.FAULTS,
}
