# divvy: make help lists what there is.
SHELL := /bin/bash

GO      ?= go
VERSION ?= $(shell ./.ci/version)
COMMIT  ?= $(shell git rev-parse --short HEAD 2>/dev/null || echo unknown)
DATE    ?= $(shell TZ=UTC git show -s --date=format-local:%Y-%m-%dT%H:%M:%SZ --format=%cd 2>/dev/null)
# The second version is for libraries that read theirs before main does anything.
LDFLAGS  = -s -w -X main.version=$(VERSION) -X main.commit=$(COMMIT) -X main.date=$(DATE) \
  -X github.com/prometheus/common/version.Version=$(VERSION)
export CGO_ENABLED ?= 0

# A released binary names no folder of the machine that built it. make test leaves
# the flag out, since with it every dependency is compiled a second time.
TRIM ?= -trimpath

# Packages of the quick loop: all but the tests over real processes.
PACKAGES = $(shell $(GO) list ./... | grep -v /e2e)

# GOFMT runs gofmt on all Go files, also where there is no git, as in an unpacked
# archive. Folders such as .cache are left out.
GOFMT = find . -name '.?*' -prune -o -name '*.go' -print0 | xargs -0 gofmt

.DEFAULT_GOAL := help
.PHONY: help build release package debian demo check lint test race e2e kube kubeserver ui mixin fuzz bench update hooks fmt cover clean

help: ## list the targets
	@grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | awk -F ':.*## ' '{printf "  %-10s %s\n", $$1, $$2}'

build: ## build ./divvy
	$(GO) build $(TRIM) -ldflags '$(LDFLAGS)' -o divvy ./cmd/divvy

demo: build ## targets, three nodes and a receiver in your terminal; DEMO= takes flags
	./divvy demo $(DEMO)

check: lint ## what a commit needs: format, vet, staticcheck, architecture, short tests
	$(GO) test -vet=off -short $(PACKAGES)

lint: ## check without the tests
	@wrong=$$($(GOFMT) -l) || exit 1; test -z "$$wrong" || { echo "run make fmt; it will format:"; echo "$$wrong"; exit 1; }
	$(GO) vet ./...
	$(GO) tool staticcheck ./...

# Packages that link every exporter, every way of discovery or the OpenTelemetry Collector.
# The race detector has all that it runs compiled a second time, which takes too long for
# those trees.
LINKS_ALL = cmd/divvy components components/exporter components/finders components/otelcol convert examples metrics/otlp otel \
  $(addprefix otel/,balance batch detect export hostinfo spanlogs spanmetrics)
RACED ?= $(filter-out $(addprefix %/,$(LINKS_ALL)),$(PACKAGES))

race: ## short tests under the race detector (wants a C compiler); RACED= names other packages
	@GO=$(GO) ./.ci/race $(RACED)

test: export TRIM =
# New fuzz inputs are random, so make test runs only those that are kept: it must not fail on
# one change for what another one brought. Run make fuzz on its own, before a release at least.
test: ## everything but new fuzzing: check, race detector, fuzz corpora, real processes
	@./.ci/install
	$(MAKE) lint
	$(MAKE) race
	@$(MAKE) kubeserver || echo "there is no API server: what needs one is skipped"
	$(GO) test -vet=off $(PACKAGES)
	$(MAKE) mixin
	$(MAKE) package
	$(MAKE) e2e
	$(MAKE) kube
	$(MAKE) ui

DIST     ?= dist
RELEASED  = linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
PACKAGING = packaging/.cache
# All packed files get the time of the commit, so that packing them again gives the same bytes.
PACK = cd packaging && $(GO) run . -version '$(VERSION)' -time $(shell git show -s --format=%ct 2>/dev/null || echo 0) -source .. -native ../divvy

release: build ## packages, archives and the image of all platforms in dist; see docs/install.md
	@mkdir -p $(PACKAGING)
	@cp divvy $(PACKAGING)/divvy-$$($(GO) env GOHOSTOS)-$$($(GO) env GOHOSTARCH) # Go need not link it again
	@for platform in $(RELEASED); do \
	  echo "build for $$platform"; \
	  GOOS=$${platform%/*} GOARCH=$${platform#*/} $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o $(PACKAGING)/divvy-$${platform%/*}-$${platform#*/} ./cmd/divvy || exit 1; \
	done
	rm -rf $(DIST)
	$(PACK) -out '$(abspath $(DIST))' $(foreach p,$(RELEASED),$(p)=.cache/divvy-$(subst /,-,$(p)))

