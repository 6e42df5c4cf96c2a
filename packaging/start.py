# SPDX-License-Identifier: Apache-2.0
"""The command ebsp of a wheel: this process becomes the program that lies in
the package. It imports no part of the package, which would take longer than
most commands do."""
import os
import signal
import sys

# PYTHONPATH may name a package without the program, so all folders are tried.
for folder in sys.path:
    program = os.path.join(folder, "ebsp", "_bundle", "bin", "ebsp")
    if os.path.isfile(program):
        # Python ignores these signals, and a program would inherit that.
        for number in signal.SIGPIPE, signal.SIGXFSZ:
            signal.signal(number, signal.SIG_DFL)
        os.execv(program, [program, *sys.argv[1:]])
sys.exit("ebsp: the Python package no longer has the program; install the "
         "wheel again")
