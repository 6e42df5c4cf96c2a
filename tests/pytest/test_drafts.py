# SPDX-License-Identifier: Apache-2.0
"""A script that drafts sees what it sees alone, and changes no real file."""
import contextlib
import gzip
import inspect
import os
import shutil
import tarfile
import tempfile
from pathlib import Path

import numpy as np
import pytest

from ebsp._output.results import caches, drafts, scratch, twins
from ebsp._output.results.doubles import Doubles
from ebsp._output.results.view import Rule, View
from ebsp._patch import names

LINES = [
    "Path('d/a').write_text('new')",
    "with open(file='d/a', mode='a') as f: f.write('more')",
    "with open('d/a', 'r+') as f: f.write('N')",
    "os.close(os.open('d/a', os.O_WRONLY | os.O_TRUNC))",
    "Path('d/new').touch(); Path('d/a').touch(); os.truncate('d/a', 1)",
    "Path('d/a').unlink(); assert not os.path.exists('d/a')",
    "os.remove('d/a'); assert [x.name for x in Path('d').glob('*')] == ['e']",
    "os.replace(src='d/a', dst='d/e/b')",
    "Path('d').rename('c'); os.mkdir('d')",
    "shutil.rmtree('d'); os.makedirs('d/e/f')",
    "os.remove('d/e/b'); os.rmdir('d/e')",
    "shutil.copytree('d', 'c'); shutil.move('c/a', 'd/e')",
    "os.link('d/a', 'h'); Path('h').write_text('new')",
    "os.symlink(os.path.abspath('d'), 's'); Path('s/a').write_text('new')",
    "os.remove('last'); os.symlink('d/e/b', 'last')",
    "os.remove('last'); Path('last').write_text('new')",
    "Path('last').write_text('new')",
    "with tempfile.NamedTemporaryFile(dir='d', delete=False) as f:\n"
    "    os.replace(f.name, 'd/a')",
    "t = tempfile.mkdtemp(dir='.'); os.system(f'echo >{t}/x')\n"
    "os.rename(t, 'c')",
    "os.mkdir('c')\nwith tempfile.TemporaryDirectory(dir='c') as t:\n"
    "    Path(t, 'x').write_text('x'); os.rename(f'{t}/x', 'c/x')",
    "np.save('n', [1]); assert np.load('n.npy', mmap_mode='r') == 1",
    "gzip.GzipFile('d/a', 'w', mtime=0).close()",
    "tarfile.open('d/a', 'w').close()"]


class Drafting(Rule):
    def is_draft(self, path):
        return True


def read_all():
    return {f"{top}/{x}": Path(top, x).is_file() and Path(top, x).read_bytes()
            for top, folders, files in os.walk(".") for x in folders + files}


def enter(folder):
    os.makedirs(folder / "d/e")
    os.chdir(folder)
    Path("d/a").write_text("old")
    Path("d/e/b").write_text("older")
    os.symlink("d/a", "last")


