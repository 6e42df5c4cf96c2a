# SPDX-License-Identifier: Apache-2.0
"""Seeds or patches a library as soon as the script has imported it.

`ebsp run` puts this folder first in PYTHONPATH, and EBSP_HOOK says for what.
The package around it is loaded under another name, because the user may have
installed another release of ebsp, or none. Every Python process of the command
runs this file, so it loads nothing more until a library is imported. That
includes tools of the system, so it must run in Python 3.6.
"""
import importlib
import os
import sys
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType

TYPE_CHECKING = False  # importing typing would take milliseconds
if TYPE_CHECKING:
    from typing import Any, Callable

_HERE = os.path.dirname(os.path.abspath(__file__))
_PACKAGE = "_ebsp_of_run"
# For each value of EBSP_HOOK: the modules to wait for, and the module of the
# package whose `install` then gets them.
_HOOKS = {
    "ddp": {"torch": "_ddp.hooks"},
    "launched": {"torch": "_patch.launchers"},
    "auto": {"transformers.trainer": "_integrations.hugging_face.auto",
             "lightning.pytorch": "_integrations.lightning.auto",
             "pytorch_lightning": "_integrations.lightning.auto",
             "lightning.fabric": "_auto.fabric",
             "lightning_fabric": "_auto.fabric",
             "accelerate": "_auto.accelerate",
             "accelerate.accelerator": "_output.trackers",
             "lightning.fabric.loggers.logger": "_output.trackers",
             "lightning_fabric.loggers.logger": "_output.trackers",
             "tensorboardX.writer": "_output.trackers",
             "torch.utils.tensorboard.writer": "_output.trackers",
             "wandb": "_output.trackers", "mlflow": "_output.trackers",
             "torchdata.stateful_dataloader": "_patch.torchdata",
             "torch": "_auto.plain"}}
_HOOKS["check"] = {**_HOOKS["auto"], "torch": "_auto.check"}
_HOOKS["seeds"] = dict.fromkeys(
    ("transformers.training_args", "accelerate.state",
     "lightning.fabric.fabric", "lightning_fabric.fabric"), "_patch.turns")
_HOOKS["auto"].update(_HOOKS["seeds"])
# With the first of these the package begins to watch the files of a script,
# and with ebsp it stops.
_FILES = dict.fromkeys(("torch", "hydra", "ebsp"), "_output.results.start")
for _way in "auto", "check", "ddp":
    _HOOKS[_way].update(dict.fromkeys(
        ("torch.distributed.launcher.api", "accelerate.utils.launch"),
        "_patch.launchers"))
# The modules that have a global generator, and the function that seeds it.
_GENERATORS = {"random": "seed", "numpy.random": "seed",
               "torch": "manual_seed"}


class _Finder:
    def __init__(self, awaited: "dict[str, str]",
                 patch: "Callable[[ModuleType, str], None]") -> None:
        self._awaited, self._patch = awaited, patch

    def find_spec(self, name: str, path: "Any" = None,
                  target: "Any" = None) -> "ModuleSpec | None":
        if name == _PACKAGE:  # a loader's process may unpickle parts of it
            package = ModuleSpec(name, None, is_package=True)
            package.submodule_search_locations = [os.path.dirname(_HERE)]
            return package
        if name not in self._awaited:
            return None
        later = sys.meta_path[sys.meta_path.index(self) + 1:]
        specs = (finder.find_spec(name, path, target)
                 for finder in later if hasattr(finder, "find_spec"))
        spec = next(filter(None, specs), None)
        if spec and spec.loader:
            self._patch_after(spec.loader)
        return spec

    def _patch_after(self, loader: "Any") -> None:
        """One loader may serve many modules, as that of a zip file does."""
        execute = loader.exec_module

        def execute_and_patch(module: ModuleType) -> None:
            execute(module)
            part = self._awaited.pop(module.__name__, None)
            if part:
                self._patch(module, part)

        loader.exec_module = execute_and_patch


def _load(part: str) -> ModuleType:
    return importlib.import_module(f"{_PACKAGE}.{part}")


def _name_upgrade() -> str:
    version = getattr(sys.modules.get("torch"), "__version__", None)
    return str(_load("_versions").name_upgrade(version))


def _is_command() -> bool:
    """Whether the run has started this process, and not a shell or a script.
    """
    try:
        with open(f"/proc/{os.getppid()}/environ", "rb") as variables:
            return b"EBSP_WORKER=" not in variables.read()
    except OSError:
        return False


