# SPDX-License-Identifier: Apache-2.0
"""What a worker finds out about its host, and which PyTorch fits that."""
import logging
import os

import pytest

from ebsp._environment.builds import Cards
from ebsp._host import failures, variables


@pytest.mark.parametrize("cards, users, tried", [
    (Cards(), "cu130", "cpu"),
    (Cards("cu", cuda=13), "cu126", "cu126 cu130 cu129 cu118"),
    (Cards("cu", cuda=12), "cu130", "cu129 cu126 cu118"),
    (Cards("cu", cuda=11), "cpu", "cu118"),
    (Cards("rocm"), "cu130", "rocm10.1 rocm7.2")])
def test_the_builds_for_a_card(cards, users, tried):
    offered = "cpu cu118 cu126 cu126.full cu129 cu130 rocm7.2 rocm10.1"
    assert cards.choose(["", *offered.split()], users) == tried.split()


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
