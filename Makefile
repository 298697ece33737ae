# divvy: make help lists the targets.
SHELL := /bin/bash

export GO ?= go
VERSION ?= $(or $(shell ./.ci/version),$(error cannot read the version from CHANGELOG.md))
COMMIT  ?= $(shell git rev-parse --short HEAD 2>/dev/null || echo unknown)
DATE    ?= $(shell TZ=UTC git show -s --date=format-local:%Y-%m-%dT%H:%M:%SZ --format=%cd 2>/dev/null)
MODULE     = github.com/divvy-collector/divvy
BUILD_INFO = $(MODULE)/cmd/divvy/build
# The second version is for libraries that read it before main runs.
LDFLAGS  = -s -w -X $(BUILD_INFO).version=$(VERSION) -X $(BUILD_INFO).commit=$(COMMIT) -X $(BUILD_INFO).date=$(DATE) \
  -X github.com/prometheus/common/version.Version=$(VERSION)

include .ci/flags.mk

# Plain go test skips the tests that need more than Go; see testkit/testenv.
export DIVVY_INTEGRATION := 1

# GOFMT runs gofmt on all Go files, also where there is no git, as in an unpacked
# archive. Directories such as .cache are skipped.
GOFMT = find . -name '.?*' -prune -o -name '*.go' -print0 | xargs -0 gofmt

.DEFAULT_GOAL := help
.PHONY: help build divvy-slim demo check test ci ci-rest long release package bench bench-state vuln update pictures cover hooks fmt goflags clean

help: ## list the targets
	@grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | awk -F ':.*## ' '{printf "  %-13s %s\n", $$1, $$2}'

build: ## build ./divvy
	@echo "building ./divvy"
	@$(BUILD) -ldflags '$(LDFLAGS)' -o divvy ./cmd/divvy

divvy-slim: ## build ./divvy-slim, the small build for hosts; see docs/builds.md
	@echo "building ./divvy-slim; the first time, that takes a few minutes"
	@$(BUILD) -ldflags '$(LDFLAGS)' -o $@ ./cmd/divvy-slim

demo: divvy-slim ## targets, three nodes and a receiver in your terminal; DEMO= takes flags
	@./divvy-slim demo $(DEMO)

# RUNNER runs steps and tests, and decides whether they have passed; see testkit/ci.
RUNNER = $(CURDIR)/.cache/ci
TEST   = '$(RUNNER)' test -skips '$(CURDIR)/.ci/skips'

