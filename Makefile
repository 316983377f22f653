# Martlet on Debian 12: `make run` and `make test` need a Swift toolchain, and install whatever else is missing.
# This file runs, builds and tests. Tools/tools.mk installs what that needs, and packaging/packaging.mk makes the files of a release.

SHELL := /bin/bash
.DEFAULT_GOAL := help

BINARY ?= .build/release/martlet
DEVELOPMENT_BINARY ?= .build/bin/martlet
EXAMPLES := $(patsubst Examples/%/run.py,%,$(wildcard Examples/*/run.py))

include Tools/tools.mk
include packaging/packaging.mk

.PHONY: help

help: ## Show this list
	@sed -n 's/^example-%/example-NAME/; s/^\([a-zA-Z-]*\):.*## /\1\t/p' $(MAKEFILE_LIST) | expand -t 18
	@echo
	@echo 'LISTEN=$(LISTEN), DATA=$(DATA) and HTTP=$(HTTP) are where "run" listens, keeps its data and serves its'
	@echo 'metrics (HTTP= for none); REGISTRY=$(REGISTRY) is where it serves schemas (REGISTRY= for nowhere).'
	@echo "PARTS selects some parts of a tier of tests: make nightly PARTS='kills fuzzers'"
	@echo "An interrupted run keeps what has passed with: make nightly PARTS=--continue"
	@echo "PYTEST_FLAGS go to pytest: make test-acceptance PYTEST_FLAGS='-k kill9'"

# ---- Running ----

.PHONY: run cluster cluster-stop

LISTEN ?= localhost:9092
DATA ?= data
CLUSTER_DATA ?= cluster-data
HTTP ?= localhost:9644
REGISTRY ?= localhost:8081
# For trying things out: the first member of a group gets its partitions at once, instead of after 3 s.
TRIAL := --set group.initial.rebalance.delay.ms=0

# Prints the broker's output. When the broker is ready, also prints commands to try, with the broker's address.
define then_hints
while IFS= read -r line; do \
	echo "$$line"; \
	case $$line in "martlet ready on "*) \
		address=$${line#martlet ready on }; option=; \
		if [ "$$address" != localhost:9092 ]; then option=" --bootstrap $$address"; fi; \
		sed -e "s/localhost:9092/$$address/" -e "s/localhost:9644/$(HTTP)/" -e "s/localhost:8081/$(REGISTRY)/" \
			-e "/bin\/martlet/s/\$$/$$option/" docs/start/try-next.txt;; \
	esac; \
done
endef

run: build-development ## Build Martlet and start a broker on localhost:9092 with its data in ./data
	@echo 'Starting on $(LISTEN) with its data in $(DATA). For another one: make run LISTEN=localhost:9093 DATA=data2 HTTP=localhost:9645 REGISTRY=localhost:8082'
	@exec $(DEVELOPMENT_BINARY) server --listen $(LISTEN) --data $(DATA) --set martlet.http.listeners=$(HTTP) $(TRIAL) \
		--set martlet.registry.listeners=$(REGISTRY) > >($(then_hints))

cluster: build-development ## Build Martlet and start etcd and three brokers, from localhost:9092 on, with their data in ./cluster-data
	@exec packaging/local-cluster start $(CLUSTER_DATA) $(DEVELOPMENT_BINARY) $(LISTEN) '$(HTTP)' '$(REGISTRY)'

cluster-stop: ## Stop what "cluster" started
	@packaging/local-cluster stop $(CLUSTER_DATA)

example-%: ## Run one of the applications in Examples, with its data in ./example-data
	@echo "The examples are: $(EXAMPLES:%=example-%)" >&2; exit 1

$(EXAMPLES:%=example-%): example-%: build-development example-packages-% .build/examples/%/installed
	@$(EXAMPLE_ENVIRONMENT) PYTHONPATH=Examples exec .build/examples/$*/bin/python -B Examples/$*/run.py

example-lake: download-connect
example-lake: EXAMPLE_ENVIRONMENT = $(foreach name,KAFKA_HOME DEBEZIUM_HOME AVRO_CONVERTER_HOME,$(name)='$($(name))')

# ---- Building ----

.PHONY: build-development build build-tests build-earlier build-address build-thread build-simulators build-fuzzers commit clean

# The compiler is faster if malloc asks for huge pages, which some kernels give only on request.
SWIFT_BUILD := GLIBC_TUNABLES=glibc.malloc.hugetlb=1 swift build
# Without this option, the compiler checks the declarations of each unoptimized module twice.
ONE_PASS := -Xswiftc -no-emit-module-separately-wmo
# The compiler does not check its own intermediate code. It still does so for a release.
NO_SELF_CHECKS := -Xswiftc -Xfrontend -Xswiftc -sil-verify-none -Xswiftc -Xfrontend -Xswiftc -disable-llvm-verify
# The one build of "run" and "test". It compiles only the files that a change affects. Package.swift says which modules it optimizes.
BUILD_DEVELOPMENT := MARTLET_BUILD=development $(SWIFT_BUILD) -c debug --scratch-path .build/development $(NO_SELF_CHECKS) \
	--disable-index-store -debug-info-format none -Xswiftc -gline-tables-only -Xcxx -gline-tables-only --no-color-diagnostics
# Swift's driver always asks for -lstdc++. The linker finds only the archive in this folder, and takes what is used of it.
# Loading the shared library would cost each process 1 MB of resident memory.
STATIC_LIBSTDCXX := .build/static-libraries/libstdc++.a
# No library looks up the program's symbols; exporting them would take 2.6 MB.
RELEASE := -c release --scratch-path .build/optimized --static-swift-stdlib -Xswiftc -enforce-exclusivity=unchecked \
	-Xswiftc -gline-tables-only -Xcxx -gline-tables-only -Xlinker --no-export-dynamic --no-color-diagnostics \
	-Xlinker -L$(abspath $(dir $(STATIC_LIBSTDCXX))) -Xlinker -lstdc++
# One build for all simulations: a bug in it does nothing until it is planted. They have one thread, so references are counted without atomics.
PLANTABLE := -c release --scratch-path .build/planted -Xswiftc -DPLANTED_BUGS -Xswiftc -enforce-exclusivity=unchecked \
	-Xswiftc -Xfrontend -Xswiftc -assume-single-threaded -Xswiftc -gline-tables-only --no-color-diagnostics
# Not optimized, but compiled a module at a time as a release is, which is faster than a debug build.
SANITIZED := --build-tests -c release $(ONE_PASS) $(NO_SELF_CHECKS) -Xswiftc -Onone -Xswiftc -enable-testing -Xswiftc -gline-tables-only --no-color-diagnostics
COMMIT_SOURCE := Sources/System/CProgram/commit.c
# At the end of each build, SwiftPM removes its link "release" and creates it again. Tests that run beside a build must
# not reach the binary through that link. With --relative, ln resolves the links in the path of its target.
LINK_RESOLVED := ln --symbolic --force --no-dereference --relative

build-development: toolchain build-packages commit ## Build .build/bin/martlet, which "run" and "test" share
	$(BUILD_DEVELOPMENT) --product martlet
	@$(LINK_RESOLVED) .build/development/debug .build/bin

build: toolchain build-packages commit $(STATIC_LIBSTDCXX) ## Build the release, .build/release/martlet, for packages and benchmarks
	$(SWIFT_BUILD) $(RELEASE) --product martlet
	@$(LINK_RESOLVED) .build/optimized/release .build/release

$(STATIC_LIBSTDCXX): | build-packages
	mkdir -p $(@D)
	ln -sf /usr/lib/gcc/$(shell uname -m)-linux-gnu/12/libstdc++.a $@

build-tests: toolchain build-packages commit
	$(BUILD_DEVELOPMENT) --build-tests
	@$(LINK_RESOLVED) .build/development/debug .build/bin

build-address build-thread: build-%: toolchain build-packages commit
	MARTLET_BUILD=$* $(SWIFT_BUILD) $(SANITIZED) --sanitize=$* --scratch-path .build/$*

build-simulators: toolchain build-packages
	MARTLET_BUILD=simulators $(SWIFT_BUILD) $(PLANTABLE) --product Simulate
	MARTLET_BUILD=simulators $(SWIFT_BUILD) $(PLANTABLE) --product PlantedBugs

# Without libFuzzer there is nothing to build; running the fuzzers then says so.
build-fuzzers: toolchain build-packages
	Fuzz/run build || [ $$? = 77 ]

# Writes the version and the commit into the source of the program. Does nothing if neither is known.
commit:
	@commit=; if [ -e .git ]; then commit=$$(git describe --always --dirty --abbrev=10 --exclude='*' 2>/dev/null); fi; \
	version=$$(bash packaging/version); \
	if [ -n "$$commit" ] || [ "$$version" != 0.0.0 ]; then \
		text=$$(printf 'const char *martlet_%s(void) { return "%s"; }\n' version "$$version" $${commit:+commit "$$commit"}); \
		if [ "$$text" != "$$(cat $(COMMIT_SOURCE) 2>/dev/null)" ]; then echo "$$text" > $(COMMIT_SOURCE); fi; \
	fi

clean: ## Remove what was built (never data)
	rm -rf .build .venv

# Rolling upgrades are promised, and tested, from this commit on. It has format level 0.
EARLIER_COMMIT := 27d7e6c9
# The last commit with the format level before the newest.
PREVIOUS_COMMIT := b35a6ab2
release_of = .build/earlier-$(1)/.build/release/martlet
EARLIER_MARTLET ?= $(realpath $(call release_of,$(EARLIER_COMMIT)))
PREVIOUS_MARTLET ?= $(realpath $(call release_of,$(PREVIOUS_COMMIT)))

# Gives the release of the commit in the second argument, unless the variable in the first one names a program.
# A shallow clone lacks the commit. The tests of upgrades are then skipped.
release_to_build = $(if $(and $(call is_default,$(1)),$(shell git rev-parse -q --verify '$(2)^{commit}' 2>/dev/null)),$(call release_of,$(2)))

build-earlier: $(call release_to_build,EARLIER_MARTLET,$(EARLIER_COMMIT)) $(call release_to_build,PREVIOUS_MARTLET,$(PREVIOUS_COMMIT))

$(call release_of,%):
	mkdir -p .build/earlier-$*
	git archive $* | tar -x -C .build/earlier-$*
	$(MAKE) -C .build/earlier-$* build

# ---- The tiers of tests ----

.PHONY: test nightly

PYTEST_FLAGS ?=
PARTS ?=
SWIFT_TESTS := martletPackageTests.xctest --testing-library swift-testing
TEST_ENVIRONMENT = SWIFT_DETERMINISTIC_HASHING=1 PYTHONDONTWRITEBYTECODE=1 MARTLET_TEST_PYTHON='$(CURDIR)/$(PYTHON)' LINTERS_PATH="$(LINTERS_PATH)" \
	$(foreach name,KAFKA_HOME KAFKA_MESSAGES SERVERS_HOME SEAWEEDFS KUBERNETES_HOME EARLIER_MARTLET PREVIOUS_MARTLET JSON_SCHEMA_TEST_SUITE,$(name)='$($(name))')
PYTEST = $(TEST_ENVIRONMENT) $(PYTHON) -m pytest -rs
RUN_TIER = @$(TEST_ENVIRONMENT) exec $(PYTHON) Tests/Runner/run.py

# Gives the second argument if PARTS selects the part in the first one. PARTS may also have options of the runner.
for_part = $(if $(filter $(1),$(or $(filter-out --%,$(PARTS)),$(1))),$(2))

GATE_TOOLS := java-packages download-seaweedfs .build/examples/messaging/installed $(MKDOCS_HOME)/installed

test: test-tools $(if $(WITH_GATE),$(GATE_TOOLS)) ## Install what is missing, then lint and run the quick tests, with real clients (WITH_GATE=1: also what CI adds)
	$(RUN_TIER) $(if $(WITH_GATE),gate,quick) $(PARTS)

nightly: ## Run all long tests, sanitizers, fuzzers and simulations, with a random seed (hours)
nightly: test-tools java-packages client-tools console-tools container-tools manual-tools all-examples download-opensearch download-seaweedfs \
		$(call for_part,containers,rehearsal-tools) $(call for_part,arm64,arm64-tools) $(call for_part,acceptance,build-earlier) \
		$(call for_part,benchmarks,benchmark-tools) $(call for_part,drills,drill-tools)
	$(RUN_TIER) nightly $(PARTS)

# ---- Single kinds of tests ----

.PHONY: test-module test-swift test-fuzz test-sanitized test-acceptance test-examples fuzz soak damage simulate campaign planted reference conformance

# The tests of the commands run the program.
test-module: test-tools $(if $(filter MartletCommands,$(MODULE)),build-development) ## Build only one module with its tests, and run the quick ones (MODULE=LogStorage)
	@find Tests -type d -name '$(MODULE)Tests' -path 'Tests/*' | grep -q . || { echo 'MODULE has to name a module with tests, as in MODULE=LogStorage' >&2; exit 1; }
	MARTLET_TESTED_MODULE=$(MODULE) $(BUILD_DEVELOPMENT) --product martletPackageTests
	$(TEST_ENVIRONMENT) MARTLET_SEED=$(or $(MARTLET_SEED),1) .build/development/debug/$(SWIFT_TESTS)

test-swift: test-tools java-packages download-seaweedfs build-tests ## Run all tests of the Swift packages, of every tier
	$(TEST_ENVIRONMENT) TEST_TIER=nightly .build/bin/$(SWIFT_TESTS)

test-fuzz: toolchain build-packages ## Fuzz every parser for some seconds, under the address sanitizer
	Fuzz/run short

test-sanitized: test-tools java-packages download-seaweedfs build-address build-thread ## Run all tests of the Swift packages under the address and the thread sanitizer
	$(TEST_ENVIRONMENT) TEST_TIER=nightly ASAN_OPTIONS=detect_leaks=0 .build/address/release/$(SWIFT_TESTS)
	$(TEST_ENVIRONMENT) TEST_TIER=nightly .build/thread/release/$(SWIFT_TESTS)

test-acceptance: build build-tests test-tools client-tools console-tools java-packages download-seaweedfs ## Run real clients and tools against the release: the tests of every tier
	MARTLET_BINARY=$(abspath $(BINARY)) $(PYTEST) Tests/Acceptance Tests/Conformance -n 3 $(PYTEST_FLAGS)

test-examples: build-development test-tools java-packages all-examples ## Run the applications in Examples, and kill their parts
	$(PYTEST) Tests/Examples -n 2 $(PYTEST_FLAGS)

fuzz: toolchain build-packages ## Fuzz every parser for hours (FUZZ_SECONDS: time for each; FUZZ_TARGETS: only these)
	Fuzz/run long $(FUZZ_TARGETS)

soak: build-development test-packages $(VENV) ## Send 10,000,000 malformed or hostile frames to a broker (FUZZ_FRAMES: another number)
	FUZZ_FRAMES=$(or $(FUZZ_FRAMES),10000000) $(PYTEST) Tests/Acceptance/limits/test_fuzz.py -k many -s $(PYTEST_FLAGS)

damage: test-tools ## Damage stored files at every byte and bit; the normal tests try only some of them
	$(RUN_TIER) nightly damage

simulate: build-simulators ## Run whole brokers and their clients in the simulator, with 1,000 seeds (SEEDS, SEED: others; MODEL: another model)
	SWIFT_DETERMINISTIC_HASHING=1 .build/planted/release/Simulate $(or $(MODEL),broker) $(or $(SEED),1) $(or $(SEEDS),1000)

campaign: build-simulators ## Simulate HOURS (10) of MODEL (cluster), after its last seed in Tools/Simulate/CAMPAIGNS.md, and update its row there
	python3 Tools/Simulate/campaign.py .build/planted/release/Simulate Tools/Simulate/CAMPAIGNS.md $(or $(MODEL),cluster) $(or $(HOURS),10)

planted: build-simulators ## Plant one bug after the other, and show which seed of the simulation finds it (BUG: only this one, or those of this model)
	SWIFT_DETERMINISTIC_HASHING=1 .build/planted/release/PlantedBugs $(BUG)

reference: kafka-home java-packages $(VENV) ## Run the acceptance tests against Apache Kafka in KAFKA_HOME, to check the tests themselves
	REFERENCE=1 $(PYTEST) Tests/Acceptance Tests/Conformance $(PYTEST_FLAGS)

conformance: kafka-home $(if $(BROKER),,build-development) $(VENV) ## Compare every response with Apache Kafka's (BROKER=host:port: of any running broker)
ifdef BROKER
	$(TEST_ENVIRONMENT) PYTHONPATH=Tests $(PYTHON) -m Conformance $(BROKER) $(CONFORMANCE_FLAGS)
else
	$(PYTEST) Tests/Conformance/test_one_broker.py -s $(PYTEST_FLAGS)
endif

# ---- Benchmarks ----

.PHONY: bench

BENCH_FLAGS ?= --publish

bench: build kafka-home java-packages .build/bench/installed ## Measure producers with keys beside Apache Kafka, and write the results to docs/start/PERFORMANCE.md (15 minutes)
	KAFKA_HOME='$(KAFKA_HOME)' .build/bench/bin/python -B Benchmarks/run.py keyed $(BENCH_FLAGS)

# ---- Sources and documents ----

.PHONY: format lint generate docs client-docs compatibility

SOURCES := Package.swift Sources Tests Tools Fuzz/Sources Fuzz/Tests Benchmarks/client Benchmarks/streams Examples/payments/Package.swift Examples/payments/Sources

format: $(RUFF) ## Format the Swift and Python sources
	Tools/lint-swift --fix $(SOURCES)
	$(RUFF) check -q --fix-only
	$(RUFF) format -q

lint: linters ## Check the format of the Swift and Python sources, lint the scripts, and type-check new Python
	Tools/lint-swift $(SOURCES)
	$(RUFF) check -q
	$(RUFF) format -q --check
	PATH="$(LINTERS_PATH)" python3 Tools/Lint/new_files.py

generate: toolchain build-packages ## Write the Swift files of the protocol's messages from Tools/MessageGenerator
	swift run MessageGenerator

docs: manual-tools $(if $(MARTLET_BINARY),,build-development) ## Build the manual in .build/manual, and check its links
	PYTHONPATH=Tests $(MKDOCS_HOME)/bin/python -B -m mkdocs build -f Tools/Manual/mkdocs.yml
	@echo 'To read it on http://localhost:8000, run: python3 -m http.server --bind localhost --directory .build/manual'

DOCUMENTED_PRODUCTS := MartletClient MartletAdmin MartletSchemas MartletStreams

client-docs: toolchain build-packages ## Build the documentation of the Swift libraries with DocC, in .build/client-docs
	rm -rf .build/symbols .build/client-docs
	for product in $(DOCUMENTED_PRODUCTS); do \
		swift build --target $$product && mkdir -p .build/symbols/$$product && \
		swift symbolgraph-extract -module-name $$product -target $(shell uname -m)-unknown-linux-gnu -output-dir .build/symbols/$$product \
			-skip-synthesized-members -emit-extension-block-symbols -I .build/debug/Modules \
			$$(printf -- '-Xcc -fmodule-map-file=%s ' Sources/System/*/module.modulemap .build/debug/CMartlet*.build/module.modulemap) && \
		docc convert Sources/Client/$$product/$$product.docc --additional-symbol-graph-dir .build/symbols/$$product --warnings-as-errors \
			-o .build/symbols/$$product.doccarchive || exit 1; \
	done
	docc merge .build/symbols/*.doccarchive --synthesized-landing-page-name Martlet -o .build/client-docs

compatibility: ## Write docs/start/COMPATIBILITY.md from the list of accepted differences
	python3 Tests/Conformance/compatibility.py
