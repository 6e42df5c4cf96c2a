# SPDX-License-Identifier: Apache-2.0
"""recovering.py with accelerate. Only the main process has a best score."""
from accelerate import Accelerator
from recovering import main

main(Accelerator(cpu=True))
