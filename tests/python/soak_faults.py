# SPDX-License-Identifier: Apache-2.0
"""The faults of soak.py. Each lasts until the run has noticed it, and then
does what a user would do: it puts the cable back, or resumes the run."""
import contextlib
import errno
import json
from pathlib import Path
from signal import SIGCONT, SIGHUP, SIGKILL, SIGSTOP, SIGTERM

from soak_world import PATIENCE, send, until_written, wait_until


def until_cut(world, machines):
    return until_written(world.log, *(f"cut rank={x.rank} " for x in machines))


def until_lost(world, machines):
    return until_written(world.events, *(f'"event":"lost","rank":{x.rank},'
                                         for x in machines))


def until_overdue(world, machines):
    """The workers have not come back in time, and their machines are silent.
    """
    if world.sets_rejoin:
        return until_lost(world, machines)
    return until_written("desktop.log", *(
        f"worker {x.rank} .*\n.*it may come back" for x in machines))


# ---- kills ----

def kill_programs(world, machines):
    with until_lost(world, machines):
        send(SIGKILL, [x.program for x in machines])


def kill_workers(world, machines):
    with until_lost(world, machines):
        send(SIGKILL, [x.agent for x in machines])


def kill_joiner(world, machines, signum=SIGKILL):
    world.joiner.send_signal(signum)
    world.joiner.wait(PATIENCE)
    wait_until(lambda: not world.laptop.list_processes(), "the joiner's end")
    world.start_joiner()


def end_joiner(world, machines):
    kill_joiner(world, machines, SIGTERM)


# ---- stops ----

def stop(pids, until):
    with until:
        send(SIGSTOP, pids)
    send(SIGCONT, pids)


def stop_program(world, machines):
    stop([machines[0].program],
         until_written("desktop.log", f"remove-worker {machines[0].rank}"))


def stop_workers_briefly(world, machines):
    stop([x.agent for x in machines], until_cut(world, machines))


def stop_workers(world, machines):
    stop([x.agent for x in machines], until_lost(world, machines))


def suspend(world, machines):
    stop(machines[0].list_processes(),
         until_written("laptop.log", "no sign of life")
         if world.desktop in machines else until_overdue(world, machines))


# ---- outages ----

def pull_cables(machines, until, meanwhile=lambda: None):
    with until:
        for machine in machines:
            machine.set_cables("down")
        meanwhile()
    for machine in machines:
        machine.set_cables("up")


def unplug_briefly(world, machines):
    pull_cables(machines, until_cut(world, machines))


def unplug(world, machines):
    programs = [x.program for x in machines]
    pull_cables(machines, until_overdue(world, machines))
    if not world.sets_rejoin:
        world.await_steps(machines, 2)
        assert [x.program for x in machines] == programs, "a new process"


def unplug_and_kill(world, machines):
    """The state is left only in the workers that cannot be reached."""
    away = [world.host, world.laptop]
    pull_cables(away, until_cut(world, away),
                lambda: kill_programs(world, [world.desktop]))


# ---- ssh ----

def kill_ssh(world, machines):
    """The host's program is the same process afterwards."""
    program = world.host.program
    with until_written("desktop.log", "a new one has reached the same"):
        send(SIGKILL, machines[0].list_ssh())
    world.await_steps([world.host], 2)
    assert world.host.program == program, "a new process"


def change_address(world, machines):
    """A joiner knows only the old address, so the desktop gets that back."""
    program = world.host.program
    with until_written("desktop.log", "a new one has reached the same"):
        world.move_desktop(away=True)
    world.await_steps([world.host], 2)
    assert world.host.program == program, "a new process"
    with until_written("desktop.log", "a new one has reached the same"):
        world.move_desktop(away=False)


# ---- sums ----

@contextlib.contextmanager
def amid_sum(world):
    """A context that begins while the laptop's gradient crawls to the host."""
    world.await_steps(world.machines, 2)
    world.laptop.shape_shortcut("tbf rate 400kbit burst 4kb limit 1mb")
    wait_until(lambda: world.laptop.count_backlog() > 2000,
               "a gradient on the shortcut")
    yield
    world.laptop.shape_shortcut("noqueue")


def kill_amid_sum(world, machines):
    with amid_sum(world):
        kill_workers(world, machines)


def unplug_amid_sum(world, machines):
    with amid_sum(world):
        unplug_briefly(world, machines)


def separate_amid_sum(world, machines):
    """The two lose only each other, and both go on through the desktop."""
    with amid_sum(world), until_written(world.log, "links: .* has lost"):
        programs = [x.program for x in machines]
        world.host.set_cables("down", ["shortcut"])
    world.await_steps(machines, 2)
    assert [x.program for x in machines] == programs, "a new process"
    world.host.set_cables("up")


# ---- the coordinator ----

def kill_coordinator(world, machines):
    with until_written(world.events, '"event":"run"'):
        send(SIGKILL, [world.coordinator])
        if not world.is_supervised:
            world.run.wait(PATIENCE)
            world.resume()


def shut_down(world, machines, signum=SIGTERM):
    """A signal to all processes of these machines loses no work."""
    done = json.loads(world.ask("ctl", "disk/run", "status", "--json"))
    send(signum, [pid for x in machines for pid in x.list_processes()])
    assert world.run.wait(PATIENCE) == -signum
    assert world.count_saved() >= done["samples"], "no last checkpoint"
    if world.laptop in machines:
        world.joiner.wait(PATIENCE)
        world.start_joiner()
    with until_written(world.events, '"event":"run"'):
        world.resume()


def hang_up(world, machines):
    shut_down(world, machines, SIGHUP)


# ---- files ----

def fill_disk(world, machines):
    ballast = world.disk / "ballast"
    with until_written("desktop.log", "No space left.*training continues"):
        with open(ballast, "wb", buffering=0) as file:
            try:
                while True:
                    file.write(bytes(1 << 16))
            except OSError as error:
                assert error.errno == errno.ENOSPC
    saved = world.count_saved()
    ballast.unlink()
    wait_until(lambda: world.count_saved() > saved, "a new checkpoint")


def edit_script(world, machines):
    script = Path("desktop/train.py")
    text = script.read_text()
    with until_written("desktop.log", "has changed since the run began"):
        script.write_text(text + "# edited\n")
        kill_programs(world, machines)
    script.write_text(text)


ONE = ["desktop", "host", "laptop"]
ALL = "desktop host laptop"
LINKS = ["host", "laptop", "host laptop"]

# The faults of each kind, with the sets of machines that they may strike.
KINDS = {
    "kill": {kill_programs: [*ONE, ALL], kill_workers: [*ONE, "desktop host"],
             kill_joiner: ["laptop"], end_joiner: ["laptop"]},
    "stop": {stop_program: ONE, stop_workers_briefly: [*ONE, ALL],
             stop_workers: [*ONE, ALL], suspend: ONE},
    "outage": {unplug_briefly: LINKS, unplug: LINKS, unplug_and_kill: [ALL]},
    "ssh": {kill_ssh: ["desktop", "host"]},
    "address": {change_address: ["desktop host"]},
    "sum": {kill_amid_sum: ["host"], unplug_amid_sum: ["host"],
            separate_amid_sum: ["host laptop"]},
    "signal": {shut_down: ["desktop", ALL], hang_up: ["desktop"]},
    "crash": {kill_coordinator: ["desktop"]},
    "disk": {fill_disk: ["desktop"]},
    "edit": {edit_script: ["desktop"]},
}
