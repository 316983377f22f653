# Installs Martlet, and makes the files of a release (packaging/README.md). The Makefile includes this file.

# ---- Installing ----

.PHONY: install uninstall

# Where "install" puts files. DESTDIR is put before all of these paths when a package is made.
PREFIX ?= /usr/local
DESTDIR ?=
BASH_COMPLETIONS ?= $(PREFIX)/share/bash-completion/completions
ZSH_COMPLETIONS ?= $(PREFIX)/share/zsh/site-functions
FISH_COMPLETIONS ?= $(PREFIX)/share/fish/vendor_completions.d
# The program that prints the stack when a process crashes.
BACKTRACE = $(wildcard $(dir $(realpath $(shell command -v swift)))../libexec/swift/linux/swift-backtrace-static)
INSTALLED = $(PREFIX)/bin/martlet $(PREFIX)/libexec/martlet/swift-backtrace $(PREFIX)/share/man/man1/martlet.1 \
	$(BASH_COMPLETIONS)/martlet $(ZSH_COMPLETIONS)/_martlet $(FISH_COMPLETIONS)/martlet.fish

install: $(BINARY) ## Install the release with its completions and manual page under PREFIX (/usr/local)
	install -D -m 0755 $(BINARY) '$(DESTDIR)$(PREFIX)/bin/martlet'
	$(if $(BACKTRACE),install -D -m 0755 $(BACKTRACE) '$(DESTDIR)$(PREFIX)/libexec/martlet/swift-backtrace')
	install -d '$(DESTDIR)$(PREFIX)/share/man/man1' '$(DESTDIR)$(BASH_COMPLETIONS)' '$(DESTDIR)$(ZSH_COMPLETIONS)' \
		'$(DESTDIR)$(FISH_COMPLETIONS)'
	$(BINARY) manual > '$(DESTDIR)$(PREFIX)/share/man/man1/martlet.1'
	$(BINARY) completion bash > '$(DESTDIR)$(BASH_COMPLETIONS)/martlet'
	$(BINARY) completion zsh > '$(DESTDIR)$(ZSH_COMPLETIONS)/_martlet'
	$(BINARY) completion fish > '$(DESTDIR)$(FISH_COMPLETIONS)/martlet.fish'

$(BINARY):
	$(MAKE) build

uninstall: ## Remove what "install" put there (never data)
	rm -f $(foreach file,$(INSTALLED),'$(DESTDIR)$(file)')
	@rmdir '$(DESTDIR)$(PREFIX)/libexec/martlet' 2>/dev/null || true

# ---- The files of a release ----

.PHONY: deb stripped image-archive image dist release-rehearsal

VERSION = $(word 2,$(shell $(BINARY) --version))
DIST := .build/dist
DIST_NAME = martlet-$(VERSION)-linux-$(shell uname -m)
STAGE := .build/stage
IMAGE_BASE := .build/image/base.tar
IMAGE_ARCHIVE = $(STAGE)/$(DIST_NAME)-image.tar.gz
ENGINE ?= $(shell docker info &>/dev/null && echo docker || echo podman)

deb: toolchain build-packages $(BINARY) ## Make a Debian package of the release in .build
	$(call install,python3)
	rm -rf .build/deb .build/martlet_*.deb
	$(MAKE) install PREFIX=/usr DESTDIR=$(CURDIR)/.build/deb ZSH_COMPLETIONS=/usr/share/zsh/vendor-completions
	packaging/debian/build .build/deb .build

# What the tarball, the image and the wheel are made of.
stripped: toolchain build-packages dist-packages $(BINARY)
	rm -rf $(STAGE)
	$(MAKE) install PREFIX= DESTDIR=$(STAGE)/$(DIST_NAME)
	objcopy --only-keep-debug $(BINARY) $(STAGE)/martlet.debug
	objcopy --strip-all --add-gnu-debuglink=$(STAGE)/martlet.debug $(STAGE)/$(DIST_NAME)/bin/martlet
	install -D -m 0644 -t $(STAGE)/$(DIST_NAME)/share/doc/martlet LICENSE CHANGELOG.md
	packaging/components.py licenses program > $(STAGE)/$(DIST_NAME)/share/doc/martlet/THIRD-PARTY-LICENSES

$(IMAGE_BASE): packaging/image/base | dist-packages
	$< $@

image-archive: stripped $(IMAGE_BASE)
	packaging/image/build $(STAGE)/$(DIST_NAME) $(VERSION) $(IMAGE_BASE) $(IMAGE_ARCHIVE)

# Debian 12's podman fails to read a compressed archive.
image: image-archive ## Make the image localhost/martlet, and load it into docker if that runs, else podman (ENGINE: which)
	$(call install,$(if $(filter podman,$(ENGINE)),$(PODMAN_PACKAGES)))
	zcat $(IMAGE_ARCHIVE) | $(ENGINE) load -q
	$(ENGINE) tag localhost/martlet:$(VERSION) localhost/martlet:latest

dist: deb image-archive .build/wheel/installed ## Make the tarball, Debian package, image, wheel, SBOM and checksums in .build/dist
	rm -rf $(DIST) && mkdir $(DIST)
	cp .build/martlet_*.deb $(IMAGE_ARCHIVE) $(DIST)
	tar -C $(STAGE) --owner=0 --group=0 -czf $(DIST)/$(DIST_NAME).tar.gz $(DIST_NAME)
	tar -C $(STAGE) --owner=0 --group=0 -czf $(DIST)/$(DIST_NAME)-symbols.tar.gz --transform 's|^|$(DIST_NAME)/bin/|' martlet.debug
	PATH="$(CURDIR)/.build/wheel/bin:$$PATH" packaging/wheel/build $(STAGE)/$(DIST_NAME) $(VERSION) $(DIST)
	packaging/components.py sbom $(VERSION) $(IMAGE_BASE) > $(DIST)/$(DIST_NAME).cdx.json
	cd $(DIST) && sha256sum martlet* > SHA256SUMS

release-rehearsal: dist rehearsal-tools publishing-tools ## Publish the files of "dist" to registries on this machine, and install them from there
	$(PYTEST) Tests/Packaging/test_release.py -v $(PYTEST_FLAGS)
