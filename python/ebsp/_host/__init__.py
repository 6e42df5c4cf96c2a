# SPDX-License-Identifier: Apache-2.0
"""Finds out how a worker's host differs from the user's machine.

A process may fail before it has joined, or may never join. So it tells its
agent by a pipe, and the run words the message (src/hosts/cluster/findings.c).
A host's python3 may be older than the one that the user has meant, and so the
search for a lacking package needs only the standard library of Python 3.8.

    findings.py   that pipe, and the versions of the imported packages
    failures.py   the package, file or model for whose lack a script fails
    variables.py  reads of variables that only the user's shell has
    editables.py  imports an editable package from the copy of its project
    login.py      the environment of a login shell
"""
