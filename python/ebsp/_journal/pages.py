# SPDX-License-Identifier: Apache-2.0
"""The journal as the run stores it: a page for each turn that has reads.

A page has its number, the size and the CRC-32 of its content, and then that
content, which is a file of ebsp._tree. The numbers ascend. Whatever follows
the last whole page is ignored.
"""
from __future__ import annotations

import contextlib
import struct
import zlib
from collections import deque
from typing import Any, NamedTuple

from .. import _abi, _tree
from .._client.client import Client
from .._error import Error

_HEAD = struct.Struct("<QII")
_EMPTY_BYTES = 100  # about those of a page without its values
_MOST_UNSENT = 1024  # pages, which is more than a member can be ahead


class Page(NamedTuple):
    number: int
    content: bytes

    @staticmethod
    def of(number: int, tree: Any) -> Page:
        return Page(number, _tree.to_bytes(tree))

    @property
    def size(self) -> int:
        return _HEAD.size + len(self.content)


class Reader:
    """Goes through the pages once, and holds only a piece of them."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self.offset = 0  # of the next page
        self.last = -1  # the number of the one before
        self.refresh()

    def refresh(self) -> None:
        """The pages that lie ahead may have been written since, or anew."""
        self._ahead, self._is_at_end = bytearray(), False

    def find(self, number: int) -> Any:
        """The tree of that page, or None."""
        page = self.skip_to(number)
        if page and page.number == number:
            with contextlib.suppress(Error):
                return _tree.unpack(memoryview(page.content))
        return None

    def skip_to(self, number: int) -> Page | None:
        """Returns the first page from this number on."""
        while (page := self._peek()) and page.number < number:
            self.offset, self.last = self.offset + page.size, page.number
            del self._ahead[:page.size]
        return page

    def _peek(self) -> Page | None:
        if not self._fetch(_HEAD.size):
            return None
        number, size, check = _HEAD.unpack_from(self._ahead)
        if number <= self.last or not self._fetch(_HEAD.size + size):
            return None
        content = bytes(self._ahead[_HEAD.size:_HEAD.size + size])
        return (Page(number, content)
                if size and zlib.crc32(content) == check else None)

    def _fetch(self, size: int) -> bool:
        while len(self._ahead) < size and not self._is_at_end:
            piece = self._client.read_journal(self.offset + len(self._ahead))
            self._ahead += piece
            self._is_at_end = not piece
        return len(self._ahead) >= size


class Writer:
    """Only the lead's pages are stored. Any other member keeps its last ones,
    because a lost lead may not have sent its own."""

    def __init__(self, client: Client) -> None:
        self._client = client
        # Numbers and trees, which take less time to pack many in a row.
        self._unsent: deque[tuple[int, Any]] = deque(maxlen=_MOST_UNSENT)
        self._end: int | None = None  # of the journal, while this one leads
        self.size = 0  # with the pages that are kept

    def keep(self, number: int, tree: Any, n_bytes: int = 0) -> None:
        """The tree has values of about this size, and must stay as it is."""
        if tree:
            self._unsent.append((number, tree))
            self.size += _EMPTY_BYTES + n_bytes

    @property
    def is_full(self) -> bool:
        return len(self._unsent) == _MOST_UNSENT

    def follow(self) -> None:
        """Another worker leads."""
        self._end = None

    def send(self, coming: int) -> None:
        """After a checkpoint the journal may have pages from the `coming`
        number on, whose turns are now made anew."""
        if self._end is None:
            reader = Reader(self._client)
            reader.skip_to(coming)
            self._end = reader.offset
            self._client.write_journal(self._end, b"")
            while self._unsent and self._unsent[0][0] <= reader.last:
                self._unsent.popleft()
        data = bytearray()
        while self._unsent:
            number, content = page = Page.of(*self._unsent.popleft())
            if self._end + len(data) + page.size <= _abi.JOURNAL_LIMIT:
                data += _HEAD.pack(number, len(content), zlib.crc32(content))
                data += content
        if data:
            self._client.write_journal(self._end, bytes(data))
        self.size = self._end = self._end + len(data)
