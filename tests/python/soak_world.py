# SPDX-License-Identifier: Apache-2.0
"""The three machines of soak.py, and the run on them."""
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

EBSP = os.environ["EBSP"]
PATIENCE = 120 * int(os.environ.get("EBSP_TEST_PATIENCE", 1))


def wait_until(condition, what):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.1)


def read(path):
    with contextlib.suppress(FileNotFoundError):
        return Path(path).read_text()
    return ""


def send(signum, pids):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signum)


def get_parent(pid):
    return int(re.search(r"PPid:\s*(\d+)", read(f"/proc/{pid}/status"))[1])


@contextlib.contextmanager
def until_written(path, *patterns):
    """A context that ends when the file has new matches of all patterns."""
    known = len(read(path))
    yield
    for pattern in patterns:
        wait_until(lambda: re.search(pattern, read(path)[known:]),
                   f"'{pattern}' in {path}")


class Machine:
    """A network namespace, and a folder that has the name of the machine."""

    def __init__(self, name, holder, *services):
        self.name, self._services = name, {holder, *services}
        self._net = f"/proc/{holder}/ns/net"
        self.enter = ["nsenter", f"--net={self._net}"]

    def list_processes(self):
        """All but those that the machine has without a run."""
        own, found = os.readlink(self._net), []
        for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
            with contextlib.suppress(OSError):
                if os.readlink(f"/proc/{pid}/ns/net") == own:
                    found.append(pid)
        return [pid for pid in found if pid not in self._services]

    def list_ssh(self):
        """Its ssh clients, and the sshds of single connections."""
        return [pid for pid in self.list_processes()
                if read(f"/proc/{pid}/comm").startswith("ssh")]

    def _run(self, *command):
        return subprocess.check_output([*self.enter, *command])

    def set_address(self, cable, own, peer):
        self._run("ip", "address", "flush", "dev", cable)
        self._run("ip", "address", "add", own, "peer", peer, "dev", cable)

    def add_route(self, address):
        self._run("ip", "route", "replace", address, "dev", "cable")

    def set_cables(self, state, names=("cable", "shortcut")):
        for name in names:
            self._run("ip", "link", "set", name, state)

    def shape_shortcut(self, qdisc):
        self._run("tc", "qdisc", "replace", "dev", "shortcut", "root",
                  *qdisc.split())

    def count_backlog(self):
        """The bytes that wait to go over the shortcut."""
        shown = self._run("tc", "-s", "-j", "qdisc", "show", "dev", "shortcut")
        return json.loads(shown)[0]["backlog"]

    def _list_steps(self):
        return read(f"{self.name}.steps").splitlines()

    def await_steps(self, n, watch):
        """`watch` is called meanwhile."""
        end = len(self._list_steps()) + n
        wait_until(lambda: watch() or len(self._list_steps()) >= end,
                   f"steps on the {self.name}")

    @property
    def program(self):
        return int(self._list_steps()[-1].split()[0])

    @property
    def agent(self):
        return get_parent(get_parent(self.program))  # the guard is between

    @property
    def rank(self):
        return int(self._list_steps()[-1].split()[1])


class World:
    """The run directory is on a small disk that only the desktop has."""

    def __init__(self, options, arguments, is_supervised):
        self.desktop = Machine("desktop", options.desktop)
        self.host = Machine("host", options.host, options.sshd)
        self.laptop = Machine("laptop", options.laptop)
        self.machines = [self.desktop, self.host, self.laptop]
        self.address, self.is_supervised = options.address, is_supervised
        # Without this key, a worker outlasts an outage of its machine.
        self.sets_rejoin = options.seed % 4 == 0
        self.disk = Path(f"/proc/{options.disk}/root{Path.cwd()}/disk")
        self.folder = self.disk / "run"
        self.log, self.events = (self.folder / "log",
                                 self.folder / "events.jsonl")
        self._options, self._top = options, Path.cwd()
        self._command = ["--", options.python, "train.py", *arguments]
        self.run = self.joiner = None

    def start(self):
        for folder in "desktop", "laptop":
            os.mkdir(folder)
            shutil.copy(Path(__file__).with_name("soak_train.py"),
                        f"{folder}/train.py")
        Path("hosts").write_text(
            f"local\n{self.address} dir={self._top}/host\n")
        self._start_run(
            "-r", "../disk/run", "-n", "3", "--hosts", "../hosts",
            "--invite", "../invitation", "--listen", self._options.listen,
            "-p", "balance:leave_out=0", "--checkpoint-minutes", "0.03",
            "--max-restarts", "20",
            *["--set", "faults.rejoin=3"] * self.sets_rejoin,
            "--set", "faults.min_silence=3", "--set", "faults.max_silence=3",
            "--env", "EBSP_LIBRARY", "--env", "PYTHONDONTWRITEBYTECODE",
            *self._command)
        wait_until(lambda: self.check_alive() or read("invitation"),
                   "the invitation")
        self.start_joiner()

    def resume(self):
        self._start_run("--resume", "../disk/run")

    def _start_run(self, *options):
        self.run = self._spawn(
            self.desktop, f"--mount=/proc/{self._options.disk}/ns/mnt",
            "run", "--ssh", self._options.ssh, "--send", ".",
            *["--supervise"] * self.is_supervised, *options)

    def move_desktop(self, away):
        """Gives it another address on both cables, or its own again."""
        own = "10.77.0.2" if away else self._options.listen
        self.host.add_route(own)
        self.desktop.set_address("to0", own, self.address)
        self.desktop.set_address("to1", own, "10.77.2.2")

    def start_joiner(self):
        self.joiner = self._spawn(self.laptop, "--", "join", "../invitation",
                                  *self._command)

    def _spawn(self, machine, entry, *arguments):
        with open(f"{machine.name}.log", "a") as log:
            print("$ ebsp", *arguments, file=log, flush=True)
            return subprocess.Popen(
                [*machine.enter, entry, "env", "-C", self._top / machine.name,
                 EBSP, *arguments],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def check_alive(self):
        for process in filter(None, (self.run, self.joiner)):
            assert process.poll() is None, f"{process.args} has ended"

    def await_steps(self, machines, n):
        for machine in machines:
            machine.await_steps(n, self.check_alive)

    @property
    def coordinator(self):
        return json.loads(read(self.folder / "coordinator.json"))["pid"]

    def list_events(self, *kinds):
        return [json.loads(line) for line in re.findall(
            rf'.*"event":"(?:{"|".join(kinds)})".*\n', read(self.events))]

    def count_saved(self):
        """The samples of the newest checkpoint."""
        states = map(read, self.folder.glob("checkpoint-*/state.json"))
        return max((json.loads(x)["samples"] for x in states if x), default=0)

    def ask(self, *arguments):
        """The output of a command about the run, which must succeed."""
        return subprocess.run(
            ["nsenter", f"--mount=/proc/{self._options.disk}/ns/mnt",
             "env", "-C", self._top, EBSP, *arguments],
            check=True, text=True, stdout=subprocess.PIPE,
            stderr=sys.stdout).stdout

    def list_processes(self):
        return [pid for x in self.machines for pid in x.list_processes()]
