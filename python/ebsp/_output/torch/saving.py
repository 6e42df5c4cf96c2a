# SPDX-License-Identifier: Apache-2.0
"""Lets all workers call torch.save with the same path."""
from __future__ import annotations

import os
from typing import Any, Callable

from ..._membership.membership import Membership
from ..._patch.files import wrap_function
from ..._sync.local import LocalSteps
from ..files import Files


def guard_saves(files: Files, membership: Membership,
                local: LocalSteps, count_steps: Callable[[], int],
                is_draft: Callable[[], bool]) -> None:
    pid = os.getpid()

    def save(own: Any, obj: Any, f: Any, *args: Any, **options: Any) -> None:
        def write(to: Any) -> None:
            own(obj, to, *args, **options)

        files.note_save()
        if (isinstance(f, (str, os.PathLike)) and os.getpid() == pid
                and not is_draft()):
            local.note_save()
            files.write_whole(f, membership.may_replace_files(),
                              membership.has_current_model(), write,
                              count_steps())
        else:
            write(f)

    wrap_function("torch.save", save)
