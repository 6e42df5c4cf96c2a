# SPDX-License-Identifier: Apache-2.0
"""ebsp-troubleshooting(7) explains every message of the package, and no other.

A message is a warning, or a reason in the line "result:" of a run. An item of
the page quotes some consecutive words of one in B<...>, with I<NAME> for a
value. It may begin with "... ".
"""
import ast
import functools
import itertools
import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PACKAGE = ROOT / "python" / "ebsp"
PAGE = ROOT / "man" / "ebsp-troubleshooting.7.pod"
VALUE = "\N{HORIZONTAL ELLIPSIS}"
LEAST_WORDS = 4  # of an item, so that it cannot fit a message by chance

# The functions that take a message, and its place among their arguments.
SPEAKERS = {"warn": 0, "_warn": 0, "differ": 0, "doubt": 0, "give_up": 0,
            "count_affected": 0, "judge": 1}

parse = functools.cache(ast.parse)


@functools.cache
def find(tree, *kinds):
    return [node for node in ast.walk(tree) if isinstance(node, kinds)]


def get_callee(call):
    return getattr(call.func, "attr", None) or getattr(call.func, "id", None)


class Package:
    def __init__(self, sources):
        self._sources = sources

    def _parse(self, pattern):
        """The modules whose text has this pattern; all would take seconds."""
        return {name: parse(text) for name, text in self._sources.items()
                if re.search(pattern, text)}

    def list_messages(self):
        """Yields pairs of a place and a text. What cannot be traced to a text
        is yielded as a mere value, which no item of the page fits."""
        for name, module in self._parse("|".join(SPEAKERS)).items():
            for call, argument in self._list_calls(module):
                for text in self._trace(argument, module) or [VALUE]:
                    yield f"{name}:{call.lineno} {get_callee(call)}", text

    def _list_calls(self, module):
        """Leaves out the calls that only pass a message on, the verdict "as
        the script alone", and the findings of `ebsp check`."""
        relays = {node
                  for function in find(module, ast.FunctionDef, ast.Lambda)
                  if getattr(function, "name", "warn") in SPEAKERS
                  for node in find(function, ast.Name, ast.JoinedStr)
                  if re.match(r"(?:f'{)?(\w*)", ast.unparse(node))[1] in [
                      x.arg for x in function.args.args]}
        for call in find(module, ast.Call):
            place = SPEAKERS.get(get_callee(call))
            if (place is not None and call.args[place:]
                    and call.args[place] not in relays
                    and not re.match(r"\S+\(\S*REPORT_SAME|finding\.",
                                     ast.unparse(call))):
                yield call, call.args[place]

    def _trace(self, node, module, way=()):
        """The texts that an expression can be. `way` has led to it."""
        if node in way:
            return []
        way = *way, node
        if isinstance(node, ast.Constant):
            return [node.value] if isinstance(node.value, str) else []
        if isinstance(node, ast.JoinedStr):
            parts = [self._trace(x, module, way) or [VALUE]
                     for x in node.values]
            return list(map("".join, itertools.product(*parts)))
        return [text for source, home in self._list_sources(node, module)
                for text in self._trace(source, home, way)]

    def _list_sources(self, node, module):
        """The expressions that give `node` its value, with their modules."""
        if isinstance(node, ast.IfExp):
            return [(node.body, module), (node.orelse, module)]
        if isinstance(node, ast.FormattedValue):
            is_name = isinstance(node.value, ast.Name)
            return [(node.value, module)] if is_name else []
        if isinstance(node, ast.Call):
            return [(x.value, home)
                    for home in self._parse(f"def {get_callee(node)}").values()
                    for function in find(home, ast.FunctionDef)
                    if function.name == get_callee(node)
                    for x in find(function, ast.Return)]
        if isinstance(node, ast.Attribute) and node.attr == "value":
            return [(x.value, home) for home in self._parse("Enum").values()
                    for enum in find(home, ast.ClassDef)
                    if enum.name.lower() == ast.unparse(node.value)
                    for x in find(enum, ast.Assign)]
        if isinstance(node, (ast.Name, ast.Attribute)):
            return [(x.value, module)
                    for x in find(module, ast.Assign, ast.NamedExpr)
                    for target in getattr(x, "targets", None) or [x.target]
                    if ast.unparse(target) == ast.unparse(node)]
        return []


def list_items(page):
    return [re.sub(r"I<\w+>", VALUE, " ".join(item.split()))
            for item in re.findall(r"^=item B<(?:\.\.\. )?(.*?)>\n\n", page,
                                   re.MULTILINE | re.DOTALL)]


@pytest.fixture(scope="module")
def messages():
    return list(Package({
        str(path.relative_to(PACKAGE)): path.read_text()
        for path in sorted(PACKAGE.rglob("*.py"))
        if path.parent.name != "_proof"}).list_messages())  # of `ebsp check`


@pytest.fixture(scope="module")
def items():
    return list_items(PAGE.read_text())


def test_the_page_has_every_message(messages, items):
    assert [(place, text) for place, text in messages
            if not any(item in text for item in items)] == []


def test_every_item_of_the_page_quotes_a_message(messages, items):
    assert [item for item in items
            if len(item.split()) < LEAST_WORDS
            or not any(item in text for _, text in messages)] == []


def test_a_warning_of_a_difference_changes_the_verdict(messages):
    """A plain `warn` does not, and only Group.differ may call it for that."""
    section = PAGE.read_text().split("=head1 THE RESULT DIFFERS")[1]
    items = list_items(section.split("=head1")[0])
    assert [place.split(":")[0] for place, text in messages
            if place.endswith("warn")
            and any(text.lstrip(f"{VALUE} ").startswith(item)
                    for item in items)] == ["_lockstep/group.py"]


def test_a_message_is_traced_through_variables_and_functions():
    package = Package({"a.py": """
def explain(n):
    return f"{n} are left" if n else None

def check(group, unknown):
    lack = "no room"
    group.warn(f"{lack}: wait")
    if text := explain(3):
        group.differ(text, "an advice")
    group.warn(unknown)
"""})
    assert sorted(text for _, text in package.list_messages()) == [
        "no room: wait", VALUE, f"{VALUE} are left"]
