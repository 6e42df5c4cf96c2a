#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Trains in an allocation of Slurm, and goes on in the next one when the time is
# over, until all epochs are done:
#
#   sbatch slurm.sh JOB [OPTION...]
#
# What stands behind #SBATCH can be given to sbatch, too.
#SBATCH --job-name=ebsp
#SBATCH --nodes=2
#SBATCH --ntasks-per-node=2
#SBATCH --cpus-per-task=4
#SBATCH --time=08:00:00
#SBATCH --open-mode=append

# The run saves a checkpoint two minutes before the time is over.
#SBATCH --signal=TERM@120

# When a node fails, or the job has to make way, Slurm starts this script again.
#SBATCH --requeue

# The same folder each time: there the run goes on.  A node that fails costs one
# epoch at most.
ebsp train "$@" --run-dir "run-$SLURM_JOB_ID" --set checkpoint_every=1
status=$?

# 143: it was ended by SIGTERM, so there is more to do.
[ "$status" -ne 143 ] || scontrol requeue "$SLURM_JOB_ID"
exit "$status"
