# SPDX-License-Identifier: Apache-2.0
"""The end of --send-env that runs on a host.

Each environment of a user has one here, which follows it from run to run.
giver.py describes the conversation.
"""
from __future__ import annotations

import contextlib
import fcntl
import hashlib
import itertools
import json
import math
import os
import re
import shutil
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path
from typing import Any, Iterable, Iterator

from .. import _versions
from . import builds, pythons, user
from .installers import Installer, Result
from .packages import (NEWER_GLIBC, OTHER_PYTHON, TORCHES, Package, get_glibc,
                       is_library, list_build, list_packages, name_build,
                       name_requirement)
from .wheels import point_script

_CACHE = Path("~/.cache/ebsp").expanduser()
_BLOCK = 1 << 20
_SPARE_GB = 2  # for the packages that are sent later


class _TooLarge(Exception):
    """The packages exceed --send-limit. The argument is their bytes."""


def _receive(names: list[str], folder: Path, python: str,
             has_other_torch: bool = False) -> dict[str, Path | str]:
    """Asks the giver for packages. Each gets its wheel, or why it has none."""
    print(json.dumps({"names": names, "python": python, "glibc": get_glibc(),
                      "has_other_torch": has_other_torch}), flush=True)
    total = json.loads(sys.stdin.buffer.readline())
    if not total["fits"]:
        raise _TooLarge(total["size"])
    user.begin(f"sending {total['size'] / 1e6:.0f} MB of packages that it "
               "cannot download", total["size"])
    answers: dict[str, Path | str] = {}
    for name in names:
        user.add_detail(name)
        head = json.loads(sys.stdin.buffer.readline())
        if "why" in head:
            answers[name] = head["why"]
            continue
        answers[name] = path = folder / os.path.basename(head["file"])
        with path.open("wb") as file:
            for at in range(0, head["size"], _BLOCK):
                user.advance(file.write(sys.stdin.buffer.read(
                    min(_BLOCK, head["size"] - at))))
    return answers


def _strip_build(version: str) -> str:
    return version.partition("+")[0]


