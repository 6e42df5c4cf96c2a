# SPDX-License-Identifier: Apache-2.0
"""usage: python3 ebsp_engine.py SOCKET REGION...

`ebsp train --device` starts this with these descriptors. The package around it
is loaded under another name, as in sitecustomize.py.
"""
import os
import signal
import sys
from importlib import import_module
from types import ModuleType

if __name__ == "__main__":
    # A scheduler signals all processes, but this one ends with its parent.
    for name in "SIGINT SIGTERM SIGHUP SIGQUIT SIGUSR1 SIGUSR2".split():
        signal.signal(getattr(signal, name), signal.SIG_IGN)
    package = sys.modules["_ebsp_of_run"] = ModuleType("_ebsp_of_run")
    package.__path__ = [os.path.dirname(os.path.dirname(__file__))]
    socket, *regions = map(int, sys.argv[1:])
    upgrade = import_module("_ebsp_of_run._versions").name_upgrade()
    if upgrade:
        channel = import_module("_ebsp_of_run._engine.channel").Channel(socket)
        channel.refuse(upgrade)
    else:
        import_module("_ebsp_of_run._engine.main").main(socket, *regions)
