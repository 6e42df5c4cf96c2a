# SPDX-License-Identifier: Apache-2.0
"""Rules for the shape of the package, read from its source."""
import ast
import functools
import graphlib
import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
PACKAGE = ROOT / "python" / "ebsp"
MODULES = {str(path.relative_to(PACKAGE)): ast.parse(path.read_text())
           for path in sorted(PACKAGE.rglob("*.py"))}

# A folder or a module at the top, and all that it may import besides itself.
# These stand above it in the table, so nothing imports in a circle. "helpers"
# is short for any of HELPERS.
HELPERS = """
_error:
_nested:
_digest:
_versions:
_abi:          _error
_locations:    _nested
_script:       _digest _error _locations
_sketches:     _abi _digest _locations _nested
_substitute:
_interface:
_guards:
_garbage:
_command:      _script
_turns:        _script
"""
LAYERS = """
_patch:        helpers
_host:         helpers _patch
_client:       helpers _patch
_objects:      helpers _patch
_progress:     helpers _client
_tree:         helpers _progress
_generators:   helpers _tree
_advice:       helpers _host _client
_process:      helpers _host _client _advice
_claim:        helpers _client _process

_device:       helpers _patch _client _process
_group:        helpers _client _tree _advice _process
_state:        helpers _patch _client _objects _progress _tree _generators
               _device _group
_data:         helpers _patch _objects _progress _tree _generators _process
               _device _group _state
_membership:   helpers _patch _client _objects _progress _tree _generators
               _advice _process _group _state _data
_sync:         helpers _patch _client _tree _generators _advice _process
               _device _group _state _data _membership
_collectives:  helpers _patch _tree _advice _process _group _state _membership
               _sync
_loop:         helpers _patch _objects _advice _group _state _data _membership
               _sync _collectives
_accumulation: helpers _objects _group _data _sync _collectives _loop
_lockstep:     helpers _patch _client _objects _tree _generators _advice
               _process _claim _device _group _state _data _membership _sync
               _collectives _loop _accumulation

_journal:      helpers _patch _client _objects _tree _generators _state
_follow:       helpers _patch _objects _tree _generators _process _device
               _state _data _sync
_split:        helpers _patch _objects _tree _generators _process _device
               _group _state _sync _collectives _lockstep
_skip:         helpers _patch _client _progress _tree _generators _advice
               _process _device _group _state _data _membership _sync _lockstep
               _journal _follow _split
_checks:       helpers _patch _objects _generators _advice _process _group
               _state _data _sync _accumulation _lockstep _follow _skip
_proof:        helpers _patch _generators _advice _process _group _state _data
               _sync _loop _lockstep _checks
_output:       helpers _patch _client _advice _process _claim _group _data
               _membership _sync _lockstep _proof
_integrations: helpers _patch _objects _tree _process _claim _group _state
               _data _membership _collectives _loop _accumulation _lockstep
               _follow _split _proof
_dealt:        helpers _patch _client _advice _process _device _state _data
               _journal _follow _output
_ddp:          helpers _patch _host _client _tree _advice _process _device
               _group _state _sync _collectives _checks _integrations

_arrays:       helpers _patch _process _group _state _lockstep _proof _dealt
_auto:         helpers _patch _process _claim _state _data _lockstep
               _journal _follow _skip _proof _integrations _dealt
torch:         helpers _patch _process _device _group _state _data _lockstep
               _proof _dealt
lightning:     _integrations torch
transformers:  _process _integrations torch
__init__:      helpers _process _arrays
_site:

_engine:       helpers _device
_environment:  helpers _host
selftest:
"""
ENGINE = {"_accumulation", "_client", "_collectives", "_data", "_device",
          "_group", "_integrations", "_lockstep", "_loop", "_membership",
          "_patch", "_state", "_sync"}
GUARDS = {"_checks", "_output"}

LIBRARIES = {"accelerate", "lightning", "torch", "transformers"}
# These have an underscore, but Python documents them.
PUBLIC = {"_asdict", "_current_frames", "_exit", "_fields", "_getframe",
          "_replace"}
OF_THE_INTERPRETER = {"addaudithook", "get_objects", "get_referrers"}
# Ways into the interpreter, with the only modules that may name them.
INSIDES = {
    "pythonapi py_object PyDLL PYFUNCTYPE __basicsize__ get_referents": [],
    "getrefcount": [],
    "dis opcode co_code f_lasti": [],
    "getline getsource getsourcelines": [],
    "getlines": ["_output/extent.py", "_script.py"],
    "f_locals": ["_output/tracing.py", "_patch/python.py"],
    "settrace setprofile f_trace": ["_output/tracing.py"],
    "monitoring": ["_client/exits.py", "_output/tracing.py"]}


def find(kinds, modules=MODULES):
    return [(name, node) for name, module in modules.items()
            for node in ast.walk(module) if isinstance(node, kinds)]


def get_folder(name):
    """A module at the top counts as a folder of its own."""
    return name.partition("/")[0].removesuffix(".py")