package: build ## the same for this machine only; make e2e then runs the image as Alloy's chart does
	rm -rf $(PACKAGING)/dist
	$(PACK) -out .cache/dist $$($(GO) env GOOS)/$$($(GO) env GOARCH)=../divvy
	cd packaging && $(GO) vet ./... && $(GO) test -vet=off -count=1 ./...

debian: package ## install the package on a bare Debian, and upgrade the first version; needs root
	@GO=$(GO) ./packaging/debian
	@GO=$(GO) ./.ci/e2e -run '^TestDebian' -binary=../divvy -debian=$(abspath $(PACKAGING))/debian \
	  -deb="$$(ls $(abspath $(PACKAGING))/dist/*.deb)" -deb-before="$$(ls $(abspath $(PACKAGING))/first/*.deb)"

VICTORIALOGS = bench/.cache/victoria-logs

$(VICTORIALOGS): bench/peers/logs/go.mod
	cd bench/peers/logs && CGO_ENABLED=0 $(GO) build $(TRIM) -ldflags '-s -w' -o ../../.cache/victoria-logs github.com/VictoriaMetrics/VictoriaLogs/app/victoria-logs

PROMETHEUS = bench/.cache/prometheus

$(PROMETHEUS): bench/peers/go.mod
	cd bench/peers && CGO_ENABLED=0 $(GO) build $(TRIM) -tags remove_all_sd,enable_file_sd,enable_http_sd -ldflags '-s -w' -o ../../$@ github.com/prometheus/prometheus/cmd/prometheus

e2e: build ## the built binary, driven from outside
	@$(MAKE) $(VICTORIALOGS) || echo "there is no VictoriaLogs: what needs it is skipped"
	@$(MAKE) $(PROMETHEUS) || echo "there is no Prometheus: what needs it is skipped"
	@GO=$(GO) ./.ci/e2e -skip '^TestKubernetes' -binary=../divvy -image='$(wildcard $(abspath $(PACKAGING))/dist/*-image.tar)'

KUBESERVER = e2e/kubeserver/.cache

$(KUBESERVER)/%: e2e/kubeserver/go.mod e2e/kubeserver/%/main.go
	cd e2e/kubeserver && CGO_ENABLED=0 $(GO) build $(TRIM) -ldflags '-s -w' -o .cache/$* ./$*

kubeserver: $(KUBESERVER)/apiserver $(KUBESERVER)/etcd $(KUBESERVER)/kubelet ## kube-apiserver, etcd and logs of a kubelet, for tests; the first time takes minutes

kube: build ## three nodes before a real Kubernetes API server
	@$(MAKE) kubeserver || echo "there is no API server: what needs one is skipped"
	@GO=$(GO) ./.ci/e2e -run '^TestKubernetes' -binary=../divvy

ui: build ## the pages of real nodes in Chromium; pictures in e2e/ui/screenshots
	cd e2e/ui && $(GO) vet ./... && $(GO) test -vet=off -count=1 -timeout 10m -v ./... -binary=../../divvy | grep -vE '^=== (RUN|PAUSE|CONT)' ; exit $${PIPESTATUS[0]}

PROMTOOL = bench/.cache/promtool
MIXIN    = deploy/mixin

$(PROMTOOL): bench/peers/go.mod
	cd bench/peers && CGO_ENABLED=0 $(GO) build $(TRIM) -tags remove_all_sd -ldflags '-s -w' -o ../../$@ github.com/prometheus/prometheus/cmd/promtool

mixin: $(PROMTOOL) ## alerts, each both ways; the first time builds promtool, which takes minutes
	$(PROMTOOL) check rules $(MIXIN)/alerts.yaml $(MIXIN)/rules.yaml
	$(PROMTOOL) test rules $(MIXIN)/alerts_test.yaml

fuzz: ## fuzz every reader of foreign bytes for T each (default 30s); WITHOUT= names folders to leave out
	@GO=$(GO) ./.ci/fuzz $(or $(T),30s) $(WITHOUT)

bench: ## divvy beside vmagent and Prometheus: one fleet, one sink, one table; BENCH= takes flags (-list, -scenario)
	./bench/run.sh $(BENCH)

update: ## rewrite golden files; read the diff before committing it
	$(GO) test -short $$(grep -rlE 'flag.Bool\("update"|internal/script"' --include='*_test.go' . | xargs dirname | sort -u) -update

cover: ## coverage of the quick loop, in cover.html
	$(GO) test -short -coverprofile=cover.out $(PACKAGES)
	$(GO) tool cover -html=cover.out -o cover.html

hooks: ## run make check before every commit
	git config core.hooksPath .githooks

fmt: ## format the code
	$(GOFMT) -w

clean: ## remove what was built
	rm -rf divvy dist cover.out cover.html .cache bench/.cache e2e/kubeserver/.cache packaging/.cache
