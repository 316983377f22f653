"""What each tier runs, in which order. CONTRIBUTING.md says which test belongs where.

Parts run one after the other. Within a part, as many processes run at a time as keep the processors busy without a
queue. Only `gate` and `mixed`, which leave most of the processors idle, run beside the parts after them.

Tests with real processes spend much of their time waiting. They come first, and the builds of the later parts use the
processor time that they leave idle.
"""

import os
import random
import re
import subprocess
from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from steps import PROCESSORS, PYTHON, ROOT, Command, Pytest, SwiftTests

BUILD = "build"
# In seconds. A build with idle priority can wait long for a processor.
BUILD_TIMEOUT = 4 * 3600
# In seconds, for the address sanitizer and the simulations. One seed of `topicRestores` was seen to take 1,100 s of a
# processor, and beside the part `mixed` a step can get as little as a quarter of one.
COMPUTATION_TIMEOUT = 2 * 3600
SIMULATORS = ".build/planted/release"
DEVELOPMENT_BUILD = ".build/bin"
ADDRESS_BUILD = ".build/address/release"
THREAD_BUILD = ".build/thread/release"
# The quick tier and the gate run the binary of `make run`. The nightly tier runs the one that is shipped.
WITH_RELEASE = {"MARTLET_BINARY": os.environ.get("MARTLET_BINARY") or str(ROOT / ".build/release/martlet")}
# For tests that wait about a third of their time, and for those that wait more than half of it.
SOME_WAITING, MUCH_WAITING = PROCESSORS * 3 // 2, PROCESSORS * 2
# Patterns of Swift suites: those of the parts `damage` and `scale`; those whose models the part `simulations` runs with
# far more seeds, in an optimized build; and those that are long and have one thread.
DAMAGE = "Damage|TornTailTests"
SCALE = r"^BalancingTests\.RandomClusterTests"
LONG_SIMULATIONS = (
    r"^BrokerTests\.(Backup|Cluster|Combined|Gray|Growth|Queue|Transaction)ModelTests|"
    r"\.(Log|Compaction|Deferral)ModelTests|EtcdLogRunTests"
)
SINGLE_THREADED = (
    r"ModelTests|DamageTests|CrashTests|ProducerLossTests|LogCommandTests|"
    r"^(AvroSchemas|Controller|EtcdStore|Fuzz|GroupCoordinator|JSONSchemas|KafkaMessages|LogStorage|Metadata|Records|Tidy)Tests\."
)
# These targets take long for their number of tests. If they started late, they would run on alone at the end.
SLOW_TARGETS = ["BrokerTests", "EtcdGatewayTests", "MartletClientTests"]
ADDRESS_SANITIZER = {"ASAN_OPTIONS": "detect_leaks=0"}
ACCEPTANCE_FOLDERS = ["Tests/Acceptance", "Tests/Conformance"]
# The nightly acceptance tests by part. The part `acceptance` has those of all other files.
ACCEPTANCE_FILES = {
    "kills": ["test_*kill*.py", "test_cluster_losses.py"],
    "ecosystem": ["test_*ecosystem.py"],
    "migration": ["test_migration*.py", "test_import.py", "test_mirrors_export.py", "test_mirrors_sources.py"],
    "drills": ["test_drills.py"],
    "packaging": ["test_installed.py"],
    "console": ["test_console*.py", "test_*_in_browser.py", "test_http_api_schemathesis.py"],
    "client": ["test_swift_client.py", "test_swift_streams.py"],
    "bounds": ["test_*bounds.py", "test_fuzz.py"],
    "mixed": ["test_mixed.py"],
}


class NotBuilt(Exception):
    """A part cannot list its steps, as the program that knows them is missing."""


@dataclass(frozen=True)
class Part:
    """One row of the closing table.

    `builds` are the targets of the Makefile that its steps need; `width` steps run at a time.
    """

    name: str
    steps: Callable[[], Iterable[Command]]
    builds: tuple[str, ...] = ()
    width: int = 1
    # After a failure of this part the tier ends.
    is_precondition: bool = False
    # The later parts do not wait for it.
    is_background: bool = False
    # It measures time, so it starts only when all builds of the tier have ended.
    needs_quiet_machine: bool = False


@dataclass(frozen=True)
class Tier:
    """`target` is the tier's name in the Makefile; `seed` gives MARTLET_SEED where it is not set."""

    target: str
    seed: Callable[[], int]
    parts: list[Part]
    goes_on_after_failed_build: bool = False

    def select(self, names):
        """The named parts, or all, in the tier's order."""
        return [part for part in self.parts if part.name in names or not names]