def has_patches(name):
    """A trainer's folder has a module for each library that it patches."""
    return re.fullmatch(
        r"_patch/.*|_output/(audit|tracing).py|_lockstep/torch/collectives.py"
        r"|_integrations/\w+/(lightning|trl|\w*transformers4?).py", name)


def list_imports(name, nodes):
    """The modules of the package that these statements of one import."""
    for node in nodes:
        if isinstance(node, ast.ImportFrom) and node.level:
            source = Path(name).parents[node.level - 1].joinpath(
                *(node.module or "").split("."))
            for alias in node.names:
                yield next(x for x in (
                    f"{source / alias.name}.py", f"{source}.py",
                    str(source / alias.name / "__init__.py"),
                    str(source / "__init__.py")) if x in MODULES)


def is_self(node):
    return ast.unparse(node) in ("self", "super()")


def list_private_names(module):
    """Those of other objects: in attributes, imports, keywords and strings."""
    own = {"_ebsp_of_run", "_versions", *GUARDS} | {
        ast.unparse(node).removeprefix("self.") for node in ast.walk(module)
        if isinstance(getattr(node, "ctx", None), ast.Store)}
    for node in ast.walk(module):
        names = []
        if isinstance(node, ast.Attribute) and not is_self(node.value):
            names = [node.attr]
        elif isinstance(node, ast.Import) or (
                isinstance(node, ast.ImportFrom) and not node.level):
            names = re.findall(r"\w+", ast.unparse(node))
        elif isinstance(node, ast.keyword):
            names = [node.arg or ""]
        elif isinstance(node, ast.Constant) and node.value not in own:
            names = [str(node.value)]
        yield from (name for name in names
                    if re.fullmatch(r"_[A-Za-z]\w*", name)
                    and name not in PUBLIC)


def list_patches(module):
    """Assignments to what the module has imported from a library, calls of
    setattr, and hooks into the interpreter."""
    imported = set()
    for node in ast.walk(module):
        if isinstance(node, (ast.Import, ast.ImportFrom)):
            if re.findall(r"[.\w]+", ast.unparse(node))[1].split(".")[0] in (
                    LIBRARIES):
                imported |= {(x.asname or x.name).split(".")[0]
                             for x in node.names}
    for node in ast.walk(module):
        if isinstance(node, ast.Attribute) and (
                node.attr in OF_THE_INTERPRETER
                or isinstance(node.ctx, ast.Store) and (
                    ast.unparse(node).split(".")[0] in imported
                    or node.attr in ("step", "__class__"))):
            yield ast.unparse(node)
        elif isinstance(node, ast.Call) and re.match(
                r"setattr\((?!(data)?loader, name)|wrap\(\w+, ",
                ast.unparse(node)):
            yield ast.unparse(node)


def test_no_class_has_more_than_a_parent_and_a_grandparent():
    parents = {}
    for _, node in find(ast.ClassDef):
        parents.setdefault(node.name, set()).update(
            ast.unparse(base).rpartition(".")[2] for base in node.bases)

    def count_levels(name):
        return 1 + max(map(count_levels, parents.get(name, set()) - {name}),
                       default=0)

    assert count_levels("TorchRun") > 1
    assert [name for name in parents if count_levels(name) > 3] == []


def test_only_a_part_of_the_run_writes_its_attributes():
    modules = {name: x for name, x in MODULES.items()
               if get_folder(name) in ENGINE | GUARDS
               and not has_patches(name)}
    parts = {"run", "stepping", "cutter", *(Path(x).stem for x in modules)}
    parts -= {"client", "layout"}  # which also name plain records
    written = [(name, node.value)
               for name, node in find(ast.Attribute, modules)
               if isinstance(node.ctx, ast.Store)]
    written += [(name, node.value.value)
                for name, node in find(ast.Subscript, modules)
                if isinstance(node.ctx, ast.Store)
                and isinstance(node.value, ast.Attribute)]
    owners = {(name, ast.unparse(owner)) for name, owner in written}
    assert {(name, owner) for name, owner in owners
            if owner.rpartition(".")[2].lstrip("_") in parts} == {
        ("_data/epochs.py", "self.run")}  # which is its own record


def test_no_modules_import_each_other():
    graphlib.TopologicalSorter({
        name: list_imports(name, module.body)
        for name, module in MODULES.items()}).prepare()


def read_table(text):
    return {name: set(allowed.split()) for name, allowed in re.findall(
        r"^(\w+):(.*(?:\n .*)*)", text, re.MULTILINE)}


def test_the_table_of_layers_has_each_folder_after_those_that_it_imports():
    table, lower = read_table(HELPERS + LAYERS), {"helpers"}
    assert set(table) == set(map(get_folder, MODULES))
    for folder, allowed in table.items():
        assert allowed <= lower, folder
        lower.add(folder)