class _Environment:
    def __init__(self, folder: Path, wish: dict[str, Any], cards: builds.Cards,
                 lock: int) -> None:
        self._folder, self._wish, self._cards = folder, wish, cards
        self._lock, self._record = lock, folder / "ebsp.json"
        self.python = str(folder / "bin" / "python3")
        self._version = pythons.ask_version(self.python) or ""
        self._offered: set[str] = {wish["build"]}  # builds of PyTorch
        # "packages" has what was wished of each one that is dealt with, and
        # "absent" why some of these are not installed. During a change "sound"
        # has the installed packages that it leaves alone.
        self._state: dict[str, Any] = {}
        with contextlib.suppress(OSError, ValueError):
            self._state = json.loads(self._record.read_text())

    @property
    def _site(self) -> Path:
        return self._folder / "lib" / f"python{self._version}/site-packages"

    @property
    def _base(self) -> list[Any]:
        """If any of this changes, the environment is made anew."""
        return [self._wish[x] for x in ("python", "torch")]

    def _save(self) -> None:
        self._record.write_text(json.dumps(self._state))

    @contextlib.contextmanager
    def _changing(self, names: Iterable[str] = ()) -> Iterator[None]:
        """These packages change, and new ones may be added."""
        self._state["sound"] = list(self._list_installed().keys() - names)
        self._save()
        yield
        del self._state["sound"]
        self._save()

    def _repair(self, installer: Installer) -> None:
        """Removes what an unfinished change may have left half installed. No
        installer can remove a package without the list of its files."""
        sound, state = self._state["sound"], self._state
        for info in self._site.glob("*.dist-info"):
            if info.name.startswith("~") or not (info / "RECORD").exists():
                shutil.rmtree(info)
        installer.uninstall(self._list_installed().keys() - sound)
        state["packages"] = {name: x for name, x in state["packages"].items()
                             if name in sound or name in state["absent"]}

    def _list_installed(self) -> dict[str, Package]:
        return list_packages([str(self._site)])

    def _list_other_sites(self) -> list[str]:
        return [x for x in pythons.list_sites(self._version)
                if x != str(self._site)]

    def _make_installer(self) -> Installer:
        return Installer(self.python, self._folder / "install.log", self._lock)

    # ---- Python ----

    def _create(self, python: str) -> None:
        """Debian's Python has no ensurepip, unless root has installed that."""
        for options in (), ("--without-pip",):
            shutil.rmtree(self._folder, ignore_errors=True)
            venv = subprocess.run(
                [python, "-Im", "venv", *options, str(self._folder)],
                stdin=subprocess.DEVNULL, capture_output=True, text=True,
                check=False)
            if venv.returncode == 0:
                break
        else:
            user.fail(f"{python} cannot make an environment", venv.stderr)
        self._version = pythons.ask_version(self.python) or ""
        if options:
            wheel = _receive(["pip"], self._folder, self._version)["pip"]
            if isinstance(wheel, Path):
                with zipfile.ZipFile(wheel) as files:
                    files.extractall(self._site)
                wheel.unlink()
            elif not shutil.which("uv"):
                user.fail("neither machine has pip: install it in your "
                          "environment, or uv on the host")

    def _download_python(self, version: str) -> str | None:
        """Each uv knows only the Pythons of its time. So the host may get the
        newest one from its index, for this one call."""
        if python := pythons.download(version, _CACHE / "python",
                                      shutil.which("uv")):
            return python
        self._create(sys.executable)
        self._make_installer().try_install("uv")
        uv = shutil.which("uv", path=str(self._folder / "bin"))
        return pythons.download(version, _CACHE / "python", uv)

    def _begin(self) -> None:
        version = self._wish["python"]
        user.begin(f"making an environment with Python {version}")
        shutil.rmtree(self._folder, ignore_errors=True)
        python = pythons.find(version) or self._download_python(version)
        if not python and (upgrade := _versions.name_upgrade()):
            user.fail(upgrade)
        self._create(python or sys.executable)
        self._state = {"base": self._base, "packages": {}, "absent": {}}
        if self._version != version:
            user.warn(f"it has no Python {version}, and uv cannot download "
                      f"one, so its environment has Python {self._version}")

    # ---- packages ----

    def _install_from_index(self, installer: Installer,
                            names: list[str]) -> list[str]:
        """Returns the packages that the index does not give. An installer
        stops at the first of them, so the list is split there."""
        lacking: list[str] = []
        lists, n_all = [names], len(names)
        while lists:
            names = lists.pop()
            pins = [f"{x}=={self._wish['packages'][x]['version']}"
                    for x in names]
            result = pins and installer.try_install("--no-deps", *pins)
            if result is Result.NO_ANSWER:
                return lacking + names + [x for rest in lists for x in rest]
            if result is Result.LACKS:
                lacking.append(installer.find_lacking(names))
                at = names.index(lacking[-1])
                user.reach(n_all - sum(map(len, lists)) - len(names) + 1)
                lists += names[:at], names[at + 1:]
        return lacking

    def _link(self, package: Package) -> None:
        """Installers replace a file and never change it, so two environments
        may share it."""
        for name in package.list_installed():
            source, target = package.site / name, self._site / name
            if source.parent.name == "bin" and name.startswith(".."):
                script = self._folder / "bin" / source.name
                script.write_bytes(point_script(source.read_bytes(),
                                                self.python))
                script.chmod(0o755)
            elif not name.startswith("..") and not target.exists():
                target.parent.mkdir(parents=True, exist_ok=True)
                try:
                    os.link(source.resolve(), target)
                except OSError:
                    shutil.copy(source, target)

    def _link_equal(self, names: list[str]) -> list[str]:
        """Returns the packages that no other environment of the host has."""
        wished, left = self._wish["packages"], dict.fromkeys(names)
        for site in self._list_other_sites() if left else ():
            for name, x in list_packages([site]).items():
                if (name in left and x.version == wished[name]["version"]
                        and x.is_of_index and not x.is_of_conda
                        and x.read("RECORD") and not x.is_built_for_torch):
                    self._link(x)
                    del left[name]
        return list(left)

    def _install_from_giver(self, installer: Installer, names: list[str],
                            has_other_torch: bool = False) -> dict[str, str]:
        """Returns why some of the packages cannot be sent."""
        with tempfile.TemporaryDirectory(dir=self._folder) as folder:
            try:
                answers = _receive(names, Path(folder), self._version,
                                   has_other_torch)
            except _TooLarge as error:
                size = error.args[0] / 1e9
                installer.fail(
                    f"its index does not give {user.list_some(names, 3)}, and "
                    f"their {size:.2g} GB exceed --send-limit: add "
                    f"--send-limit {math.ceil(size) + _SPARE_GB}GB")
            wheels = {name: x for name, x in answers.items()
                      if isinstance(x, Path)}
            if wheels:
                user.begin("unpacking what was sent", len(wheels))
                installer.install_files(wheels.values())
                user.note("sent the packages that its index does not give: "
                          + user.list_some(wheels))
        return {name: x for name, x in answers.items() if isinstance(x, str)}

    def _install(self, installer: Installer, names: list[str],
                 has_other_torch: bool = False) -> None:
        wished, absent = self._wish["packages"], self._state["absent"]
        user.begin(f"installing {len(names)} packages", len(names))
        with self._changing(names):
            installer.uninstall(x for x in names
                                if x in self._state["packages"]
                                and not absent.pop(x, None))
            own = [x for x in names if wished[x]["stamp"]]
            own += self._link_equal(self._install_from_index(
                installer, [x for x in names if x not in own]))
            if own:
                absent.update(self._install_from_giver(installer, own,
                                                       has_other_torch))
            for name in own:
                if absent.get(name) in (OTHER_PYTHON, NEWER_GLIBC):
                    self._install_older(installer, name)
            self._state["packages"].update((x, wished[x]) for x in names)

    def _install_older(self, installer: Installer, name: str) -> None:
        """The user's version may not exist for the host's Python or glibc."""
        wished = self._wish["packages"][name]
        if not wished["stamp"] and installer.try_install(
                "--no-deps", f"{name}<{wished['version']}") is Result.DONE:
            why = self._state["absent"].pop(name)
            user.warn(f"it gets an older version than yours, {name} "
                      f"{self._list_installed()[name].version}: {why}")

    def _remove_others(self, installer: Installer) -> None:
        """What a user has installed here by hand stays."""
        gone = self._state["packages"].keys() - self._wish["packages"]
        with self._changing(gone):
            installer.uninstall(x for x in gone
                                if not self._state["absent"].pop(x, None))
            for name in gone:
                del self._state["packages"][name]

    # ---- PyTorch ----

    def _list_torches(self) -> dict[str, str]:
        return {name: _strip_build(x["version"])
                for name, x in self._wish["torch"].items() if name in TORCHES}

    def _install_build(self, installer: Installer, build: str,
                       names: list[str], asks_pytorch: bool) -> Result:
        """Of PyTorch's requirements it gets only those of this build. The
        others have the user's versions already."""
        index = ["--extra-index-url", builds.INDEX + build] * asks_pytorch
        pins = [f"{x}=={self._list_torches()[x]}{'+' * bool(build)}{build}"
                for x in names]
        result = installer.try_install(*index, "--no-deps", *pins)
        if result is not Result.DONE or "torch" not in names:
            return result
        torch = self._list_installed()["torch"]
        libraries = [x for x in torch.requirements
                     if is_library(name_requirement(x))]
        # AMD publishes only the source of "rocm", which is plain Python.
        return (installer.try_install(*index, *libraries, may_build=True)
                if libraries else result)

    def _take_over(self, installer: Installer, site: str) -> bool:
        """Uses the PyTorch of another environment, if that is the same."""
        versions = self._list_torches()
        if not any(Path(site).glob(f"torch-{versions['torch']}[+.]*-info")):
            return False
        there = list_packages([site])
        equal = [x for x in list_build(there) if x not in TORCHES
                 or _strip_build(there[x].version) == versions.get(x)]
        if ("torch" not in equal or there["torch"].is_of_conda
                or not self._cards.fit(name_build(there["torch"]))):
            return False
        for name in equal:
            self._link(there[name])
        rest = [x for x in versions if x not in equal]
        build = there["torch"].version.partition("+")[2]
        return not rest or self._install_build(installer, build, rest,
                                               bool(build)) is Result.DONE

    def _download_torches(self, installer: Installer) -> Iterator[bool]:
        """Tells of each try whether it has installed a build. The host's own
        indexes come before that of PyTorch. A version without a suffix has the
        user's build if the user has installed that, and else an unknown one.
        """
        versions, users = self._list_torches(), self._wish["build"]
        is_default = "+" not in self._wish["torch"]["torch"]["version"]
        installed = set()
        for index in (), ("--extra-index-url", builds.INDEX):
            self._offered.update(
                x.partition("+")[2] for x in installer.list_versions(
                    "torch", *index) if _strip_build(x) == versions["torch"])
            for build in self._cards.choose(self._offered, users):
                is_plain = is_default and build == users and not index
                if build not in installed and self._install_build(
                        installer, "" if is_plain else build, list(versions),
                        bool(index)) is Result.DONE:
                    installed.add(build)
                    yield True
                yield False
        if self._cards.kind == "cpu" or (self._cards.kind == "cu"
                                         and not is_default):
            yield self._install_build(installer, "", list(versions),
                                      False) is Result.DONE

    def _try_torches(self, installer: Installer) -> Iterator[str]:
        """Installs one PyTorch after the other, and says where each is from.
        """
        before = set(self._list_installed())
        tries = itertools.chain(
            ((self._take_over(installer, x), user.shorten(x))
             for x in self._list_other_sites()),
            ((x, "an index") for x in self._download_torches(installer)))
        for is_installed, source in tries:
            if is_installed:
                yield source
            said = installer.output
            installer.uninstall(set(self._list_installed()) - before)
            installer.output = said
        if self._cards.fit(self._wish["build"]) and not (
                self._install_from_giver(installer, [*self._wish["torch"]])):
            yield "this machine"

    def _install_torch(self, installer: Installer) -> None:
        version, fault = self._list_torches()["torch"], None
        user.begin(f"installing PyTorch {version}")
        with self._changing():
            for source in self._try_torches(installer):
                if not (fault := self._cards.test(self.python)):
                    build = name_build(self._list_installed()["torch"])
                    self._state["build"] = build
                    user.note(f"PyTorch {version} ({build}) comes from "
                              f"{source}")
                    return
            installer.fail(f"it gets no PyTorch {version} that works there: "
                           + self._cards.advise(self._offered, bool(fault)),
                           fault or "")

    # ---- all of it ----

    def _list_changed(self, is_of_torch: bool) -> list[str]:
        return [name for name, x in self._wish["packages"].items()
                if x["is_of_torch"] == is_of_torch
                and x != self._state["packages"].get(name)]

    def _is_begun(self) -> bool:
        return (self._state.get("base") == self._base and _versions.parse(
            self._version) >= _versions.parse(_versions.PYTHON))

    def is_complete(self) -> bool:
        return (self._is_begun() and "by_hand" in self._state
                and "sound" not in self._state
                and self._state["packages"] == self._wish["packages"]
                and ("build" in self._state or not self._wish["torch"]))

    def complete(self) -> None:
        """PyTorch is tested as soon as it has the packages that it requires.
        """
        user.note(f"installing your packages in {user.shorten(self._folder)}")
        pythons.take_login_settings()
        if not self._is_begun():
            self._begin()
        installer = self._make_installer()
        if "sound" in self._state:
            self._repair(installer)
        self._remove_others(installer)
        if names := self._list_changed(is_of_torch=True):
            self._install(installer, names)
        if self._wish["torch"] and "build" not in self._state:
            self._install_torch(installer)
        if names := self._list_changed(is_of_torch=False):
            self._install(installer, names,
                          self._state.get("build", "") != self._wish["build"])
        self._state["by_hand"] = installer.by_hand
        self._save()

    def name_absent(self) -> None:
        """A user may have installed some of them since."""
        absent = self._state["absent"]
        installed = self._list_installed() if absent else {}
        reasons = [f"{name} ({why})" for name, why in absent.items()
                   if name not in installed]
        if reasons:
            user.warn("its index has lacked these packages, and they cannot "
                      f"be sent: {user.list_some(reasons)}; if the program "
                      f"needs one, run there: {self._state['by_hand']} NAME")


