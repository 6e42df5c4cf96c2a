# SPDX-License-Identifier: Apache-2.0
"""What a worker finds out about its host, and which PyTorch fits that."""
import logging
import os

import pytest

from ebsp._environment.builds import Cards
from ebsp._host import failures, variables


@pytest.mark.parametrize("cards, users, is_default, first", [
    (Cards(), "cu130", True, ["cpu", ""]),
    (Cards(), "cpu", True, [""]),
    (Cards(580, (8.6,)), "cu130", True, ["", "cu130"]),
    (Cards(580, (8.6,)), "cu126", False, ["cu126"]),
    (Cards(580, (6.1,)), "cu130", True, ["cu126", "cu124"]),
    (Cards(550, (8.9,)), "cu130", True, ["cu129", "cu128", "cu126"]),
    (Cards(470, (7.0,)), "cpu", False, ["cu118", ""]),
    (Cards(575, (12.0,)), "cu126", False, ["cu129", "cu128", ""]),
    (Cards(rocm="rocm7.1"), "cu130", True, ["rocm7.1"])])
def test_the_builds_for_a_card(cards, users, is_default, first):
    assert cards.list_builds(users, is_default)[:len(first)] == first


@pytest.fixture
def told(monkeypatch):
    lines = []
    for module in failures, variables:
        monkeypatch.setattr(module, "tell",
                            lambda kind, text: lines.append(f"{kind} {text}"))
    return lines


@pytest.mark.parametrize("code, is_told", [
    ("os.environ.get('RATE')", True),
    ("'RATE' in os.environ", True),
    ("os.environ.setdefault('RATE', '1')", True),
    ("os.path.expandvars('$RATE')", True),
    ("os.environ['RATE'] = '1'; os.getenv('RATE')", False),
    ("os.getenv('OTHER')", False),
    ("library(\"os.getenv('RATE')\")", False),
    ("library(\"os.environ.setdefault('RATE', '1')\"); os.getenv('RATE')",
     True)])
def test_a_read_of_a_variable(told, monkeypatch, code, is_told):
    def run(text, file):
        exec(compile(text, file, "exec"), {
            "os": os, "library": lambda x: run(x, "/site-packages/a.py")})

    kind = type(os.environ)
    monkeypatch.setattr(kind, "__getitem__", kind.__getitem__)
    monkeypatch.setenv("RATE", "")
    del os.environ["RATE"]
    variables.watch({"RATE"})
    run(code, "/project/train.py")
    assert told == ["variable RATE train.py:1"] * is_told


def test_the_first_retry_of_the_hub_names_the_model(told, monkeypatch):
    logger = logging.getLogger("huggingface_hub.utils._http")
    monkeypatch.setattr(logger, "filters", [])
    failures.install(None)
    for path in "ada/net", "gpt2", "datasets/ada/texts":
        logger.warning("'No route' thrown while requesting HEAD "
                       "https://hub.example/%s/resolve/main/a.json", path)
    assert told == ["model ada/net models--ada--net",
                    "model gpt2 models--gpt2",
                    "model ada/texts datasets--ada--texts"]


def test_a_path_in_any_error_may_be_the_missing_file(told, monkeypatch,
                                                     tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path.parent))
    (tmp_path / "data.yaml").touch()
    error = RuntimeError("Dataset 'data.yaml' error")
    error.__cause__ = ValueError(f"no images, missing path {tmp_path}/a/b.")
    failures.tell_lack(error)
    assert told == [f"file {tmp_path}/a/b", f"file ~/{tmp_path.name}/a/b",
                    "file a/b"]
