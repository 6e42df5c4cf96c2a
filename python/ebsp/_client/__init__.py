# SPDX-License-Identifier: Apache-2.0
"""The calls of the client library, and what a worker tells its agent.

    client.py       the calls of libebsp.so, with exceptions in place of
                    results
    needs.py        how much main memory the script will need
    policy.py       asks a run that deals mini-batches for lockstep
    whereabouts.py  where the script is when it stands still or fails
    exits.py        whether the process fails, and its open files
"""
