# SPDX-License-Identifier: Apache-2.0
"""A message of the package has a remedy, or ebsp-troubleshooting(7) has one.

A message is a warning, or a reason in the line "result:" of a run. An item of
the page quotes some consecutive words of one in B<...>, with I<NAME> for a
value. It may begin with "... ". No warning, from Python or from C, may be
longer than three lines.
"""
import ast
import functools
import itertools
import re
from pathlib import Path

import pytest

from ebsp import _advice
from ebsp._checks.comparison import CERTAIN, REMEDIES

ROOT = Path(__file__).parents[2]
PACKAGE = ROOT / "python" / "ebsp"
PAGE = ROOT / "man" / "ebsp-troubleshooting.7.pod"
VALUE = "\N{HORIZONTAL ELLIPSIS}"
LEAST_WORDS = 4  # of an item, so that it cannot fit a message by chance

# The functions that take a message, and its place among their arguments.
SPEAKERS = {"warn": 0, "_warn": 0, "differ": 0, "doubt": 0, "give_up": 0,
            "warn_of_obstacle": 0, "count_affected": 0, "judge": 1, "avoid": 0}

# What the functions that warn make of their first arguments.
FORMS = {"warn": "{}", "_warn": "{}", "warn_of_obstacle": "{}",
         "doubt": "{}: {}",
         "differ": "the result differs from the script alone, because {}: {}"}
WORKER = "worker 0 (local): "  # the run puts it before a script's warning
USUAL_VALUE = "train.py:120"
THREE_LINES = 3 * 80
# A remedy is a clause that begins with an order or an option, or it says that
# none is needed.
REMEDY = re.compile(
    r"[:;,] (or |and |so )?(`?--?[a-z]|(add|begin|call|change|compare|compute|"
    r"count|create|give|ignore|join|keep|leave|let|load|log|look|loop|make|"
    r"monitor|move|name|pad|pass|put|raise|read|register|run|save|seed|set|"
    r"spread|start|step|take|use|write) )|harmless|not affected|only time")

parse = functools.cache(ast.parse)


@functools.cache
def find(tree, *kinds):
    return [node for node in ast.walk(tree) if isinstance(node, kinds)]


def get_callee(call):
    """With an advice, `avoid` says what `doubt` says."""
    name = getattr(call.func, "attr", None) or getattr(call.func, "id", None)
    return "doubt" if name == "avoid" and call.args[1:] else name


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

    def list_warnings(self):
        """Yields each warning together with its advice. Those with a Cause are
        left out, because only the table REMEDIES pairs it with its advice."""
        for module in self._parse("|".join(SPEAKERS)).values():
            for call, first in self._list_calls(module):
                form = FORMS.get(get_callee(call))
                if form and ast.unparse(first) != "cause.value":
                    parts = [self._trace(x, module) or [VALUE]
                             for x in call.args[:2]]
                    yield from itertools.starmap(
                        form.format, itertools.product(*parts, [""]))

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
        assert len(way) < 20, f"{ast.unparse(way[0])} seems to be no text"
        if isinstance(node, ast.Constant):
            return [node.value] if isinstance(node.value, str) else []
        if isinstance(node, (ast.JoinedStr, ast.BinOp)):
            values = getattr(node, "values", None) or (node.left, node.right)
            parts = [self._trace(x, module, way) or [VALUE] for x in values]
            return list(map("".join, itertools.product(*parts)))
        return [text for source, home in self._list_sources(node, module)
                for text in self._trace(source, home, way)]

    def _list_sources(self, node, module):
        """The expressions that give `node` its value, with their modules."""
        if isinstance(node, ast.IfExp):
            return [(node.body, module), (node.orelse, module)]
        if isinstance(node, ast.FormattedValue):
            is_text = re.fullmatch(r"\w+|_advice\..*", ast.unparse(node.value))
            return [(node.value, module)] if is_text else []
        if isinstance(node, ast.Call):
            return [(x.value, home)
                    for home in self._parse(f"def {get_callee(node)}").values()
                    for function in find(home, ast.FunctionDef)
                    if function.name == get_callee(node)
                    for x in find(function, ast.Return) if x.value]
        if isinstance(node, ast.Attribute) and node.attr == "value":
            return [(x.value, home) for home in self._parse("Enum").values()
                    for enum in find(home, ast.ClassDef)
                    if enum.name.lower() == ast.unparse(node.value)
                    for x in find(enum, ast.Assign)]
        name = ast.unparse(node).removeprefix("_advice.")
        if name.isupper() and hasattr(_advice, name):
            return [(ast.Constant(getattr(_advice, name)), module)]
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


def list_warnings_of_c(source):
    """The formats of its warnings, with VALUE for each conversion."""
    for literals in re.findall(r'(?:log_warn\(|LOG_WARN)[^";]*"\w+",'
                               r'((?:\s*"(?:\\.|[^"\\])*")+)', source):
        yield re.sub(r"%[\d.*]*[hlz]*[a-z]", VALUE,
                     ast.literal_eval(f"({literals})"))


def find_long(warnings):
    return [text for text in warnings if THREE_LINES < len(
        f"ebsp: warning: {text}".replace(VALUE, USUAL_VALUE))]


@pytest.fixture(scope="module")
def package():
    return Package({
        str(path.relative_to(PACKAGE)): path.read_text()
        for path in sorted(PACKAGE.rglob("*.py"))
        if path.parent.name != "_proof"})  # of `ebsp check`


@pytest.fixture(scope="module")
def messages(package):
    return list(package.list_messages())


@pytest.fixture(scope="module")
def items():
    return list_items(PAGE.read_text())


def test_a_warning_has_a_remedy_or_an_item(package, items):
    assert [text for text in package.list_warnings()
            if (PAGE.name.split(".")[0] in text or not REMEDY.search(text))
            and not any(item in text for item in items)] == []


def test_a_reason_without_a_warning_has_an_item(messages, items):
    """The line "result:" has no room for a remedy."""
    assert [(place, text) for place, text in messages
            if place.split()[1] not in FORMS
            and text not in [cause.value for cause in CERTAIN]
            and not any(item in text for item in items)] == []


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
                    for item in items)] == ["_group/group.py"] * 2


def test_a_warning_of_the_package_has_at_most_three_lines(package):
    assert find_long(WORKER + text for text in package.list_warnings()) == []


def test_a_cause_with_its_remedy_has_at_most_three_lines():
    pairs = [(cause, advice) for cause, remedy in REMEDIES.items()
             for advice in (*remedy, _advice.UNCOUPLE, _advice.EQUAL_SHARES,
                            _advice.SPLIT)]
    assert find_long(WORKER + FORMS["differ"].format(cause.value, advice)
                     for cause, advice in pairs) == []


def test_a_warning_of_the_command_has_at_most_three_lines():
    warnings = [text for path in (ROOT / "src").rglob("*.c")
                for text in list_warnings_of_c(path.read_text())]
    assert f"worker {VALUE} did not say goodbye" in warnings
    assert find_long(warnings) == []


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