def _choose_folder(origin: str, cards: builds.Cards) -> Path:
    """Hosts with unlike cards may share a home folder."""
    digest = hashlib.sha256(f"{origin!a}{cards.describe()}".encode()
                            ).hexdigest()
    name = re.sub(r"[^A-Za-z0-9]+", "-", os.path.basename(origin)).strip("-")
    return _CACHE / "env" / f"{name:.20}-{digest:.8}"


def _wait_for(lock: int) -> None:
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        user.begin("waiting for another installation")
        fcntl.flock(lock, fcntl.LOCK_EX)
    except OSError:  # the file system has no locks
        pass


def main(variable: str) -> None:
    """See builds.find_cards."""
    line = sys.stdin.buffer.readline()
    if not line:  # the giver has said why it has failed
        sys.exit(1)
    wish, cards = json.loads(line), builds.find_cards(variable)
    folder = _choose_folder(wish["origin"], cards)
    try:
        folder.parent.mkdir(parents=True, exist_ok=True)
        with open(f"{folder}.lock", "a") as lock:
            _wait_for(lock.fileno())
            environment = _Environment(folder, wish, cards, lock.fileno())
            if not environment.is_complete():
                environment.complete()
            environment.name_absent()
    except OSError as error:
        user.fail(str(error))
    user.name_python(environment.python)
