"""The Swift code of the program is type-checked against the C headers of arm64, where some fields have other types.

A toolchain for x86-64 has no standard library for arm64. But it has the library's textual interfaces, from which the
compiler makes modules that are good enough for checking types. No code can be generated with them.
"""

import json
import re
import shutil
from functools import cache

import pytest

from cross import SYSROOT, TARGET, need_sysroot, run, toolchain
from testkit.paths import ROOT

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(3600)]
# Each comes after those that it imports.
STANDARD_MODULES = ["Swift", "_Builtin_float", "Glibc", "_Concurrency", "_StringProcessing", "Synchronization"]
IMPORTS_C = re.compile(r"^.*import (Glibc|CMartlet\w+)$", re.MULTILINE)


def interface_for_arm64(text):
    """Changes the target, and takes out what calls C with a Float80, which only x86-64 has."""
    text = text.replace("-target x86_64-", "-target aarch64-")
    text = re.sub(r"_stdlib_(remainder|squareRoot)l\(.*\)", ".nan", text)
    if "-module-name Glibc" in text:
        text = re.sub(r"^\S.*Float80.*\{\n( .*\n)*\}\n", "", text, flags=re.MULTILINE)
    return text


@pytest.fixture(scope="module")
def frontend(tmp_path_factory):
    """The command that starts the compiler for arm64."""
    need_sysroot()
    own = toolchain() / "lib/swift"
    if not (own / "linux/x86_64").exists():
        pytest.skip("the build of this machine is for arm64")
    resources = tmp_path_factory.mktemp("resources")
    for name in ["shims", "clang", "apinotes"]:
        (resources / name).symlink_to(own / name)
    shutil.copytree(own / "linux/x86_64", resources / "linux/aarch64")
    command = [toolchain() / "bin/swift-frontend", "-frontend", "-target", TARGET, "-sdk", SYSROOT]
    command += ["-resource-dir", resources, "-module-cache-path", resources / "cache"]
    for name in STANDARD_MODULES:
        original = own / f"linux/{name}.swiftmodule/x86_64-unknown-linux-gnu.private.swiftinterface"
        interface = resources / f"{name}.swiftinterface"
        interface.write_text(interface_for_arm64(original.read_text()))
        module = resources / f"linux/{name}.swiftmodule/{TARGET}.swiftmodule"
        module.parent.mkdir()
        options = ["-module-name", name, "-o", module, *(["-parse-stdlib"] if name == "Swift" else [])]
        options += ["-disable-implicit-concurrency-module-import", "-disable-implicit-string-processing-module-import"]
        run(*command, "-compile-module-from-interface", interface, *options)
    # Without -O, each module would import SwiftOnoneSupport.
    return [*command, "-O", "-swift-version", "6"]


def test_the_types_are_those_of_arm64(frontend):
    source = b"""
        import Glibc
        let links: UInt32 = stat().st_nlink
        let blockSize: Int32 = stat().st_blksize"""
    run(*frontend, "-typecheck", "-", input=source)


def test_each_file_of_the_program_that_imports_c(frontend, tmp_path):
    package = json.loads(run("swift", "package", "--scratch-path", tmp_path / "manifest", "dump-package", cwd=ROOT))
    targets = {target["name"]: target for target in package["targets"]}
    modules = tmp_path / "modules"
    modules.mkdir()
    compiler = [*frontend, "-package-name", "martlet", "-I", modules]
    checked = []

    @cache
    def check(name):
        """Checks a target after its dependencies, and provides its module."""
        for dependency in targets[name]["dependencies"]:
            check(dependency["target"][0])
        folder = ROOT / targets[name]["path"]
        sources = sorted(folder.rglob("*.swift"))
        if not sources:
            module_map = folder / "module.modulemap"
            if not module_map.exists():
                module_map = modules / f"{name}.modulemap"
                module_map.write_text(f'module {name} {{ umbrella "{folder / "include"}" export * }}')
            compiler.extend(["-Xcc", f"-fmodule-map-file={module_map}"])
            return
        with_c = [source for source in sources if IMPORTS_C.search(source.read_text())]
        if with_c:
            primaries = [word for source in with_c for word in ["-primary-file", source]]
            others = [source for source in sources if source not in with_c]
            run(*compiler, "-module-name", name, "-typecheck", "-warnings-as-errors", *primaries, *others)
            checked.extend(source.name for source in with_c)
        if targets[name]["type"] != "executable":
            output = ["-emit-module", "-experimental-skip-all-function-bodies", "-o", modules / f"{name}.swiftmodule"]
            run(*compiler, "-module-name", name, "-parse-as-library", *output, *sources)

    check("martlet")
    print(f"{len(checked)} files were checked")
    assert {"EventPoll.swift", "RealFileSystem.swift", "TLSContext.swift"} <= set(checked)
