# SPDX-License-Identifier: Apache-2.0
"""Two workers of a machine set up side by side, and leave one set of files.

The test takes the place of their agents. Each script runs in two processes,
and worker 0 never joins, so worker 1 has to come to its end without that.
"""
import contextlib
import os
import resource
import select
import subprocess
import sys
from pathlib import Path

import pytest

from ebsp import _turns

# `prepare` stands for work that only one worker may do.
HEAD = """
import glob, os, shutil, subprocess, sys, hydra
from pathlib import Path
def prepare():
    print("prepares", flush=True)
    sys.stdin.readline()
"""
TAIL = """
print("ready", flush=True)
sys.stdin.readline()
"""
PREPARATIONS = {
    "file": """
if not os.path.exists("rows"):
    with open("rows", "w", 1) as file:
        print(1, file=file)
        prepare()
        print(2, file=file)
""", "cache": """
if not (path := Path("cache/rows")).exists():
    path.parent.mkdir()
    prepare()
    path.write_text("1 2")
os.symlink("cache/rows", "rows")
""", "child": """
has_rows = os.path.isfile("rows")
is_needed = not has_rows
if is_needed:
    os.system("echo 1 >>rows")
    prepare()
    os.system("echo 2 >>rows")
""", "return": """
def has_rows():
    return bool(glob.glob("ro*"))
def fetch():
    if has_rows():
        return
    prepare()
    Path("rows").write_text("1 2")
fetch()
""", "handler": """
def load():
    return open("rows").read()
try:
    load()
except OSError:
    prepare()
    Path("rows").write_text("1 2")
""", "loop": """
def fetch(n):
    if not os.path.exists(f"part-{n}"):
        n == 2 and prepare()
        Path(f"part-{n}").write_text(f"{n} ")
    return Path(f"part-{n}").read_text()
text = ""
for n in 1, 2:
    text += fetch(n)
Path("rows").write_text(text)
""", "folder": """
if not os.path.exists("data"):
    os.mkdir("data")
    Path("data/rows").write_text("1 2")
    prepare()
shutil.copy("data/rows", "rows")
"""}
FOLDERS = {
    "refused": """
if os.path.exists(out := "out"):
    raise FileExistsError
os.makedirs(out)
""", "counted": """
n = 0
while os.path.exists(out := f"out/{n}"):
    n += 1
os.makedirs(out)
""", "listed": """
os.makedirs("out", exist_ok=True)
os.mkdir(out := f"out/{len(os.listdir('out'))}")
""", "cleared": """
shutil.rmtree(out := "out", ignore_errors=True)
os.mkdir(out)
subprocess.run(["true"])
"""}
SETTINGS = """
Path(out, "tmp").write_text(os.environ["WHO"])
os.replace(f"{out}/tmp", f"{out}/settings")
print(out, os.path.exists(f"{out}/tmp"))
"""


class Workers(contextlib.ExitStack):
    def __init__(self, top):
        super().__init__()
        self.top = top
        (top / "hydra.py").touch()  # with it the hook begins to watch files
        (top / "project").mkdir()
        self.sockets = {x: self.enter_context(_turns._open())
                        for x in ("shown", "place-0", "place-1")}
        for name, socket in self.sockets.items():
            socket.bind(_turns.make_address(name))
            socket.settimeout(60)

    def write(self, lines):
        (self.top / "train.py").write_text(HEAD + lines + TAIL)

    def start(self, rank):
        worker = self.enter_context(subprocess.Popen(
            [sys.executable, "../train.py"], cwd=self.top / "project",
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env={
                **os.environ, "EBSP_HOOK": "auto", "EBSP_WORKER": "1",
                "EBSP_WORKERS": "2", "EBSP_RANK": str(rank), "WHO": str(rank),
                "EBSP_SCRATCH": f"{self.top}/ebsp-scratch-{rank}",
                "PYTHONPATH": str(Path(_turns.__file__).parent / "_site")}))
        self.callback(worker.kill)
        return worker

    def await_wait(self):
        while b"go first" not in self.sockets["place-1"].recv(999):
            pass

    def read_files(self):
        top = self.top / "project"
        return {str(x.relative_to(top)): x.read_text()
                for x in top.rglob("*") if x.is_file()}


@pytest.fixture
def workers(tmp_path, monkeypatch):
    monkeypatch.setenv("EBSP_TURNS", os.urandom(8).hex())
    with Workers(tmp_path) as workers:
        yield workers


def read(worker):
    """Its lines up to its next stop, which has to come within a minute."""
    lines = b""
    while not lines.endswith((b"ready\n", b"prepares\n")):
        assert select.select([worker.stdout], [], [], 60)[0], lines
        assert (more := os.read(worker.stdout.fileno(), 999)), lines
        lines += more
    return lines.decode()


def go_on(worker):
    print(file=worker.stdin, flush=True)


@pytest.mark.parametrize("name", PREPARATIONS)
def test_one_worker_prepares_and_both_go_on(workers, name):
    workers.write(PREPARATIONS[name] + "print(open('rows').read().split())")
    first = workers.start(0)
    assert read(first) == "prepares\n"
    second = workers.start(1)
    workers.await_wait()
    go_on(first)
    assert read(first) == read(second) == "['1', '2']\nready\n"


@pytest.mark.parametrize("name", FOLDERS)
@pytest.mark.parametrize("is_second_ahead", [False, True])
def test_both_choose_the_folder_of_the_script_alone(workers, name,
                                                    is_second_ahead):
    subprocess.run(["true"])  # a new time of access would count as a write
    workers.write(FOLDERS[name] + SETTINGS)
    if is_second_ahead:
        second = workers.start(1)
        workers.await_wait()
    lines = read(workers.start(0))
    assert read(second if is_second_ahead else workers.start(1)) == lines
    assert lines.split()[0] in ("out", "out/0")
    assert workers.read_files() == {f"{lines.split()[0]}/settings": "0"}


@pytest.mark.parametrize("line", [
    "os.system('echo $WHO >rows')",
    "os.makedirs('cache', exist_ok=True); Path('cache/x').write_text('x')"])
def test_a_real_file_is_written_again_only_after_the_join(workers, line):
    workers.write(line)
    assert read(workers.start(0)) == "ready\n"
    if "system" in line and not children_count_blocks(workers.top):
        pytest.skip("needs: a file system that counts what is written")
    second = workers.start(1)
    workers.await_wait()
    workers.sockets["shown"].close()
    assert read(second) == "ready\n"


def children_count_blocks(folder):
    before = resource.getrusage(resource.RUSAGE_CHILDREN).ru_oublock
    subprocess.run("echo >probe", shell=True, cwd=folder)
    return resource.getrusage(resource.RUSAGE_CHILDREN).ru_oublock > before


@pytest.mark.parametrize("line", [
    "sys.modules['_ebsp_of_run._command'].has_trainer()",
    "import own",  # it has no file of bytecode
    "os.write(os.open(f'/proc/self/fd/{os.memfd_create(\"x\")}',\n"
    "                 os.O_RDWR | os.O_APPEND), b'x')"])
def test_a_worker_does_not_wait_at_what_is_no_file_of_the_script(workers,
                                                                 line):
    (workers.top / "own.py").touch()
    workers.write(line)
    assert read(workers.start(1)) == "ready\n"
