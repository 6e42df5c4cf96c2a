# SPDX-License-Identifier: Apache-2.0
"""All that ebsp replaces in other libraries, and all their private names that
it uses. Those of a trainer are in its folder of ebsp._integrations, and the
trainers' collectives need a run, so they are in ebsp._lockstep. The rest of
the package uses only public interfaces.

    pytorch.py      backward, save, optimizers, and the insides of modules
    batch_norm.py   the function below PyTorch's BatchNorm
    losses.py       the functions below cross_entropy and nll_loss
    loops.py        iterators and calls of modules, in an unchanged script
    reads.py        the methods that give the numbers of a tensor to Python
    watched.py      tensors that report their uses, and compiled functions
    ddp.py          DistributedDataParallel and loaders, for `ebsp run --ddp`
    launchers.py    torchrun and `accelerate launch` in the command
    safetensors.py  the saving of its files
    files.py        the functions that take the name of a file
    torchdata.py    StatefulDataLoader, and the iterator that it prepares
    trackers.py     the trackers, which only the lead opens
    turns.py        main_process_first and its like
    environ.py      the lookup in os.environ
    python.py       the heap, variables, and wrappers of built-in functions
    places.py       the places that warnings name, without our wrappers
    names.py        the tested versions, and the check of names
    signatures.py   the check of arguments, and the passing on of new ones
    accelerate.py   the Accelerator, and what it has prepared
    fabric.py       Lightning Fabric, and what it has set up

The module of a library begins with `list_names`, the table of the names that
it uses. The table also has the arguments of functions, and marks the names
that only a convenience needs. They are checked when a script joins, because
some are first needed hours later, when a worker is replaced. ebsp-internals(7)
tells users what is replaced.
"""