def make(target, **options):
    return Command(target, "make", "--no-print-directory", target, **options)


def builds_of(parts):
    """A step for each build that `parts` need, in the order in which they need them.

    Nothing can be tested before the first build has ended. The others run beside tests, so they have idle priority.
    """
    targets = dict.fromkeys(target for part in parts for target in part.builds)
    return [make(target, timeout=BUILD_TIMEOUT, has_idle_priority=index > 0) for index, target in enumerate(targets)]


def listed_by(*command):
    try:
        return subprocess.run(command, cwd=ROOT, text=True, capture_output=True, check=True).stdout.splitlines()
    except (OSError, subprocess.CalledProcessError) as error:
        raise NotBuilt(error) from error


def swift_tests(name, build, only="", without=None, by_suite=False, **variables):
    """A step for each test target, or each suite, the longest first. A crash then ends only the tests of one."""
    program = f"{build}/martletPackageTests.xctest"
    suites = Counter(
        test.split("/")[0] for test in listed_by(program, "--testing-library", "swift-testing", "--list-tests")
    )
    groups = {}
    for suite in suites:
        if re.search(only, suite) and not (without and re.search(without, suite)):
            groups.setdefault(suite if by_suite else suite.split(".")[0], []).append(suite)
    sizes = {group: sum(suites[suite] for suite in members) for group, members in groups.items()}
    for group in sorted(groups, key=lambda group: (group in SLOW_TARGETS, sizes[group]), reverse=True):
        members = groups[group]
        is_whole = members == [suite for suite in suites if suite.startswith(f"{group}.")]
        pattern = rf"^{group}\." if is_whole else f"^({'|'.join(map(re.escape, members))})(/|$)"
        yield SwiftTests(f"{name}-{group}", program, pattern, sizes[group], **variables)


def quick_swift():
    return swift_tests("swift", DEVELOPMENT_BUILD, TEST_TIER="quick")


def quick_acceptance(name, **variables):
    # Without these variables the tier is the same on every machine.
    yield Pytest(
        name,
        [*ACCEPTANCE_FOLDERS, "Tests/Examples", "Tests/Runner", "Tests/Servers"],
        "not gate and not nightly",
        MUCH_WAITING,
        KAFKA_HOME=None,
        SERVERS_HOME=None,
        **variables,
    )