.cache/ci: $(wildcard testkit/ci/*.go testkit/ci/cmd/ci/*.go testkit/stall/*.go)
	@$(BUILD) -o $@ ./testkit/ci/cmd/ci

check: .cache/ci format ## the quick loop: changed packages and their importers; see CONTRIBUTING.md
	@$(LINTER_ENV) '$(RUNNER)' check -base='$(BASE)' $(if $(LIMIT),-limit=$(LIMIT)) ./testkit/arch

# In A,B+C+D, C and then D use the CPU time that the tests of A and then B leave while they wait.
# package and chart use one core. Nothing runs beside slots, which needs both of two slow ones.
TEST_STEPS = format divvy-slim promises+unit
CI_STEPS   = build package,chart+programs slots kube,ui,e2e+mixin+lint+unit-heavy+unit-rest+race

test: .cache/ci ## short tests of the light packages, and the promises with divvy-slim; needs only Go and Make
	@'$(RUNNER)' steps $(TEST_STEPS)
	@printf '\nmake ci also tests the standard build, and these packages:\n'
	@echo $(HEAVY:$(MODULE)/%=%) | fold -s -w 100

ci: .cache/ci ## make test, and all other steps of CI; needs root, the Git history and micromamba
	@./.ci/install
	@'$(RUNNER)' steps $(TEST_STEPS) $(CI_STEPS)

ci-rest: .cache/ci ## the steps of make ci that follow make test
	@./.ci/install
	@'$(RUNNER)' steps $(CI_STEPS)

# Each part takes less than an hour, and is a job of .github/workflows/nightly.yml.
LONG_STEPS = typecheck tagged faro neovim lint-heavy race-rest seeds-cluster starvation seeds-data cortex otelcol \
  debian old-releases latency soak-slots soak-inputs soak soak-kube ageing fuzz-1 fuzz-2 fuzz-3 cluster-test

long: .cache/ci ## all other tests; needs root and KUBECONFIG; LONG_STEPS= selects parts, ALLOY= names Alloy's program
	@./.ci/install
	@'$(RUNNER)' steps $(LONG_STEPS)

vuln: ## look for known vulnerabilities in the code that divvy calls
	./.ci/vuln

PACKAGING = packaging/.cache

include .ci/programs.mk .ci/steps.mk .ci/long.mk

DIST     ?= dist
RELEASED  = linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
# Linux also gets divvy-slim, and the full variant with the exporters for CloudWatch and MongoDB.
FULL = $(filter linux/%,$(RELEASED))
EXTENSION = $(if $(shell command -v npm),editors/vscode)
# All packaged files get the time of the commit, so that packages are reproducible.
PACK = cd packaging && $(GO) run . -version '$(VERSION)' -time $(shell git show -s --format=%ct 2>/dev/null || echo 0) -source .. -native ../divvy -repository '$(REPOSITORY)'

# Each platform adds about 3 GB to the build cache. CLEAR_CACHE=1 empties it after each.
release: build ## packages, archives, the image, the chart and the extension for VS Code in dist; see docs/install.md
	@./.ci/version $$(git tag --points-at HEAD 'v[0-9]*' 2>/dev/null) >/dev/null
	$(if $(EXTENSION),cd $(EXTENSION) && npm ci --ignore-scripts --no-audit --no-fund,@echo "npm is missing; the extension for VS Code is left out")
	@mkdir -p $(PACKAGING)
	@cp divvy $(PACKAGING)/divvy-$$($(GO) env GOHOSTOS)-$$($(GO) env GOHOSTARCH) # Go need not link it again
	@for platform in $(RELEASED); do \
	  export GOOS=$${platform%/*} GOARCH=$${platform#*/}; \
	  echo "build for $$platform"; \
	  $(BUILD) -ldflags '$(LDFLAGS)' -o $(PACKAGING)/divvy-$$GOOS-$$GOARCH ./cmd/divvy || exit 1; \
	  if [[ " $(FULL) " == *" $$platform "* ]]; then \
	    echo "build the slim and the full variant for $$platform"; \
	    $(BUILD) -ldflags '$(LDFLAGS)' -o $(PACKAGING)/divvy-slim-$$GOOS-$$GOARCH ./cmd/divvy-slim || exit 1; \
	    $(BUILD) -tags=mongodb,cloudwatch -ldflags '$(LDFLAGS)' -o $(PACKAGING)/divvy-full-$$GOOS-$$GOARCH ./cmd/divvy || exit 1; \
	  fi; \
	  $(if $(CLEAR_CACHE),$(GO) clean -cache || exit 1;) \
	done
	rm -rf $(DIST)
	$(PACK) -out '$(abspath $(DIST))' $(if $(EXTENSION),-extension ../$(EXTENSION)) \
	  $(foreach p,$(RELEASED),$(p)=.cache/divvy-$(subst /,-,$(p))) \
	  $(foreach p,$(FULL),$(p)=.cache/divvy-full-$(subst /,-,$(p)) $(p)=.cache/divvy-slim-$(subst /,-,$(p)))

package: build divvy-slim .cache/ci ## the same for this machine only, without the extension; make e2e then runs the image as Alloy's chart does
	rm -rf $(PACKAGING)/dist
	$(PACK) -out .cache/dist $$($(GO) env GOOS)/$$($(GO) env GOARCH)=../divvy{,-slim}
	cd packaging && $(TEST) -- -count=1 ./...

bench: ## compare divvy with vmagent and Prometheus on the same targets and receiver; BENCH= takes flags (-list, -scenario)
	./bench/run.sh $(BENCH)

bench-state: build kubeserver .cache/kube-state-metrics .cache/vmagent ## compare divvy with kube-state-metrics and vmagent; BENCH= takes flags (-pods, -namespaces)
	$(GO) test ./bench/kubestate -bench . -benchtime 1x -timeout 30m $(BENCH)

update: ## rewrite golden files; read the diff before committing it
	$(GO) test -short $$(grep -rlE 'flag.Bool\("update"|testkit/script"' --include='*_test.go' --exclude-dir='.?*' . | xargs dirname | sort -u) -update

pictures: build ## rewrite the pictures in docs/images; needs Chromium
	rm -f e2e/ui/screenshots/manual-*.png
	cd e2e/ui && $(GO) test -count=1 -v -run PicturesOfTheManual . -binary=../../divvy -history=3m
	for path in e2e/ui/screenshots/manual-*.png; do cp "$$path" "docs/images/$${path##*/manual-}" || exit 1; done

cover: ## coverage of the short tests, in cover.html
	$(GO) test -short -coverprofile=cover.out $(PACKAGES)
	$(GO) tool cover -html=cover.out -o cover.html

hooks: ## run make check before every commit
	git config core.hooksPath .githooks

fmt: ## format the code
	$(GOFMT) -w

goflags: ## print the GOFLAGS with which your own go commands share the build cache of make
	@echo "$$GOFLAGS"

clean: ## remove build outputs
	rm -rf divvy divvy-slim dist cover.out cover.html .cache bench/.cache e2e/kubeserver/.cache packaging/.cache editors/vscode/node_modules
