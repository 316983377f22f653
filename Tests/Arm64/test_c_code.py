"""The C and C++ code of Sources/System, compiled for arm64 and run by qemu."""

import io
import re
import socket
import struct
import subprocess
from pathlib import Path

import pytest

from cross import SYSROOT, TARGET, need_sysroot, run, toolchain
from testkit.paths import ROOT
from testkit.programs import need_program

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(1200)]
SYSTEM = ROOT / "Sources/System"
FLAGS = [
    f"--sysroot={SYSROOT}",
    "-D_GNU_SOURCE",
    # This finds a comparison that only a signed char can satisfy.
    "-Werror=type-limits",
    *(f"-I{folder}" for folder in SYSTEM.glob("*/include")),
]


def compile_each(compiler, sources, folder):
    objects = [folder / f"{source.parent.name}-{source.stem}.o" for source in sources]
    for source, result in zip(sources, objects):
        run(*compiler, *FLAGS, "-c", source, "-o", result)
    return objects


@pytest.fixture(scope="module")
def cpp_objects(tmp_path_factory):
    need_sysroot()
    compiler = [need_program("aarch64-linux-gnu-g++")]
    return compile_each(compiler, list(SYSTEM.glob("*/*.cc")), tmp_path_factory.mktemp("cpp"))


@pytest.fixture(scope="module", params=["gcc", "clang"])
def program(request, cpp_objects, tmp_path_factory):
    """checks.c with all that it calls. Swift's clang is the compiler of a release."""
    folder = tmp_path_factory.mktemp(request.param)
    compiler = (
        ["aarch64-linux-gnu-gcc"] if request.param == "gcc" else [toolchain() / "bin/clang", f"--target={TARGET}"]
    )
    sources = [Path(__file__).with_name("checks.c"), *SYSTEM.glob("*/*.c")]
    objects = compile_each([*compiler, "-O2", "-fPIC"], sources, folder)
    names = re.findall(r'":(lib\w+\.a)"', (ROOT / "Package.swift").read_text())
    libraries = [SYSROOT / "usr/lib/aarch64-linux-gnu" / name for name in names]
    run("aarch64-linux-gnu-g++", *objects, *cpp_objects, *libraries, "-o", folder / "checks")
    return folder / "checks"


@pytest.fixture(params=[4 << 10, 16 << 10, 64 << 10], ids=lambda size: f"{size >> 10}KiB")
def page_size(request):
    return request.param


@pytest.fixture
def qemu(page_size):
    return [need_program("qemu-aarch64"), "-L", SYSROOT, "-p", str(page_size)]


def test_the_emulated_machine_differs_from_x86_64(qemu, program, page_size):
    assert run(*qemu, program, "machine").decode() == f"char 255, epoll_event 16, page {page_size}\n"


@pytest.mark.parametrize("check", ["crc32c", "events", "signals", "files", "memory", "clocks", "regular-expressions"])
def test_check(qemu, program, check, tmp_path):
    run(*qemu, program, check, cwd=tmp_path)


def test_the_http_client_reaches_the_http_server(qemu, program):
    assert run(*qemu, program, "http") == b"/a%2Fb"


def test_a_protobuf_schema_is_parsed_and_used(qemu, program):
    """This test is the parser's parent, since a program under qemu cannot start another one for arm64."""
    schema = 'syntax = "proto2";\n\nmessage Bird {\n  optional string name = 1 [default = "é"];\n}\n'.encode()
    limits = struct.pack("<4I", 60_000, 60_000, 1 << 30, 1 << 20)
    parent, child = socket.socketpair()
    with parent, subprocess.Popen([*qemu, "-0", "martlet-protobuf-parser", program], stdin=child):
        child.close()
        parent.sendall(limits + bytes([len(schema)]) + schema)
        parent.shutdown(socket.SHUT_WR)
        response = io.BytesIO(parent.makefile("rb").read())
    started, is_compiled, _ = struct.unpack("<cII", response.read(9))
    assert (started, is_compiled) == (b"+", 1), response.read()
    # Each part is shorter than 128 bytes, so its length takes one byte.
    canonical, _, descriptors = [response.read(ord(response.read(1))) for _ in range(3)]
    assert canonical == schema
    assert bytes.fromhex(run(*qemu, program, "protobuf", input=descriptors).decode()) == "\n\x06제비".encode()
