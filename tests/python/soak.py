# SPDX-License-Identifier: Apache-2.0
"""Strikes a run on three machines with one fault of each kind, and checks its
result. A seed chooses the faults, their order and their places. The machines
are those of tests/bats/soak.bats."""
import argparse
import os
import random
import re
import shutil
from signal import SIGKILL

from soak_faults import KINDS
from soak_world import PATIENCE, World, read, send, wait_until


def draw_faults(rng, kinds):
    """Each with its machines, and the steps that they take before it."""
    for kind in rng.sample(kinds, len(kinds)):
        fault, places = rng.choice(list(KINDS[kind].items()))
        yield fault, rng.choice(places).split(), rng.randint(2, 8)


def strike(world, faults):
    """Only the machines that a fault strikes must have recovered from the last
    one. Returns, for each fault, how many times the run had started or gone
    back before it, and the samples that were saved."""
    marks = []
    wait_until(lambda: world.check_alive() or world.count_saved(),
               "a timed checkpoint")
    for fault, names, steps in faults:
        machines = [getattr(world, name) for name in names]
        world.await_steps(machines, steps)
        marks.append((len(world.list_events("start", "recover")),
                      world.count_saved()))
        print(fault.__name__, *names, f"({marks[-1][1]} samples are saved)")
        fault(world, machines)
    return marks


def finish(world):
    world.await_steps(world.machines, 3)
    open("calm", "w").close()
    assert world.run.wait(PATIENCE) == 0
    assert world.joiner.wait(PATIENCE) == 0
    wait_until(lambda: not world.list_processes(), "the end of all processes")


def check_repeats(world, marks):
    """The run has never gone back behind its newest checkpoint."""
    places = [x["samples"] for x in world.list_events("start", "recover")]
    print("the run has gone on from the samples", *places)
    for n_earlier, saved in marks:
        assert all(samples >= saved for samples in places[n_earlier:]), marks


def check_messages(world):
    """No fault here may draw one of these, which would mislead."""
    said = read("desktop.log") + read("laptop.log") + read(world.log)
    assert not re.findall("Exception ignored.*|.*accept the invitation", said)


def find_model(world, saver):
    """The user's file, where the last lines of the run say that it is."""
    said = read("desktop.log").rpartition("$ ebsp")[2]
    if saver == "lead" and re.search("joiner.* was the lead at the end", said):
        return "laptop/model.pt"
    if saver == "lead" and f"last files are those of {world.address}" in said:
        return world.folder / "files" / world.address / "model.pt"
    return "desktop/model.pt"


def check_model(world, way, saver):
    import torch  # it would only take memory during the run

    import ebsp.torch
    from soak_train import Model, train

    path, epochs = find_model(world, saver), int(os.readlink("epochs"))
    print(f"the model of {epochs} epochs is {path}")
    saved, final = torch.load(path), Model()
    shutil.copytree(world.folder, "run")
    ebsp.torch.load(final, "run")
    torch.testing.assert_close(saved, final.state_dict(), rtol=0, atol=0)
    assert saved["tally"].round().eq(epochs).all(), saved["tally"]
    # Where mini-batches are cut, a lost worker's samples go into later steps.
    if way == "windows":
        os.mkdir("alone")
        os.chdir("alone")
        torch.testing.assert_close(
            saved, train(way, saver, lambda: None).state_dict())


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for name in "seed", "desktop", "host", "laptop", "sshd", "disk":
        parser.add_argument(f"--{name}", type=int, required=True)
    for name in "address", "listen", "ssh", "python":
        parser.add_argument(f"--{name}", required=True)
    parser.add_argument("--kinds", nargs="+", default=list(KINDS))
    options = parser.parse_args()
    rng = random.Random(options.seed)
    way, saver = rng.choice(["windows", "cut"]), rng.choice(["lead", "all"])
    world = World(options, [way, saver], is_supervised=rng.random() < 0.5)
    print(f"EBSP_TEST_SEED={options.seed}: {way}, saved by {saver}"
          + ", supervised" * world.is_supervised
          + ", with faults.rejoin" * world.sets_rejoin)
    try:
        world.start()
        marks = strike(world, draw_faults(rng, options.kinds))
        finish(world)
        check_repeats(world, marks)
        check_messages(world)
        print(world.ask("chaos", "--check", "disk/run"))
    except BaseException:
        print(read("desktop.log"), read("laptop.log"), read(world.log),
              sep="\n")
        send(SIGKILL, world.list_processes())
        raise
    check_model(world, way, saver)


if __name__ == "__main__":
    main()
