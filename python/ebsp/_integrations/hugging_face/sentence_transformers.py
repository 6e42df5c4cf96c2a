# SPDX-License-Identifier: Apache-2.0
"""Gives the losses of sentence-transformers that compare samples with each
other the embeddings of the whole mini-batch. Each worker embeds its share, and
then computes the loss that the script computes alone."""
from __future__ import annotations

import functools
import re
import sys
from typing import Any, Callable, Iterator, Mapping

import torch

from ... import _nested
from ..._collectives.torch.gathers import Gathers
from ..._patch.names import wrap

_Function = Callable[..., Any]

_COMPARES = re.compile(r"MultipleNegatives|GISTEmbed|CoSENT|Batch\w+Triplet|"
                       "MegaBatch|OnlineContrastive|GlobalOrthogonal|Flops")


def find_losses(trainer: Any) -> Iterator[Any]:
    """Also those inside another, such as MatryoshkaLoss. The embeddings of a
    multi-vector encoder have no common length, so its losses are left out."""
    given = vars(trainer).get("loss")
    for outer in given.values() if isinstance(given, Mapping) else [given]:
        for loss in outer.modules() if hasattr(outer, "modules") else ():
            if any(kind.__module__.startswith("sentence_transformers.")
                   and "multi_vector" not in kind.__module__
                   and _COMPARES.search(kind.__name__)
                   for kind in type(loss).__mro__):
                yield loss


def gather_in_losses(trainer: Any, gathers: Gathers) -> None:
    """Does nothing for other trainers."""
    def gather(x: Any) -> Any:
        return gathers.gather(x, "a loss of sentence-transformers",
                              is_common=True)

    def compute(own: _Function, *args: Any, **options: Any) -> Any:
        args, options = gather((args, options))
        with gathers.collectives.alone():  # it may call that of its parent
            return own(*args, **options)

    def compute_cached(own: _Function, *args: Any, **options: Any) -> Any:
        """Each column of a cached loss is a list of chunks."""
        if gathers.collectives.spans:
            args = _nested.convert(args, _join_chunks, _is_chunks)
        return compute(own, *args, **options)

    modules = set()
    for loss in set(find_losses(trainer)):
        if hasattr(loss, "compute_loss_from_embeddings"):
            wrap(loss, "compute_loss_from_embeddings", compute)
        elif hasattr(loss, "calculate_loss"):
            wrap(loss, "calculate_loss", compute_cached)
        else:
            modules |= {sys.modules[x.__module__] for x in type(loss).__mro__}
    for module in modules:
        if hasattr(module, "embed_columns"):
            wrap(module, "embed_columns", functools.partial(_then, gather))


def _then(after: _Function, own: _Function, *args: Any, **options: Any) -> Any:
    return after(own(*args, **options))


def _is_chunks(x: Any) -> bool:
    return isinstance(x, list) and bool(x) and all(map(torch.is_tensor, x))


def _join_chunks(x: Any) -> Any:
    return [torch.cat(x)] if _is_chunks(x) else x
