# SPDX-License-Identifier: Apache-2.0
"""Redirects the script's calls to the real files or to its drafts.

The lead may have made a change already that this worker now drafts. So a draft
does not fail because its file is there, or is gone.
"""
from __future__ import annotations

import contextlib
import errno
import functools
import io
import os
import sys
import threading
from os.path import dirname, isdir, lexists
from pathlib import Path
from typing import Any, Callable, Container, Iterator

from ..._patch.files import wrap_function
from ..outputs import is_unfinished
from . import caches, twins
from .drafts import Drafts, is_folder, walk

_Call = Callable[..., Any]
_WRITES = os.O_WRONLY | os.O_TRUNC | os.O_APPEND | os.O_EXCL
# The keywords under which the wrapped functions take their first arguments.
_KEYWORDS = "obj tensor_dict data f filename file path src dst".split()
# It looks at each part of the path of each module, and PyTorch calls it during
# imports. Through the view that takes seconds, and an import sees no drafts.
_FINDS_MODULE = "inspect.getmodule"


class Rule:
    """Decides which changes are drafts. This one leaves all of them real."""

    def note_look(self, name: str, reads: bool) -> None:
        """The script asks for a file or folder, or `reads` it."""

    def lags(self) -> bool:
        """Whether another worker may be ahead, so that `review` is needed."""
        return False

    def review(self, name: str, reads: bool) -> None:
        """Comes after a look, during which the lead may have made the file."""

    def await_turn(self, path: str, is_model: bool) -> None:
        """The script is about to change a result."""

    def await_cache(self, path: str, mode: str) -> None:
        """It is about to change a file that is neither that nor temporary."""

    def is_draft(self, path: str) -> bool:
        return False

    def may_share(self, folder: str) -> bool:
        """Whether the run has made it, so that making it again succeeds."""
        return False

    def note_change(self, path: str, mode: str) -> None:
        """Comes before a result is changed. The mode is that of `open`, "d"
        for a new folder, or empty if nothing is written."""

    def note_move(self, source: str) -> None:
        """A file or folder gets another name, which is not in a cache."""


class _Entry:
    """Takes the place of an os.DirEntry."""

    def __init__(self, folder: Any, name: Any) -> None:
        self.name, self.path = name, os.path.join(folder, name)
        self.stat = functools.partial(os.stat, self.path)

    def __fspath__(self) -> Any:
        return self.path

    def inode(self) -> int:
        return os.lstat(self).st_ino

    def is_junction(self) -> bool:
        return False

    def is_symlink(self) -> bool:
        return os.path.islink(self)

    def is_dir(self, *, follow_symlinks: bool = True) -> bool:
        return isdir(self) and (follow_symlinks or not self.is_symlink())

    def is_file(self, *, follow_symlinks: bool = True) -> bool:
        return os.path.isfile(self) and (follow_symlinks
                                         or not self.is_symlink())


class _Entries(contextlib.ExitStack, Iterator[Any]):
    def __init__(self, entries: list[Any]) -> None:
        super().__init__()
        self._entries = iter(entries)

    def __next__(self) -> Any:
        return next(self._entries)


class _Thread(threading.local):
    is_plain = False
    missing = ""  # the last name that the script has not found


def _fail(code: int, name: Any) -> OSError:
    return OSError(code, os.strerror(code), os.fspath(name))


