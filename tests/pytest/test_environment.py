# SPDX-License-Identifier: Apache-2.0
"""What --send-env does on hosts that tests/bats/send-env.bats cannot make."""
import os
import shutil
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from ebsp._environment import builds, giver, packages, pythons, taker, user
from ebsp._environment.wheels import Wheel

MAKE_WHEEL = Path(__file__).parents[1] / "python" / "make_wheel.py"


def write_program(path, text):
    path.parent.mkdir(exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


def test_the_cards_of_wsl_are_found_outside_of_the_path(tmp_path, monkeypatch):
    write_program(tmp_path / "nvidia-smi", "echo 'CUDA Version : 12.8'")
    monkeypatch.setenv("PATH", "")
    monkeypatch.setattr(builds, "_WSL", str(tmp_path))
    assert builds.find_cards("").choose(
        ["cpu", "cu118", "cu129", "cu130", "rocm7.2"], "cu126"
    ) == ["cu126", "cu129", "cu118"]
    assert builds.find_cards("none").kind == "cpu"


@pytest.mark.parametrize("smi", ["", "exit 9"])
def test_a_host_without_a_card_gets_no_build_for_one(tmp_path, monkeypatch,
                                                     smi):
    write_program(tmp_path / ("nvidia-smi" if smi else "other"), smi)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(builds, "_WSL", str(tmp_path))
    monkeypatch.setattr(builds, "_has_nvidia_device", bool)
    assert builds.find_cards("CUDA_VISIBLE_DEVICES").kind == "cpu"


def test_the_index_of_pytorch_follows_a_mirror(tmp_path, monkeypatch):
    for folder, version in (("mirror", "9.0"), ("whl", "9.0+cu126"),
                            ("whl/cu126", "9.0+cu126")):
        (page := tmp_path / folder / "torch").mkdir(parents=True)
        subprocess.run([sys.executable, MAKE_WHEEL, page, "torch", version],
                       check=True)
        (page / "index.html").write_text(
            "<a href='{0}'>{0}</a>".format(*os.listdir(page)))
    (tmp_path / "card").write_text("cu126\n")
    for name, value in {"HOME": tmp_path, "PIP_CONFIG_FILE": os.devnull,
                        "PIP_INDEX_URL": (tmp_path / "mirror").as_uri(),
                        "PIP_EXTRA_INDEX_URL": "", "PATH": ""}.items():
        monkeypatch.setenv(name, str(value))
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    monkeypatch.setattr(builds, "INDEX", f"{(tmp_path / 'whl').as_uri()}/")
    monkeypatch.setattr(pythons, "list_sites", lambda version: [])
    monkeypatch.setattr(user, "begin", lambda *words: None)
    subprocess.run([sys.executable, "-m", "venv", tmp_path / "env"],
                   check=True)
    wish = {"torch": {"torch": {"version": "9.0"}}, "build": "cu132"}
    environment = taker._Environment(tmp_path / "env", wish,
                                     builds.Cards("cu", cuda=12), 0)
    environment._install_torch(environment._make_installer())
    assert environment._list_installed()["torch"].version == "9.0+cu126"


@pytest.mark.parametrize("glibc, why", [(27, packages.NEWER_GLIBC),
                                        (28, None)])
def test_a_library_is_sent_only_to_a_glibc_that_fits(tmp_path, glibc, why):
    site = tmp_path / "site-packages"
    (info := site / "fast-1.0.dist-info").mkdir(parents=True)
    (info / "METADATA").write_text("Name: fast\nVersion: 1.0\n")
    (info / "RECORD").write_text("fast.so,,\n")
    (site / "fast.so").write_bytes(b"\0GLIBC_2.2.5\0GLIBC_2.28\0")
    fast = packages.list_packages([str(site)])["fast"]
    assert why == giver._find_obstacle(fast, Wheel(fast), {
        "python": giver._PYTHON, "glibc": glibc, "has_other_torch": False})


def test_a_new_uv_downloads_the_python_that_an_old_one_lacks(tmp_path,
                                                             monkeypatch):
    python = tmp_path / "python/cpython-3.99.0/bin/python3.99"
    write_program(tmp_path / "old/uv", "exit 2")
    write_program(tmp_path / "new/uv", f"mkdir -p {python}")
    monkeypatch.setenv("PATH", f"{tmp_path}/old:{os.defpath}")
    monkeypatch.setattr(taker, "_CACHE", tmp_path)
    environment = taker._Environment(tmp_path / "env", {"build": ""},
                                     builds.Cards(), 0)
    monkeypatch.setattr(environment, "_create", lambda python: None)
    monkeypatch.setattr(taker.Installer, "__init__", lambda *words: None)
    monkeypatch.setattr(taker.Installer, "try_install", lambda *words: (
        shutil.copytree(tmp_path / "new", tmp_path / "env/bin")))
    assert Path(environment._download_python("3.99")) == python


def test_the_progress_tells_how_much_is_left(monkeypatch):
    now = [0]
    monkeypatch.setattr(user.time, "monotonic", lambda: now[0])
    monkeypatch.setattr(user, "_doing", "the thread is not started")
    user.begin("sending", 400)
    user.advance(100)
    now[0] = 60
    assert user._describe_rest() == ", 25%, about 3 min left"


@pytest.mark.parametrize("is_wsl", [False, True])
def test_no_vector_takes_the_pinned_memory_of_wsl(monkeypatch, is_wsl):
    torch = pytest.importorskip("torch", reason="needs: torch")
    from ebsp._device import pinned
    monkeypatch.setattr(pinned, "_IS_SCARCE", is_wsl)
    monkeypatch.setattr(pinned, "pin", lambda *words: True)
    client = SimpleNamespace(may_pin=bool, pinned={})
    assert is_wsl != pinned.register(client, torch.ones(4), 0, None, None)
    assert is_wsl != bool(client.pinned)
