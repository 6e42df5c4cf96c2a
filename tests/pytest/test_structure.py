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

ENGINE = {"_accumulation", "_client", "_collectives", "_data", "_device",
          "_integrations", "_patch", "_state", "_sync"}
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
    "settrace setprofile f_trace monitoring": ["_output/tracing.py"]}


def find(kinds, modules=MODULES):
    return [(name, node) for name, module in modules.items()
            for node in ast.walk(module) if isinstance(node, kinds)]


def get_folder(name):
    return name.partition("/")[0]


def has_patches(name):
    """A trainer's folder has a module for each library that it patches."""
    return re.fullmatch(
        r"_patch/.*|_output/(audit|tracing).py|_integrations/\w+/(accelerate"
        r"|fabric|lightning|trl|\w*transformers4?).py", name)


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
    own = {"_ebsp_of_run", *GUARDS} | {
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


def test_only_the_scan_of_commands_searches_source_by_regular_expressions():
    """`_environment` reads the files of installers, and no script."""
    readers = "linecache list_files list_nodes read_bytes read_text"
    assert {x for x in list_users(readers) if x in list_users("re")
            and get_folder(x) != "_environment"} == {
        "_auto/command.py", "selftest/runs.py"}  # which reads the log of a run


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