@pytest.fixture
def view(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(scratch, "FOLDER", str(tmp_path / "ebsp-scratch-0"))
    monkeypatch.setattr(caches, "START", str(tmp_path))
    enter(tmp_path / "run")
    view = View()
    view.follow(Drafting())
    with contextlib.ExitStack() as scope:
        with names.until(scope):
            view.wrap()
        yield view


def run(lines):
    exec(lines, dict(__name__="__main__", gzip=gzip, np=np, os=os, Path=Path,
                     shutil=shutil, tarfile=tarfile, tempfile=tempfile))
    return read_all()


@pytest.mark.parametrize("lines", LINES)
def test_only_the_script_sees_its_changes(view, lines, tmp_path):
    before, seen = read_all(), run(lines)
    view.follow(Rule())
    with view.plain():
        assert read_all() == before
        enter(tmp_path / "alone")
        assert run(lines) == seen
    enter(tmp_path / "lead")
    assert run(lines) == seen


def test_a_log_goes_on_without_the_drafted_lines(view):
    view.follow(Rule())
    with open("d/a", "a") as log:
        for word, switch in (("+1", lambda: view.drafts.divert(bool)),
                             ("+2", view.drafts.settle), ("+3", log.flush)):
            log.write(word)
            with view.plain():
                switch()
    assert Path("d/a").read_text() == "old+1+3"


def test_a_draft_does_not_become_real_later(view):
    before = read_all()
    run("for x in 'x', 'y', 'd/a': Path(x).write_text('false')")
    view.follow(Rule())
    with view.plain():
        view.drafts.settle()
    assert Path("d/a").read_text() == "old"
    run("os.link('x', 'best'); os.remove('x'); os.replace('y', 'd/a')")
    with view.plain():
        assert read_all() == before


@pytest.mark.parametrize("name, is_real", [
    (".cache/x", True), ("d/cache/x", True), ("__pycache__/x", True),
    ("labels.cache", True), ("x.lock", True), ("d/no_cache/x", False)])
def test_only_caches_and_locks_stay_real(view, name, is_real):
    run(f"(x := Path('{name}')).parent.mkdir(parents=True, exist_ok=True)\n"
        "x.touch()")
    with view.plain():
        assert os.path.exists(name) == is_real


@pytest.mark.parametrize("module, function, is_real", [
    ("torchvision.datasets.utils", "download_url", True),
    ("huggingface_hub.file_download", "hf_hub_download", True),
    ("zipfile", "extractall", True),
    ("zipfile", "write", False),
    ("plots", "download_and_draw", False)])
def test_what_a_library_fetches_stays_real(view, module, function, is_real):
    library = dict(__name__=module, Path=Path)
    exec(compile(f"def {function}(): Path('x').touch()", np.__file__, "exec"),
         library)
    library[function]()
    with view.plain():
        assert os.path.exists("x") == is_real


def test_large_drafts_give_way_to_the_files_of_the_lead(view, monkeypatch):
    monkeypatch.setattr(drafts, "_MOST_BYTES", 4)
    paths = [Path(x).absolute() for x in ("own", "d/a", "d/e/b")]
    for path in paths:
        path.write_text("new")
    with view.plain():
        view.drafts.trim(list(map(str, paths)))
    assert [x.read_text() for x in paths] == ["new", "old", "new"]


@pytest.mark.parametrize("is_alias", [True, False])
@pytest.mark.parametrize("change", [
    "drafts.drop(path)", "drafts.remove(path)", "drafts.trim([path])",
    "drafts.renew([path], copies=True)", "drafts.make_folder(path + '2')",
    "drafts.move(path, path + '2')", "drafts.add_alias(path, '/x')",
    "drafts.move(os.path.abspath('last'), path)",
    "open(drafts.prepare(path), 'w').close()"])
def test_no_link_leads_from_the_drafts_to_a_real_file(view, change, is_alias,
                                                      monkeypatch):
    """The path is from before its folder has become a link."""
    monkeypatch.setattr(drafts, "_MOST_BYTES", 0)
    before, twin, target = read_all(), *map(os.path.abspath, "cd")
    run("os.mkdir('c'); Path('c/a').write_text('false')")
    if not is_alias:
        run(f"shutil.rmtree('c'); os.symlink('{target}', 'c')")
    with view.plain():
        if is_alias:
            view.drafts.add_alias(twin, target)
        exec(change, dict(drafts=view.drafts, os=os, path=f"{twin}/a"))
        assert read_all() == before


def test_the_draft_in_a_twin_gives_way_to_the_file_of_the_lead(view):
    twin, target = map(os.path.abspath, "cd")
    run("os.mkdir('c'); Path('c/a').write_text('false')")
    with view.plain():
        view.drafts.add_alias(twin, target)
        view.drafts.renew(view.drafts.list_paths(f"{twin}/a"), copies=True)
    assert Path("c/a").read_text() == "old"


def test_a_draft_is_no_hard_link_to_a_real_file(view):
    run("os.link('d/a', x := tempfile.mkdtemp(dir='.') + '/x')\n"
        "os.replace(x, 'best'); Path('best').write_text('false')")
    with view.plain():
        assert Path("d/a").read_text() == "old"


def test_an_open_file_does_not_follow_a_link_that_has_replaced_it(view):
    with view.plain():
        log = open("log", "a")
    with log:
        run("os.remove('log'); os.symlink(os.path.abspath('d/a'), 'log')")
        with view.plain():
            view.drafts.divert(lambda path: path.endswith("/log"))
        log.write("false")
    with view.plain():
        assert Path("d/a").read_text() == "old"


def test_a_search_for_a_module_bypasses_the_view(view):
    """PyTorch makes it during imports, with a look for each module."""
    looks = []
    rule = Rule()
    rule.note_look = lambda name, reads: looks.append(name)
    view.follow(rule)
    assert inspect.getmodule(compile("", "unknown.py", "exec")) is None
    assert not looks


@pytest.mark.parametrize("own, leads, pairs", [
    ("s/9_0.jpg s/10_1.jpg", "s/5_0.jpg s/6_1.jpg",
     {"s/9_0.jpg": "s/5_0.jpg", "s/10_1.jpg": "s/6_1.jpg"}),
    ("part1 part0", "part0 part1", {}), ("part2 part3", "part0", {}),
    ("a1.jpg", "b2.jpg", {})])
def test_files_are_twins_only_in_series_of_one_length(own, leads, pairs):
    assert twins.find_files(own.split(), leads.split()) == pairs


@pytest.mark.parametrize("gained, again, left", [
    ("2\n3\n", "2\n3\n4\n", "2\n3\n4\n"),
    ("2\n3 is cut", "2\n3 is cut off\n", "2\n3 is cut off\n"),
    ("2\nforeign\n", "2\n3\n4\n5\n6\n", "2\nforeign\n2\n3\n4\n5\n6\n"),
    ("2\n3\n", "2\n", "2\n3\n2\n")])
def test_a_log_loses_only_what_it_has_twice(tmp_path, gained, again, left):
    log, first, resumed = tmp_path / "log", Doubles(), Doubles()
    log.write_text("1\n")
    first.note_log(str(log))
    sizes = first.save()
    log.write_text("1\n" + gained)
    resumed.go_back(sizes)
    log.write_text("1\n" + gained + again)
    resumed.remove(held={str(log)})
    assert log.read_text() == "1\n" + gained + again
    resumed.remove(held=())
    assert log.read_text() == "1\n" + left