def _refuse(torch: ModuleType) -> None:
    """Ends the run's command at once. A process that it starts may be a tool
    in an environment of its own, and so ends only if it begins to train."""
    def end(*args: object, **options: object) -> None:
        raise SystemExit(_name_upgrade())

    if _is_command():
        end()
    torch.autograd.backward = torch.distributed.init_process_group = end


def _install(module: ModuleType, part: str) -> None:
    if not _name_upgrade():
        _load(part).install(module)
    elif module.__name__ == "torch":
        _refuse(module)


def _watch_files(module: ModuleType, part: str) -> None:
    if f"{_PACKAGE}.{part}" in sys.modules or not (
            "ebsp" in sys.modules or os.getenv("EBSP_PROTECT_FILES") == "0"):
        _install(module, part)


def _count_earlier(line: bytes, path: str) -> int:
    """Appends the line to a file of the agent, and returns how often that has
    had it before. In a container the path may lead elsewhere, or nowhere."""
    try:
        if not os.readlink(path).startswith("/memfd:ebsp-seeded"):
            return 0
        # Without O_CREAT the watch over the script's files takes no notice.
        with open(os.open(path, os.O_RDWR | os.O_APPEND), "r+b", 0) as file:
            file.write(line + b"\n")
            lines = os.pread(file.fileno(), file.tell(), 0).split(b"\n")
        return lines.count(line) - 1
    except OSError:
        return 0


def _share_seeds(run_seed: str, seeded: str) -> None:
    """A process gets the seeds of its counterparts in the other workers. They
    follow from the name of its script, and from how often this worker has
    started that. So a launcher changes nothing, and children differ."""
    script, pid = os.path.basename(sys.argv[0]), os.getpid()

    def seed(module: ModuleType, function: str) -> None:
        if os.getpid() == pid:  # a fork that imports it draws its own seed
            from binascii import crc32
            line = ascii((run_seed, script, module.__name__)).encode()
            getattr(module, function)(crc32(line,
                                            _count_earlier(line, seeded)))

    for name in _GENERATORS.keys() & sys.modules.keys():
        seed(sys.modules[name], _GENERATORS.pop(name))
    sys.meta_path.insert(0, _Finder(_GENERATORS, seed))


def _explain_failure(pid: int) -> None:
    """The package knows of more failures, if the script has loaded it. With -m
    the first argument stays "-m" until the module is found."""
    exits = (sys.modules.get("ebsp._client.exits")
             or sys.modules.get(f"{_PACKAGE}._client.exits"))
    error = exits.find_failure() if exits else getattr(sys, "last_value", None)
    words = getattr(sys, "orig_argv", [])
    if not error and sys.argv[:1] == ["-m"] and "-m" in words:
        error = ImportError(name=words[words.index("-m") + 1])
    if error and os.getpid() == pid:
        _load("_host.failures").tell_lack(error)


def _watch_host() -> None:
    """Looks for what this host lacks, and the user's machine has."""
    import atexit
    atexit.register(_explain_failure, os.getpid())
    sys.meta_path.insert(0, _Finder({"huggingface_hub": "_host.failures"},
                                    _install))
    if os.getenv("EBSP_UNSET") and not _name_upgrade():
        _load("_host.variables").watch(set(os.environ["EBSP_UNSET"].split()))
    if "EBSP_COPY" in os.environ and os.path.isdir(f"{sys.prefix}/editable"):
        _load("_host.editables").prefer_copies(os.getenv("EBSP_COPY_OF", ""),
                                               os.environ["EBSP_COPY"])


def _run_hidden_module() -> None:
    """Runs the sitecustomize that Python would have found without this one."""
    folders = [os.path.abspath(x) for x in sys.path]
    spec = PathFinder.find_spec("sitecustomize",
                                sys.path[folders.index(_HERE) + 1:])
    if spec and spec.loader:
        from importlib.util import module_from_spec
        module = sys.modules["sitecustomize"] = module_from_spec(spec)
        spec.loader.exec_module(module)


# Before Python 3.8 this file runs without sys.argv, and _host does not parse.
if sys.version_info >= (3, 8) and set(os.environ) >= {
        "EBSP_HOOK", "EBSP_SCRIPT_SEED", "EBSP_HOOK_SEEDED"}:
    _share_seeds(os.environ["EBSP_SCRIPT_SEED"],
                 os.environ["EBSP_HOOK_SEEDED"])
sys.meta_path.insert(0, _Finder(_HOOKS.get(os.getenv("EBSP_HOOK", ""), {}),
                                _install))
if os.getenv("EBSP_HOOK") == "auto":
    sys.meta_path.insert(0, _Finder(_FILES, _watch_files))
if sys.version_info >= (3, 8) and os.getenv("EBSP_ON_HOST") == "1":
    _watch_host()
_run_hidden_module()