def gate_acceptance(name, **variables):
    # They run beside the quick tests, which take longer. More workers would only make all tests wait for a processor.
    yield Pytest(name, [*ACCEPTANCE_FOLDERS, "Tests/Examples"], "gate", max(1, PROCESSORS // 2), **variables)


def release():
    yield from quick_acceptance("release", **WITH_RELEASE)
    yield from gate_acceptance("release-gate", **WITH_RELEASE)


def nightly_acceptance(name):
    def files(patterns):
        return {
            path.relative_to(ROOT)
            for pattern in patterns
            for folder in ACCEPTANCE_FOLDERS
            for path in (ROOT / folder).rglob(pattern)
        }

    if name in ACCEPTANCE_FILES:
        own, workers = files(ACCEPTANCE_FILES[name]), PROCESSORS
    else:
        own, workers = files(["test_*.py"]) - files(sum(ACCEPTANCE_FILES.values(), [])), MUCH_WAITING
    variables = dict(WITH_RELEASE)
    if name == "kills":
        # Clusters are killed over Debian's etcd 3.4, which `make cluster` uses. The other parts have version 3.6.
        variables["SERVERS_HOME"] = None
    if name == "client":
        return Part(
            name,
            lambda: [
                Pytest(name, sorted(own), "nightly", workers, TEST_TIER="nightly", **variables),
                make("client-docs"),
            ],
            ("build", "build-tests"),
        )
    if name == "mixed":
        variables["MIXED_MINUTES"] = str(minutes := setting("MIXED_MINUTES", 30))
        variables["timeout"] = 3600 + 60 * minutes
    return Part(
        name,
        lambda: [Pytest(name, sorted(own), "nightly", workers, **variables)],
        ("build", "build-tests") if name == "mixed" else ("build",),
        is_background=name == "mixed",
        needs_quiet_machine=name == "bounds",
    )


def containers():
    yield Command("dist", "make", "--no-print-directory", "dist", "image", "ENGINE=podman", is_preparation=True)
    yield Pytest("containers", ["Tests/Packaging"], "nightly", **WITH_RELEASE)


def benchmarks():
    for name in listed_by(PYTHON, "Benchmarks/run.py", "list"):
        yield Command(f"benchmark-{name}", PYTHON, "Benchmarks/run.py", name, "--tiny", timeout=900)


def address_sanitizer():
    # Under the sanitizer one random seed of a cluster can take ten minutes, so these have the seeds of `make test`.
    # The largest plan of the balancer takes more than twenty minutes, so it is left to the part `scale`.
    too_long = f"{LONG_SIMULATIONS}|{SCALE}"
    yield from swift_tests(
        "address",
        ADDRESS_BUILD,
        only=too_long,
        by_suite=True,
        timeout=COMPUTATION_TIMEOUT,
        TEST_TIER="quick",
        MARTLET_SEED="1",
        **ADDRESS_SANITIZER,
    )
    yield from swift_tests(
        "address",
        ADDRESS_BUILD,
        without=too_long,
        timeout=COMPUTATION_TIMEOUT,
        TEST_TIER="nightly",
        **ADDRESS_SANITIZER,
    )


def damage():
    return swift_tests(
        "damage",
        DEVELOPMENT_BUILD,
        only=DAMAGE,
        by_suite=True,
        TEST_TIER="nightly",
        MARTLET_DAMAGE="full",
        MARTLET_FLIPS="10000",
        MARTLET_STARTS="200",
    )


def scale():
    return swift_tests("scale", DEVELOPMENT_BUILD, only=SCALE, TEST_TIER="nightly")


def thread_sanitizer():
    return swift_tests("thread", THREAD_BUILD, without=SINGLE_THREADED, TEST_TIER="quick")


def fuzzers():
    seconds = setting("FUZZ_SECONDS", 8)
    yield Command("fuzzers", "Fuzz/run", "long", timeout=1800 + 30 * seconds, FUZZ_SECONDS=str(seconds))


def planted_bugs():
    # From a random seed, the length of a search would depend on luck. The part `simulations` tries new seeds.
    for bug in listed_by(f"{SIMULATORS}/PlantedBugs", "list"):
        yield Command(f"planted-{bug}", f"{SIMULATORS}/PlantedBugs", bug, timeout=3600, MARTLET_SEED="1")


def simulations():
    seconds, first = setting("SIMULATION_SECONDS", 15), os.environ["MARTLET_SEED"]
    # A seed that has begun is finished.
    timeout = COMPUTATION_TIMEOUT + 2 * seconds
    for model in listed_by(f"{SIMULATORS}/Simulate", "list"):
        yield Command(f"simulate-{model}", f"{SIMULATORS}/Simulate", model, first, f"{seconds}s", timeout=timeout)


def setting(variable, default):
    return int(os.environ.get(variable) or default)


LINT = Part("lint", lambda: [make("lint")], is_precondition=True)
GATE = Part("gate", lambda: gate_acceptance("gate"), ("build-development",), is_background=True)
QUICK_TESTS = [
    Part("acceptance", lambda: quick_acceptance("acceptance"), ("build-development",)),
    Part("swift", quick_swift, ("build-tests",), width=SOME_WAITING),
]
TIERS = {
    "quick": Tier("test", lambda: 1, [LINT, *QUICK_TESTS]),
    "gate": Tier("test WITH_GATE=1", lambda: 1, [LINT, GATE, *QUICK_TESTS]),
    "nightly": Tier(
        "nightly",
        lambda: random.randrange(2, 1_000_000_000),
        goes_on_after_failed_build=True,
        parts=[
            Part("release", release, ("build",), width=2),
            Part("containers", containers, ("build",)),
            Part("examples", lambda: [Pytest("examples", ["Tests/Examples"], "nightly", **WITH_RELEASE)], ("build",)),
            *map(nightly_acceptance, ["acceptance", *ACCEPTANCE_FILES]),
            Part("benchmarks", benchmarks, ("build", "build-tests"), width=SOME_WAITING),
            Part("arm64", lambda: [Pytest("arm64", ["Tests/Arm64"], "nightly")]),
            Part("address", address_sanitizer, ("build-address",), width=SOME_WAITING),
            Part("thread", thread_sanitizer, ("build-thread",), width=SOME_WAITING),
            Part("damage", damage, ("build-tests",), width=PROCESSORS),
            Part("scale", scale, ("build-tests",)),
            Part("fuzzers", fuzzers, ("build-fuzzers",)),
            Part("planted", planted_bugs, ("build-simulators",), width=PROCESSORS),
            Part("simulations", simulations, ("build-simulators",), width=PROCESSORS),
        ],
    ),
}
