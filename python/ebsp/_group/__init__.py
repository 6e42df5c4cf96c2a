# SPDX-License-Identifier: Apache-2.0
"""The members of a run in lockstep, and how a mini-batch is divided among
them.

All workers must make the same collective calls in the same order. So whatever
decides about a call depends only on results, which are equal in all of them.

    group.py       the collective calls
    cuts.py        who computes which samples
    digests.py     compares samples through the metadata of calls
    stopwatch.py   the times that a step reports
    passes.py      a backward pass, and those that an all-reduce stands for
    read_ahead.py  which mini-batch a backward pass computes
    events.py      all that a run tells its optional guards
    meetings.py    calls that the script has not asked for, and large notes
    direct.py      such meetings without the run, within one machine
"""
