# SPDX-License-Identifier: Apache-2.0
"""Makes Lightning's Trainer a worker of `ebsp run -p balance`.

    import ebsp.lightning
    trainer = Trainer(strategy=ebsp.lightning.Strategy())

The functions are those of ebsp.torch. The manual is ebsp-python(7), and
ebsp-tools(7) has notes on Lightning.
"""
from .torch import *  # noqa: F401, F403
from ._integrations.lightning.strategy import (  # noqa: F401
    Strategy as Strategy)