class View:
    def __init__(self) -> None:
        self.drafts = Drafts()
        self._rule = Rule()
        self._thread = _Thread()
        self._temporary: set[str] = set()  # with all that is below them
        self._asked: set[str] = set()  # folders that the script has made
        self._above: set[str] = set()  # and those that contain them
        self._wrapped: set[str] = set()

    def follow(self, rule: Rule) -> None:
        self._rule = rule

    @contextlib.contextmanager
    def plain(self) -> Iterator[None]:
        """In this context the thread sees and changes the real files."""
        before, self._thread.is_plain = self._thread.is_plain, True
        try:
            yield
        finally:
            self._thread.is_plain = before

    def wrap(self, modules: Container[str] = sys.modules) -> None:
        """By default it covers the libraries that are imported by now."""
        part = functools.partial
        table: dict[str, _Call] = {
            "io.open": self._open, "os.open": self._open_descriptor,
            "os.stat os.access os.listxattr os.getxattr": self._look,
            "os.chdir": self._enter,
            "os.lstat os.readlink": part(self._look, follows=False),
            "torch.load safetensors.safe_open": part(self._look, reads=True),
            "torch.save safetensors.serialize_file": self._save,
            "tokenizers.Tokenizer.save": self._save,
            "tokenizers.models.Model.save": self._save_in_folder,
            "os.listdir": self._list, "os.scandir": self._list,
            "os.chmod os.utime os.truncate os.setxattr": self._adjust,
            "os.mkdir": self._make_folder,
            "os.remove os.unlink os.rmdir shutil.rmtree": self._remove,
            "os.rename os.replace": self._rename,
            "os.link os.symlink": self._link}
        for paths, method in table.items():
            for path in set(paths.split()) - self._wrapped:
                if path.partition(".")[0] in modules:
                    self._wrapped.add(path)
                    wrap_function(path, self._make_wrapper(method))
        if _FINDS_MODULE not in self._wrapped:
            self._wrapped.add(_FINDS_MODULE)
            wrap_function(_FINDS_MODULE, self._call_plainly)

    def _call_plainly(self, own: _Call, /, *args: Any, **options: Any) -> Any:
        with self.plain():
            return own(*args, **options)

    def _make_wrapper(self, method: _Call) -> _Call:
        thread, is_finalizing = self._thread, sys.is_finalizing
        # This is the place of the name among the arguments.
        at = int(method in (self._save, self._save_in_folder))

        def call(own: _Call, /, *args: Any, **options: Any) -> Any:
            if thread.is_plain or is_finalizing():
                return own(*args, **options)
            if options:
                args += tuple(map(options.pop, filter(options.__contains__,
                                                      _KEYWORDS)))
            if method == self._list and not args:
                args = ".",
            if (len(args) <= at or not isinstance(
                    args[at], (str, bytes, os.PathLike)) or options and any(
                    x.endswith(("dir_fd", "opener")) and value is not None
                    for x, value in options.items())):
                return own(*args, **options)
            thread.is_plain = True
            try:
                return method(own, *args, **options)
            finally:
                thread.is_plain = False

        return call

    # ---- reading ----

    def _find(self, name: Any, reads: bool, follows: bool = True) -> Any:
        self._rule.note_look(os.fsdecode(name), reads)
        return self._locate(name, follows)

    def _locate(self, name: Any, follows: bool) -> Any:
        if not (text := os.fsdecode(name)) or not self.drafts.may_cover(text):
            return name
        return self._spell(name, self.drafts.find(
            self.drafts.resolve(text, follows)), follows)

    def _spell(self, name: Any, path: str, follows: bool = True) -> Any:
        """The script's own name for the path, if that leads there."""
        folder, base = os.path.split(text := os.fsdecode(name))
        return name if path == os.path.realpath(text) or (
            not follows and path == os.path.join(os.path.realpath(folder),
                                                 base)) else path

    def _look(self, own: _Call, name: Any, /, *args: Any, reads: bool = False,
              follows: bool = True, **options: Any) -> Any:
        follows = options.get("follow_symlinks", follows)
        try:
            return self._read(lambda x: own(x, *args, **options), name, reads,
                              follows)
        except FileNotFoundError:
            self._thread.missing = os.fsdecode(name)
            raise

    def _read(self, call: _Call, name: Any, reads: bool,
              follows: bool = True) -> Any:
        """Repeats the call if the lead has got in between."""
        n_veils = self.drafts.n_veils
        place = self._find(name, reads, follows)
        if not self._rule.lags():
            return call(place)

        def is_outdated() -> bool:
            self._rule.review(os.fsdecode(name), reads)
            return self.drafts.n_veils != n_veils and bool(
                self._locate(name, follows) != place)

        try:
            result = call(place)
        except Exception:
            if not is_outdated():
                raise
        else:
            if not is_outdated():
                return result
            if isinstance(result, io.IOBase):
                result.close()
        return call(self._locate(name, follows))

    def _enter(self, own: _Call, name: Any) -> None:
        own(self._find(name, False))

    def _list(self, own: _Call, name: Any) -> Any:
        self._rule.note_look(text := os.fsdecode(name), True)
        is_scan = own.__name__ == "scandir"
        review = functools.partial(self._rule.review, text, True)
        if not text or not self.drafts.may_cover(text):
            if not (text and self._rule.lags()):
                return own(name)
            entries = [x for x in own(name) if not is_unfinished(
                os.fsdecode(x.name if is_scan else x))]
            review()
            if not self.drafts.may_cover(text):
                return _Entries(entries) if is_scan else entries
        names: list[Any] = self.drafts.list_folder(self.drafts.resolve(text),
                                                   review)
        if isinstance(name, bytes):
            names = list(map(os.fsencode, names))
        return _Entries([_Entry(name, x) for x in names]) if is_scan else names

    # ---- where a change goes ----

    def is_temporary(self, path: str) -> bool:
        return any(str(x) in self._temporary for x in Path(path, "x").parents)

    def is_result(self, path: str) -> bool:
        return not (
            caches.has_path(path) or self.is_temporary(path)
            or os.path.exists(path) and not (isdir(path)
                                             or os.path.isfile(path)))

    def _decide(self, name: Any, mode: str = "", follows: bool = True,
                is_model: bool = False) -> tuple[str, bool]:
        """Returns the path, and whether its change is a draft. Without a mode
        nothing is written there."""
        if not os.fspath(name):
            raise _fail(errno.ENOENT, name)
        path = self.drafts.resolve(os.fsdecode(name), follows)
        if mode and caches.is_making_temporary():
            self._temporary.add(path)
        lacks_folder = self.drafts.covers(dirname(path))
        if self.is_result(path) and not caches.is_being_filled():
            self._rule.await_turn(path, is_model)
            is_draft = self._rule.is_draft(path)
            self._rule.note_change(path, mode)
        else:
            if not self.is_temporary(path):
                self._rule.await_cache(path, mode)
            is_draft = lacks_folder and self._rule.is_draft(path)
        if not mode:
            return path, is_draft or self.drafts.covers(path)
        if not is_draft and lacks_folder:
            os.makedirs(dirname(path), exist_ok=True)
        if not is_draft and self.drafts.covers(path):
            self._make_way(path, mode)
        return path, is_draft

    def _make_way(self, path: str, mode: str) -> None:
        """A run that has gone back to a checkpoint makes some files again.
        What it has written there the first time must not count."""
        if self.drafts.is_veiled(path) and lexists(path) and (
                mode != "d" if is_folder(path) else "w" not in mode):
            twins.move_aside(path)
        self.drafts.drop(path)

    def _place(self, name: Any, mode: str, is_model: bool = False) -> Any:
        """Where the script writes a file. One that it has just found missing
        begins empty, whatever the lead has written since."""
        is_new = self._thread.missing == os.fsdecode(name)
        path, is_draft = self._decide(name, mode, is_model=is_model)
        if self.is_result(path) and not is_model and (
                "a" in mode or "b" not in mode
                or threading.current_thread() is threading.main_thread()):
            self.drafts.logs.add(path)
        if not is_draft:
            return self._spell(name, path)
        return self.drafts.prepare(
            path, copies=not (is_new or "w" in mode or "x" in mode))

    # ---- changing ----

    def _open(self, own: _Call, name: Any, /, mode: str = "r", *args: Any,
              **options: Any) -> Any:
        if not mode.strip("rbtU"):
            return self._read(lambda x: own(x, mode, *args, **options), name,
                              True)
        file = own(self._place(name, mode), mode, *args, **options)
        if file.seekable():
            self.drafts.files.add(file)
        return file

    def _open_descriptor(self, own: _Call, name: Any, /, flags: int,
                         *args: Any, **options: Any) -> Any:
        if flags & os.O_DIRECTORY or not flags & _WRITES:
            return own(self._find(name, False), flags, *args, **options)
        mode = ("xb" if flags & os.O_EXCL else "wb" if flags & os.O_TRUNC
                else "ab")
        return own(self._place(name, mode if flags & os.O_CREAT else "r+b"),
                   flags, *args, **options)

    def _save(self, own: _Call, what: Any, name: Any, /, *args: Any,
              **options: Any) -> Any:
        return own(what, self._place(name, "wb", is_model=True), *args,
                   **options)

    def _save_in_folder(self, own: _Call, what: Any, folder: Any, /,
                        *args: Any, **options: Any) -> Any:
        return self._adjust(functools.partial(own, what), folder, *args,
                            **options)

    def _adjust(self, own: _Call, name: Any, /, *args: Any,
                **options: Any) -> Any:
        path, is_draft = self._decide(name)
        return own(self.drafts.prepare(path, copies=True) if is_draft
                   else self._spell(name, path), *args, **options)

    def _make_folder(self, own: _Call, name: Any, /, *args: Any,
                     **options: Any) -> None:
        path = self.drafts.resolve(os.fsdecode(name), False)
        if path in self._asked and lexists(self.drafts.find(path)):
            raise _fail(errno.EEXIST, name)
        was_veiled = self.drafts.is_veiled(path)
        path, is_draft = self._decide(name, "d", follows=False)
        try:
            if not is_draft:
                own(self._spell(name, path, False), *args, **options)
            elif lexists(self.drafts.find(path)):
                raise _fail(errno.EEXIST, name)
            elif not isdir(self.drafts.find(dirname(path))):
                raise _fail(errno.ENOENT, name)
        except FileExistsError:
            if not (is_folder(path)
                    and (was_veiled or self._rule.may_share(path))):
                raise
        if is_draft:
            self.drafts.make_folder(path)
        self._asked.add(path)
        self._above.update(map(str, Path(path).parents))

    def _forget(self, path: str) -> None:
        """The script has removed or moved it."""
        self._temporary.discard(path)
        if path in self._asked or path in self._above:
            self._asked -= {x for x in list(self._asked)
                            if caches.is_below(x, path)}

    def _remove(self, own: _Call, name: Any, /, *args: Any,
                **options: Any) -> None:
        path, is_draft = self._decide(name, follows=False)
        if not is_draft:
            own(self._spell(name, path, False), *args, **options)
            self.drafts.drop(path)
        elif own.__name__ == "rmdir" and self.drafts.list_paths(path)[1:]:
            raise _fail(errno.ENOTEMPTY, name)
        elif own.__name__ == "rmdir" and isdir(path) and (
                self.drafts.list_folder(path)):
            return  # it has files that this worker has not written
        else:
            self.drafts.remove(path)
        self._forget(path)

    def _decide_pair(self, old: Any, new: Any) -> tuple[str, bool, str, bool]:
        """A draft never becomes real by getting another name. The first two
        calls may wait, after which this worker may lead."""
        self._decide(old, follows=False)
        path, is_draft = self._decide(new, "wb", follows=False)
        source, is_from_draft = self._decide(old, follows=False)
        return source, not is_from_draft, path, is_draft or is_from_draft

    def _note_reuse(self, source: str, path: str) -> None:
        if not (self.is_temporary(source) or caches.has_path(path)
                or caches.is_being_filled()):
            self._rule.note_move(source)

    def _note_contents(self, source: str, path: str) -> None:
        """A folder brings these with it."""
        if (is_folder(source) and self.is_result(path)
                and not caches.is_being_filled()):
            for old in list(walk(source))[1:]:
                new = path + old.removeprefix(source)
                self._rule.note_change(new, "d" if is_folder(old) else "wb")
                self.drafts.unveil(new)

    def _rename(self, own: _Call, old: Any, new: Any, /,
                **options: Any) -> None:
        source, is_own, path, is_draft = self._decide_pair(old, new)
        if is_draft:
            self.drafts.move(source, path, is_own)
        else:
            self._note_reuse(source, path)
            self._note_contents(source, path)
            own(self._spell(old, source, False), self._spell(new, path, False))
            self.drafts.drop(source)
        self._forget(source)

    def _link(self, own: _Call, old: Any, new: Any, /, *args: Any,
              **options: Any) -> None:
        path, is_draft = self._decide(new, "xb", follows=False)
        if own.__name__ == "link":
            source = self.drafts.resolve(os.fsdecode(old))
            is_draft = is_draft or self.drafts.covers(source)
            self._note_reuse(source, path)
            old = (self.drafts.prepare(source, copies=True) if is_draft
                   else self._spell(old, source))
        own(old, self.drafts.prepare(path) if is_draft
            else self._spell(new, path, False), *args, **options)