def test_each_folder_imports_just_what_the_table_of_layers_allows():
    """Imports in functions and under TYPE_CHECKING count, too."""
    helpers, table = read_table(HELPERS), read_table(HELPERS + LAYERS)
    unused = {(folder, x) for folder in table for x in table[folder]}
    forbidden = set()
    for name, module in MODULES.items():
        folder = get_folder(name)
        for imported in list_imports(name, ast.walk(module)):
            other = get_folder(imported)
            if other in helpers and folder not in helpers:
                other = "helpers"
            if other != folder and other not in table[folder]:
                forbidden.add((name, imported))
            unused.discard((folder, other))
    assert forbidden == set()
    assert unused == set()


def test_no_import_passes_the_table_of_layers_by():
    """Only the start-up hook and the optional guards are loaded by name."""
    assert [name for name, node in find((ast.Import, ast.ImportFrom))
            if re.match(r"(from|import) ebsp\b", ast.unparse(node))
            and get_folder(name) != "selftest"] == []
    assert {name for name, node in find(ast.Call)
            if re.search(r"import_module\(.*(\bPACKAGE\b|__package__|ebsp)",
                         ast.unparse(node))
            and get_folder(name) != "_site"} == {"_guards.py"}


def test_a_module_that_a_string_names_exists():
    paths = {x.removesuffix(".py").replace("/", ".") for x in MODULES}
    named = {x for name, node in find(ast.Constant)
             if get_folder(name) in ("_advice", "_site")
             for x in re.findall(r"^(?:ebsp|_ebsp_of_run)?\.?(_\w+[.\w]*\w)$",
                                 str(node.value))}
    assert "_auto.plain" in named
    assert named - paths <= {"__main__", "__version__", "_ebsp_of_run"}


def test_the_engine_imports_no_guard():
    """Nor do the modules at the top, which the engine imports."""
    imports = {(name, x) for name, module in MODULES.items()
               for x in list_imports(name, ast.walk(module))
               if get_folder(x) in GUARDS}
    assert {get_folder(name) for name, _ in imports} == {
        *GUARDS, "_dealt", "_ddp", "_proof"}


def test_each_folder_lists_its_files():
    for name, module in MODULES.items():
        if name.startswith("_") and name.endswith("/__init__.py"):
            listed = re.findall(r"^ +(\w+\.py) ",
                                ast.get_docstring(module, False), re.MULTILINE)
            assert sorted(listed) == sorted(
                x.name for x in (PACKAGE / name).parent.glob("[a-z]*.py"))


def test_only_the_module_of_a_library_touches_its_insides():
    assert [(name, found) for name, module in MODULES.items()
            if not has_patches(name)
            for found in (*list_private_names(module), *list_patches(module))
            ] == []


@functools.cache
def list_words(name):
    """The names, attributes and imports of a module."""
    return {getattr(node, field, None) for node in ast.walk(MODULES[name])
            for field in ("id", "attr", "name", "module")}


def list_users(words):
    return [x for x in MODULES if list_words(x).intersection(words.split())]


def test_the_interpreter_is_left_alone():
    """Only ctypes or get_referents could edit a frame or a built-in type."""
    assert {words: list_users(words) for words in INSIDES} == INSIDES


def list_calls(words):
    return [(name, node) for name, node in find(ast.Call)
            if ast.unparse(node.func).rpartition(".")[2] in words.split()]


# Each of the following guesses what a script means, and a new kind of script
# can mislead it. Prefer a direct test, and lower a limit when you delete one.
def test_no_more_places_inspect_the_stack():
    assert len(list_calls("_getframe _current_frames currentframe walk_stack "
                          "extract_stack getouterframes")) <= 54


def test_no_more_places_search_the_heap():
    assert list_users("get_objects get_referrers") == ["_patch/python.py"]
    searches = list_calls("find_objects find_instances")
    assert len([name for name, node in searches
                if node.args and name != "_patch/python.py"]) <= 9


def test_no_more_modules_parse_source():
    assert len(list_users("ast tokenize list_nodes find_division")) <= 6


def test_the_scan_of_commands_does_not_grow():
    assert len((PACKAGE / "_command.py").read_text().splitlines()) <= 221


def test_only_the_scan_of_commands_searches_source_by_regular_expressions():
    """`_environment` reads the files of installers, and no script."""
    readers = "linecache list_files list_nodes read_bytes read_text"
    assert {x for x in list_users(readers) if x in list_users("re")
            and get_folder(x) != "_environment"} == {
        "_command.py", "selftest/runs.py"}  # which reads the log of a run


def test_each_private_name_is_in_the_table_of_its_library():
    for name, module in MODULES.items():
        if has_patches(name):
            table = " ".join(
                ast.unparse(node) for node in module.body
                if getattr(node, "name", "") == "list_names"
                or isinstance(node, ast.Assign))
            assert set(list_private_names(module)) <= set(
                re.findall(r"\w+", table)), name


def test_make_install_gets_every_module():
    listed = re.findall(r"python/ebsp/(\S+\.py)\b",
                        (ROOT / "python" / "local.mk").read_text())
    assert sorted(listed) == sorted(MODULES)
