# SPDX-License-Identifier: Apache-2.0
"""Lets all workers call torch.save with the same path."""
from __future__ import annotations

import functools
import os
from typing import Any

import torch

from ..._lockstep.local import LocalRun


def guard_saves(run: LocalRun) -> None:
    own_save, pid = torch.save, os.getpid()

    @functools.wraps(own_save)
    def save(obj: Any, f: Any, *args: Any, **options: Any) -> None:
        def write(to: Any) -> None:
            own_save(obj, to, *args, **options)

        if isinstance(f, (str, os.PathLike)) and os.getpid() == pid:
            run.note_save()
            run.files.write_whole(f, run.may_replace_files(), write)
        else:
            write(f)

    torch.save = torch.serialization.save = save
