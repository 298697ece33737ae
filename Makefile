# divvy: make help lists the targets.
SHELL := /bin/bash

export GO ?= go
VERSION ?= $(shell ./.ci/version)
COMMIT  ?= $(shell git rev-parse --short HEAD 2>/dev/null || echo unknown)
DATE    ?= $(shell TZ=UTC git show -s --date=format-local:%Y-%m-%dT%H:%M:%SZ --format=%cd 2>/dev/null)
# The second version is for libraries that read it before main runs.
LDFLAGS  = -s -w -X main.version=$(VERSION) -X main.commit=$(COMMIT) -X main.date=$(DATE) \
  -X github.com/prometheus/common/version.Version=$(VERSION)
export CGO_ENABLED ?= 0

# A released binary contains no paths of the machine that built it. Tests and the demo
# leave the flag out, since with it every dependency is compiled a second time.
TRIM ?= -trimpath

# Compilers and linters are faster when they collect garbage less often. Tests keep the default.
FAST_GC = GOGC=400 GOMEMLIMIT=5GiB
COMPILE = $(FAST_GC) $(GO)

# The compiler needs a fifth less time without debug information, which the linker would drop anyway.
# The flag is part of the key of the build cache, so every command gets it.
NO_DWARF = -gcflags=all=-dwarf=false
export GOFLAGS := $(filter-out $(NO_DWARF),$(shell $(GO) env GOFLAGS)) $(NO_DWARF)

# GOFMT runs gofmt on all Go files, also where there is no git, as in an unpacked
# archive. Directories such as .cache are skipped.
GOFMT = find . -name '.?*' -prune -o -name '*.go' -print0 | xargs -0 gofmt

.DEFAULT_GOAL := help
.PHONY: help build demo check test long release package debian bench vuln update cover hooks fmt clean \
  programs kubeserver format lint api unit race mixin slots kube-slots e2e kube ui \
  typecheck tagged faro lint-heavy race-rest seeds cortex soak-slots soak fuzz

help: ## list the targets
	@grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | awk -F ':.*## ' '{printf "  %-11s %s\n", $$1, $$2}'

build: ## build ./divvy
	$(COMPILE) build $(TRIM) -ldflags '$(LDFLAGS)' -o divvy ./cmd/divvy

demo check test long programs package debian slots kube-slots e2e kube ui faro soak-slots soak: export TRIM =

demo: build ## targets, three nodes and a receiver in your terminal; DEMO= takes flags
	./divvy demo $(DEMO)

# RUNNER runs steps and tests, and decides whether they have passed; see internal/ci.
RUNNER = $(CURDIR)/.cache/ci
TEST   = '$(RUNNER)' test -skips '$(CURDIR)/.ci/skips'

.cache/ci: $(wildcard internal/ci/*.go internal/ci/cmd/ci/*.go)
	$(GO) build -o $@ ./internal/ci/cmd/ci

check: .cache/ci format ## the quick loop: changed packages and their importers; see CONTRIBUTING.md
	@'$(RUNNER)' check -base='$(BASE)' $(if $(LIMIT),-limit=$(LIMIT)) ./internal/arch

test: .cache/ci ## all steps of CI; needs root
	@./.ci/install
	@'$(RUNNER)' steps programs lint api unit race mixin package slots e2e kube ui

# .github/workflows/nightly.yml divides these steps among its jobs.
LONG_STEPS = typecheck tagged faro lint-heavy race-rest seeds cortex debian soak-slots soak fuzz

long: .cache/ci ## the steps that take too long for make test; needs root; ALLOY= names Alloy's program
	@./.ci/install
	@'$(RUNNER)' steps $(LONG_STEPS)

vuln: ## look for known vulnerabilities in the code that divvy calls
	./.ci/vuln

PACKAGING = packaging/.cache

include .ci/programs.mk .ci/steps.mk

DIST     ?= dist
RELEASED  = linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
# The full variant also has the exporters for CloudWatch and MongoDB.
FULL = $(filter linux/%,$(RELEASED))
# All packaged files get the time of the commit, so that packages are reproducible.
PACK = cd packaging && $(GO) run . -version '$(VERSION)' -time $(shell git show -s --format=%ct 2>/dev/null || echo 0) -source .. -native ../divvy

release: build ## packages, archives and the image of all platforms in dist; see docs/install.md
	@mkdir -p $(PACKAGING)
	@cp divvy $(PACKAGING)/divvy-$$($(GO) env GOHOSTOS)-$$($(GO) env GOHOSTARCH) # Go need not link it again
	@for platform in $(RELEASED); do \
	  echo "build for $$platform"; \
	  GOOS=$${platform%/*} GOARCH=$${platform#*/} $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o $(PACKAGING)/divvy-$${platform%/*}-$${platform#*/} ./cmd/divvy || exit 1; \
	done
	@for platform in $(FULL); do \
	  echo "build the full variant for $$platform"; \
	  GOOS=$${platform%/*} GOARCH=$${platform#*/} $(GO) build -tags mongodb,cloudwatch -trimpath -ldflags '$(LDFLAGS)' -o $(PACKAGING)/divvy-full-$${platform%/*}-$${platform#*/} ./cmd/divvy || exit 1; \
	done
	rm -rf $(DIST)
	$(PACK) -out '$(abspath $(DIST))' $(foreach p,$(RELEASED),$(p)=.cache/divvy-$(subst /,-,$(p))) \
	  $(foreach p,$(FULL),$(p)=.cache/divvy-full-$(subst /,-,$(p)))

package: build .cache/ci ## the same for this machine only; make e2e then runs the image as Alloy's chart does
	rm -rf $(PACKAGING)/dist
	$(PACK) -out .cache/dist $$($(GO) env GOOS)/$$($(GO) env GOARCH)=../divvy
	cd packaging && $(TEST) -- -count=1 ./...

bench: ## compare divvy with vmagent and Prometheus on the same targets and receiver; BENCH= takes flags (-list, -scenario)
	./bench/run.sh $(BENCH)

update: ## rewrite golden files; read the diff before committing it
	$(GO) test -short $$(grep -rlE 'flag.Bool\("update"|internal/script"' --include='*_test.go' --exclude-dir='.?*' . | xargs dirname | sort -u) -update

cover: ## coverage of the short tests, in cover.html
	$(GO) test -short -coverprofile=cover.out $(PACKAGES)
	$(GO) tool cover -html=cover.out -o cover.html

hooks: ## run make check before every commit
	git config core.hooksPath .githooks

fmt: ## format the code
	$(GOFMT) -w

clean: ## remove build outputs
	rm -rf divvy dist cover.out cover.html .cache bench/.cache e2e/kubeserver/.cache packaging/.cache
