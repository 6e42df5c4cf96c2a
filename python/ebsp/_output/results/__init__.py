# SPDX-License-Identifier: Apache-2.0
"""Gives a script one set of results, although all workers run it.

A change to a file is real only when the run makes it for the first time.
A worker that repeats it, beside the lead or in a replay, changes a *draft*:
a copy that only this worker sees, and that ends with it.

    start.py     until an unchanged script joins: worker 0 goes first
    beside.py    when the others may go on with their set-up
    reports.py   how they learn where worker 0 is
    scopes.py    how far a script has to get to decide about a file
    drafting.py  from the join on: the drafts of each step, and the one folder
    training.py  in lockstep: who drafts, and what a new lead takes over
    folders.py   in lockstep: which folders get the results
    view.py      redirects the script's calls to real files or to drafts
    drafts.py    the drafts of one process
    caches.py    the files that are no results, and so are always real
    journal.py   what a process has made before its join
    found.py     what the run has made at which step, and what it has found
    doubles.py   the lines of a log that steps which are made again repeat
    twins.py     folders and files that a counter or the clock has named anew
    scratch.py   the worker's temporary folder, and the links that end with it
"""
