# SPDX-License-Identifier: Apache-2.0
"""help() and the manual pages agree with the package."""
import ast
import importlib
import inspect
import re
import textwrap

import pytest

from test_structure import MODULES, ROOT, has_patches

LIBRARIES = [module for name, module in MODULES.items() if has_patches(name)]

# The functions that replace a name, and the place of that name among their
# arguments.
PATCHERS = {"wrap": 1, "wrapped": 1, "precede": 1, "watch": 1, "setattr": 1,
            "_replace_call": 2, "_replace_rank": 2, "_replace_workers": 2}
# An attribute that gets the result of one of these is code, and not data.
MAKERS = {"property", "MethodType", "functools.partial", "_in_lead"}


def read_section(page, heading):
    text = (ROOT / "man" / f"{page}.pod").read_text()
    return text.split(f"\n=head1 {heading}\n")[1].split("\n=head1 ")[0]


# ---- help() ----

@pytest.fixture(params=["", ".torch", ".transformers", ".lightning"])
def public(request):
    """The functions and classes of a public module, by name."""
    if request.param:
        pytest.importorskip("torch", reason="needs: torch")
    module = importlib.import_module(f"ebsp{request.param}")
    return {name: x for name, x in vars(module).items()
            if name in getattr(module, "__all__", [name])
            and (inspect.isfunction(x) or inspect.isclass(x))}


def test_help_says_who_calls_it_and_under_which_policies(public):
    assert "sum" in public
    for name, x in public.items():
        if name not in ("Batches", "Error", "Lost"):  # which no script calls
            for field in "Caller", "Policies", "Without `ebsp run`":
                assert f"\n{field}: " in inspect.getdoc(x), (name, field)


def test_help_has_an_example_whose_calls_fit_the_functions(public):
    for name, x in public.items():
        example = inspect.getdoc(x).partition("\nExample:\n")[2]
        assert re.search(rf"\bebsp\.(\w+\.)?{name}\b", example), name
        for node in ast.walk(ast.parse(textwrap.dedent(example))):
            if isinstance(node, ast.Call) and (
                    ast.unparse(node.func) == f"ebsp.{name}"):
                inspect.signature(x).bind(
                    *node.args, **{word.arg: None for word in node.keywords})


def test_the_page_has_every_function(public):
    page = read_section("ebsp-python.7", "FUNCTIONS")
    assert [name for name, x in public.items() if inspect.isfunction(x)
            and f"B<{name}>(" not in page] == []


# ---- what ebsp replaces ----

def list_texts(node, scope=None, outer=None):
    """The strings that an expression stands for, where the source shows them:
    literals, constants of the module, and the variable of a loop over these.
    """
    if isinstance(node, ast.Constant):
        yield node.value
    elif isinstance(node, ast.Tuple):
        yield from (x.value for x in node.elts if isinstance(x, ast.Constant))
    elif isinstance(node, ast.Name) and scope:
        for x in ast.walk(scope):
            if isinstance(x, ast.For) and ast.unparse(x.target) == node.id:
                yield from list_texts(x.iter, outer)
            elif isinstance(x, ast.Assign) and (
                    ast.unparse(x.targets[0]) == node.id):
                yield from list_texts(x.value)


def list_replaced(module):
    """The names to which the functions of a module give new code. It misses a
    name that is computed when the program runs."""
    functions = [x for x in ast.walk(module) if isinstance(x, ast.FunctionDef)]

    def is_code(value):
        return (isinstance(value, ast.Lambda)
                or ast.unparse(value) in (x.name for x in functions)
                or isinstance(value, ast.Call)
                and ast.unparse(value.func) in MAKERS)

    for function in functions:
        for node in ast.walk(function):
            if isinstance(node, ast.Assign) and is_code(node.value):
                yield from (x.attr for x in node.targets
                            if isinstance(x, ast.Attribute)
                            and ast.unparse(x.value) != "self")
            elif isinstance(node, ast.Call) and (at := PATCHERS.get(
                    ast.unparse(node.func).removeprefix("names."))):
                sets_data = any(isinstance(x, ast.Constant)
                                for x in node.args[at + 1:])
                if node.args[at:] and not sets_data:
                    yield from list_texts(node.args[at], function, module)


def list_last_names(text):
    return {x.rpartition(".")[2] for x in re.findall(r"C<([\w.]+)>", text)}


def test_the_page_names_all_that_the_package_replaces():
    replaced = {name for x in LIBRARIES for name in list_replaced(x)}
    assert replaced > {"save", "clip_grad_norm_", "_run_epoch", "no_sync",
                       "global_rank"}
    page = read_section("ebsp-internals.7", "WHAT EBSP REPLACES")
    assert replaced - list_last_names(page) == set()


def test_the_package_has_all_that_the_page_lists():
    page = read_section("ebsp-internals.7", "WHAT EBSP REPLACES")
    items = " ".join(re.findall(r"=item (.*?)\n\n", page, re.DOTALL))
    words = re.findall(r"\w+", " ".join(map(ast.unparse, LIBRARIES)))
    assert "backward" in list_last_names(items)
    assert list_last_names(items) - set(words) == set()
