# SPDX-License-Identifier: Apache-2.0
"""Leaves the script's files, trackers and last lines to the lead.

The engine does not import this folder, and --no-protect-files switches it off.

    listeners.py  subscribes the parts below to the events of a run
    following.py  how the other workers let the lead go first
    loop_end.py   sees the script leave its loop over the epochs
    extent.py     the lines of that loop
    outermost.py  sees the script leave its outermost loop
    overtime.py   ends a script that only repeats the lead's last lines
    files.py      real files that several workers write
    earlier.py    copies of the models that another process has saved
    logs.py       copies of the logs that a restarted script replaces
    outputs.py    the files that a process has opened for writing
    claims.py     which files the living workers of this machine write
    trackers.py   which worker opens the trackers
    trial.py      ends the script in the short run of `ebsp check`
    audit.py      the audit hook
    tracing.py    follows some of the script's frames line by line
    results/      sends the changes of the other workers to drafts
"""
