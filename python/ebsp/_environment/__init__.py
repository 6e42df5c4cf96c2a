# SPDX-License-Identifier: Apache-2.0
"""--send-env: gives a host the packages of the user's environment.

The giver runs in the user's Python, and the taker in any Python of the host
since 3.8, because that only has to find or download the user's version. Both
need only the standard library.

    giver.py       describes the environment, and sends what no index has
    packages.py    what is installed in a folder, and its files
    wheels.py      packs an installed package as a wheel
    ignored.py     the files of an editable one that git ignores
    taker.py       makes the host's environment equal to the description
    pythons.py     the host's interpreters and environments
    installers.py  pip and uv
    builds.py      the builds of PyTorch that fit the host's cards
    user.py        notes, progress and failures
"""
