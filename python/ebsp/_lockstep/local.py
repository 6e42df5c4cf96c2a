# SPDX-License-Identifier: Apache-2.0
"""Local steps: each worker's optimizers step on the gradients of its own
shares, and now and then the models become their mean.

The policy says after how many steps. The workers push how far their models
have moved since the last mean, because these differences bear compression, and
what a codec leaves out is sent with the next ones.
"""
from __future__ import annotations

import ctypes
from typing import Any, Iterable, Iterator

from .. import _abi
from .._client import Client
from .membership import Replica
from .run import LockstepRun


class LocalRun(LockstepRun):
    """Is a LockstepRun for as long as the policy asks for single steps."""

    def __init__(self, client: Client, replica: Replica,
                 reduction: str) -> None:
        super().__init__(client, replica, reduction)
        self._period = 1  # steps between two means
        self._base = ctypes.create_string_buffer(0)  # the last mean
        self._base_steps = 0  # of the optimizers at that time
        self._n_kept = 0  # gradients since then
        self._has_moved = False
        self._fingerprint: int | None = None  # of a mean inside a step
        self._changes_after_step = False  # the script does, to its model

    @property
    def is_local(self) -> bool:
        return self._period > 1 and self.is_live

    # ---- steps ----

    def keeps_gradients(self) -> bool:
        return self.is_local or super().keeps_gradients()

    def keep_gradients(self, scale: float) -> float:
        if not self.is_local:
            return super().keep_gradients(scale)
        self._n_kept += 1
        self._has_moved = True
        return self.passes.keep(scale)

    def count_step(self, optimizer: int) -> None:
        """The mean ends the step, so that the script evaluates and saves it.
        If the script changes its model after a step, the mean waits for the
        next mini-batch. But a loop that reads ahead takes that too late: after
        the forward pass, or not at all at the end of an epoch."""
        super().count_step(optimizer)
        if not self.is_local:
            return
        self._has_moved = True
        self._note_change()
        if len(set(self.replica.steps)) > 1:
            return
        reads_ahead = self.passes.lag and not self.feed
        if self._has_ended_epoch() or (reads_ahead and self._is_due()):
            self.average()
        elif self._is_due() and not self._changes_after_step:
            self.average()
            self._fingerprint = self.replica.fingerprint()

    def _note_change(self) -> None:
        """What has changed since a mean inside a step goes into the next."""
        fingerprint, self._fingerprint = self._fingerprint, None
        if (fingerprint is not None and self.is_local
                and fingerprint != self.replica.fingerprint()):
            self._has_moved = self._changes_after_step = True

    def note_save(self) -> None:
        if self.is_local and self._has_moved and self.group.size > 1:
            self.group.warn(
                "the script saves between two means of the models, so the "
                "file has the model of one worker: save after the loader has "
                "ended, or take the mean from the run's checkpoint with "
                "ebsp.load")

    def _is_due(self) -> bool:
        n = (max(self.replica.steps) - self._base_steps if self.has_optimizer
             else self._n_kept)
        return n >= self._period

    def _has_ended_epoch(self) -> bool:
        return self.passes.is_exhausted and not self.passes.pending

    # ---- the mean ----

    def average(self, flags: int = 0) -> None:
        """Makes the models equal, unless they are."""
        if not (self.is_local and self._has_moved):
            return
        passes = self.passes
        samples = sum(cut.count for cut in passes.new) if passes.new else 1
        result = self.collect(
            "the mean of the models", self._write_moves(), samples, samples,
            self.describe_step(is_new=self._n_kept > 0),
            flags | _abi.COLLECT_MOVES)
        if result.counts and any(result.present):
            self._take_moves(result.sum, result.present)
        passes.end_step()
        self._begin_round()

    def _write_moves(self) -> bytes:
        """Returns which tensors have moved. Levels travel as they are."""
        client, replica = self.group.client, self.replica
        if self.group.size == 1:
            return bytes(len(client.layout))
        replica.write_values()
        push = client.vector(client.memory.push).cast("B")
        base = memoryview(self._base).cast("B")
        present = bytes(push[4 * part.start:4 * part.stop]
                        != base[4 * part.start:4 * part.stop]
                        for part, _ in client.layout)
        for own, old in zip(replica.split(client.memory.push),
                            self._split_base()[:replica.n_trained]):
            own -= old
        return present

    def _take_moves(self, address: int, present: bytes) -> None:
        for i, (old, mean) in enumerate(zip(self._split_base(),
                                            self.replica.split(address))):
            if present[i] and i < self.replica.n_trained:
                old += mean
            elif present[i]:
                old[...] = mean
        self.replica.read_values(ctypes.addressof(self._base))

    def _split_base(self) -> list[Any]:
        return self.replica.split(ctypes.addressof(self._base))

    def _begin_round(self) -> None:
        self._base_steps = max(self.replica.steps)
        self._n_kept, self._has_moved = 0, False

    def _keep_base(self) -> None:
        """The members' models are equal, and a round begins with them."""
        self._begin_round()
        if not self.is_local or self.group.size == 1:
            return
        memory = self.group.client.memory
        if not self._base:
            self._base = ctypes.create_string_buffer(4 * memory.n_floats)
        self.replica.write_values()
        ctypes.memmove(self._base, memory.push, len(self._base))

    # ---- the places where all members are ----

    def between_steps(self, begins_iteration: bool = False) -> None:
        self._note_change()
        if self.is_local and self._has_moved and not self._is_due():
            return
        self.average()
        self._follow_policy()
        if self.is_live:
            super().between_steps(begins_iteration)
        self._keep_base()

    def _follow_policy(self) -> None:
        """Single steps need equal optimizers, so all take those of the lead.
        """
        was_local, self._period = self.is_local, self.group.steps
        if was_local and self._period == 1:
            self.take_lead_state("the end of local steps")

    def iterate(self, whole: Iterable[Any]) -> Iterator[Any]:
        self._note_change()
        self.average()
        return super().iterate(whole)

    def _exhaust(self) -> None:
        super()._exhaust()
        if self._has_ended_epoch():
            self._note_change()
            self.average()

    def end(self) -> bool:
        self.average(_abi.COLLECT_LAST)
        return self.group.is_active and super().end() or self.group.is_over

    def go_live(self) -> None:
        """A newcomer begins the round that the members begin."""
        if not self.is_live:
            self._period = self.group.steps
            super().go_live()
            self._keep_base()
