# SPDX-License-Identifier: Apache-2.0
"""Installs packages of conda-forge into a folder, without conda."""
import argparse
import asyncio
import os
import sys
from pathlib import Path

import rattler


async def install(args: argparse.Namespace) -> None:
    os.environ["CONDA_OVERRIDE_GLIBC"] = args.glibc
    system = rattler.VirtualPackage.detect(
        rattler.VirtualPackageOverrides.from_env())
    records = await rattler.solve(["conda-forge"], args.packages,
                                  virtual_packages=system)
    # The licences stay in the unpacked packages, so these lie beside the
    # folder, and not in a cache that may be emptied.
    await rattler.install(records, args.folder,
                          cache_dir=args.folder.parent / "packages",
                          alternative_target_prefix=args.as_if_in,
                          show_progress=sys.stderr.isatty())


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--glibc", required=True,
                    help="the release that the packages must run with")
parser.add_argument("--as-if-in",
                    help="the folder to write into the paths in their files")
parser.add_argument("folder", type=Path)
parser.add_argument("packages", nargs="+")
status = 0
try:
    asyncio.run(install(parser.parse_args()))
except Exception as error:  # Those of rattler have no common base.
    print(f"conda-forge: {error}", file=sys.stderr, flush=True)
    status = 1
# A thread of rattler may still call into Python, and crash while that ends
# (https://github.com/PyO3/pyo3-async-runtimes/issues/40).
os._exit(status)
