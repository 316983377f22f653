"""CCurl and CKerberos declare what they use of their libraries, so that a client builds without those headers."""

import subprocess

import pytest

from testkit.paths import ROOT

SYSTEM = ROOT / "Sources/System"
SOURCES = sorted([*SYSTEM.glob("CCurl/*.c"), *SYSTEM.glob("CKerberos/*.c")])


@pytest.mark.martlet
@pytest.mark.parametrize("source", SOURCES, ids=lambda path: path.name)
def test_they_give_the_same_machine_code_as_the_headers(source, tmp_path):
    """A wrong constant, layout or type of an argument would change the code."""

    def compile_with(*options):
        folders = [f"-I{source.parent}/include", f"-I{SYSTEM}/CMartletSystem/include"]
        subprocess.run(["gcc", "-c", "-O1", "-D_GNU_SOURCE", *folders, *options, source], cwd=tmp_path, check=True)
        subprocess.run(["strip", "--discard-all", f"{source.stem}.o"], cwd=tmp_path, check=True)
        return (tmp_path / f"{source.stem}.o").read_bytes()

    assert compile_with() == compile_with("-DMARTLET_LIBRARY_HEADERS")
