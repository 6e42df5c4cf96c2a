# SPDX-License-Identifier: Apache-2.0
"""Tensors and an optimizer like those of libraries for quantized training."""
import collections
import dataclasses
import enum

import torch

aten = torch.ops.aten


class Coded(torch.Tensor):
    """Has no memory of its own, and hardly any operator."""

    __torch_function__ = torch._C._disabled_torch_function_impl

    def __new__(cls, codes, scale):
        return cls._make_wrapper_subclass(cls, codes.shape, dtype=scale.dtype,
                                          device=codes.device)

    def __init__(self, codes, scale):
        self.codes, self.scale = codes, scale

    @classmethod
    def of(cls, x):
        scale = x.abs().max() / 127
        return cls((x / scale).round().to(torch.int8), scale)

    def decode(self):
        return self.codes * self.scale

    def __repr__(self):
        return f"Coded({self.codes}, {self.scale})"

    @classmethod
    def __torch_dispatch__(cls, function, types, args, kwargs=None):
        if function is aten.copy_.default and type(args[0]) is not cls:
            return args[0].copy_(args[1].decode())
        if function is not aten.detach.default:
            raise NotImplementedError(function)
        return cls(args[0].codes, args[0].scale)


class Scaled(torch.nn.Parameter):
    """Has its codes in its own memory, and their scale in an object."""

    def __new__(cls, x):
        coded = Coded.of(x)
        self = torch.Tensor._make_subclass(cls, coded.codes)
        self.about = About(coded.scale, float(x.mean()))
        return self

    def decode(self):
        return self.data * self.about.scale + self.about.shift

    def __repr__(self):
        return f"Scaled({self.data}, {self.about})"


@dataclasses.dataclass(frozen=True)
class About:
    scale: torch.Tensor
    shift: float


class Side(enum.Enum):
    LEFT = 1
    RIGHT = 2


Pair = collections.namedtuple("Pair", "side count")


class Projector:
    __slots__ = "signs", "last"

    def __init__(self, x):
        self.signs, self.last = x.sign(), self


class Odd(torch.optim.Optimizer):
    """Its steps depend on all of its state. `further` adds entries to it."""

    def __init__(self, parameters, further=dict):
        super().__init__(parameters, {"lr": 0.01})
        self.further = further

    @torch.no_grad()
    def step(self):
        for x in self.param_groups[0]["params"]:
            state, gradient = self.state[x], x.grad.float()
            if not state:
                state.update(
                    moment=Coded.of(gradient), master=x.double(), way="add",
                    projector=Projector(x), pair=Pair(Side.LEFT, 1),
                    past=collections.deque(maxlen=2), **self.further())
            state["past"].append(gradient.clone())
            step = state["moment"].decode() / 2 + sum(state["past"])
            state["moment"] = Coded.of(step)
            side, count = state["pair"].side, state["pair"].count
            state["pair"] = Pair(Side(3 - side.value), count + 1)
            step += state["projector"].last.signs * side.value / count
            state["master"] = getattr(torch, state["way"])(state["master"],
                                                           -0.01 * step)
            x.copy_(state["master"])
