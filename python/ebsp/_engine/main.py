# SPDX-License-Identifier: Apache-2.0
"""Opens the device, and turns what goes wrong into a line for the user."""
from __future__ import annotations

import contextlib
import re
import sys
import textwrap
import traceback
from typing import TYPE_CHECKING, Any

from .._versions import name_upgrade
from .channel import Channel, Kind, Packet, Region
from .description import Description, read_description

if TYPE_CHECKING:
    import torch


class _Unfit(Exception):
    """The user has to change something, and the text says what."""


def _shorten(error: Exception) -> str:
    first = re.split(r"\n|\. ", str(error).strip())[0]
    return textwrap.shorten(first, 200)


def _import_pytorch() -> Any:
    try:
        import torch
    except (ImportError, OSError) as error:
        raise _Unfit(
            f"{sys.executable} has no PyTorch ({_shorten(error)}): install "
            "it with \"python3 -m pip install torch\", activate an "
            "environment that has it, or for another host name one by python="
        ) from None
    if upgrade := name_upgrade(torch.__version__):
        raise _Unfit(upgrade)
    return torch


def _open_device(description: Description) -> torch.device:
    pytorch = _import_pytorch()
    pytorch.set_num_threads(description.threads)
    kind, _, index = description.device.partition(":")
    if kind == "cuda" and 0 < (n := pytorch.cuda.device_count()) <= int(
            index or 0):
        raise _Unfit(f"the last GPU of this machine is cuda:{n - 1}")
    try:
        probe = pytorch.ones(1, device=description.device)
        probe.add(1).item()
    except Exception as error:  # each backend has its own class for that
        raise _Unfit(
            f"PyTorch {pytorch.__version__} cannot use it "
            f"({_shorten(error)}): install the driver and a PyTorch for "
            "this GPU (pytorch.org), or choose another device, such as native"
        ) from None
    device: torch.device = probe.device
    if device.type == "cuda":
        pytorch.cuda.set_device(device)
        if description.has_bfloat16 and not pytorch.cuda.is_bf16_supported(
                including_emulation=False):
            raise _Unfit("it has no bfloat16: leave out --bfloat16")
    return device


def _serve(channel: Channel, regions: list[Region]) -> None:
    size = channel.receive().amount
    description = read_description(regions[2].map()[:size])
    device = _open_device(description)
    from .server import Server
    try:
        Server(description, device, channel, regions).serve()
    except RuntimeError as error:
        if "out of memory" not in str(error):
            raise
        raise _Unfit(
            "it is out of memory: lower the mini-batch (--set batch=N), start "
            "only one worker for each GPU, or try --bfloat16") from None


def main(socket: int, *regions: int) -> None:
    channel = Channel(socket)
    with contextlib.suppress(ConnectionError):  # the other side has ended
        try:
            _serve(channel, [Region(x) for x in regions])
        except _Unfit as reason:
            channel.refuse(str(reason))
        except ConnectionError:
            raise
        except Exception as error:
            traceback.print_exc()
            channel.send(Packet(Kind.FAILED),
                         f"{type(error).__name__}: {_shorten(error)}")
