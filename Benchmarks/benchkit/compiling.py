"""Compiles the programs of the benchmarks. The paths of sources begin at the folder Benchmarks."""

import os
import shlex
import subprocess
import sys
from pathlib import Path

from testkit.brokers import KAFKA_HOME
from testkit.paths import ROOT

BENCHMARKS = ROOT / "Benchmarks"
SYSTEM = ROOT / "Sources/System/CMartletSystem"
CC = ["cc", "-O2", "-D_GNU_SOURCE", f"-I{SYSTEM}/include", f"-I{BENCHMARKS}/benchkit", SYSTEM / "crc32c.c"]
# The system libraries that the Swift client links.
CLIENT_LIBRARIES = ["crypto", "lz4", "re2", "snappy", "sqlite3", "ssl", "stdc++", "z", "zstd"]


def compile_c(source, folder, *flags):
    """Returns the path of the program in `folder`. It can use load.h and Martlet's CRC-32C."""
    program = folder / Path(source).stem
    subprocess.run([*CC, BENCHMARKS / source, *flags, "-o", program], check=True)
    return program


def compile_crc32c(folder):
    """Returns the path of a shared library with Martlet's CRC-32C."""
    library = folder / "crc32c.so"
    subprocess.run([*CC, "-shared", "-fPIC", "-o", library], check=True)
    return library


def compile_java(source, folder, *jvm_options):
    """Returns the command that runs the class with Kafka's libraries."""
    class_path = f"{KAFKA_HOME}/libs/*:{folder}"
    subprocess.run(["javac", "-proc:none", "-cp", class_path, "-d", folder, BENCHMARKS / source], check=True)
    logging = f"-Dlog4j2.configurationFile={KAFKA_HOME}/config/tools-log4j2.yaml"
    return ["java", *jvm_options, logging, "-cp", class_path, Path(source).stem]


class JavaClient:
    """A program that answers each line of its input with one line. It runs until `stack` ends, so it stays warm."""

    def __init__(self, source, folder, stack):
        command = compile_java(source, folder, "-Xms512M", "-Xmx512M")
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        stack.callback(self.process.kill)

    def ask(self, *words):
        print(*words, file=self.process.stdin, flush=True)
        return self.process.stdout.readline() or sys.exit(f"Java's client has failed in {words}")


def compile_swift(package, product, is_tiny):
    """Returns the path of the program. A tiny run takes the libraries of the tests' build, which saves minutes."""
    folder = ROOT / f".build/{package}-{product}"
    if is_tiny:
        folder.mkdir(exist_ok=True)
        link_with_tested_libraries(sorted((BENCHMARKS / package).glob("Sources/*.swift")), folder / product)
        return folder / product
    build = ["swift", "build", "-q", "-c", "release", "--package-path", BENCHMARKS / package, "--scratch-path", folder]
    subprocess.run(build, check=True)
    return folder / "release" / product


def link_with_tested_libraries(sources, program):
    """`make build-tests` builds ClientExerciser, which has all libraries of the client."""
    build = Path(os.environ.get("CLIENT_BUILD", ROOT / ".build/bin")).resolve()
    objects = shlex.split((build / "ClientExerciser.product/Objects.LinkFileList").read_text())
    command = ["swiftc", "-swift-version", "6", "-I", build / "Modules", "-o", program, *sources]
    command += [path for path in objects if "ClientExerciser" not in path]
    command += [f"-l{name}" for name in CLIENT_LIBRARIES]
    for module_map in [
        *ROOT.glob("Sources/System/*/module.modulemap"),
        *build.glob("CMartlet*.build/module.modulemap"),
    ]:
        command += ["-Xcc", f"-fmodule-map-file={module_map}"]
    if all(source.name != "main.swift" for source in sources):
        command.append("-parse-as-library")
    subprocess.run(command, check=True)
