# The steps of make test and make long. Each one also runs alone.

# PACKAGES are all packages except the end-to-end tests.
PACKAGES = $(shell $(GO) list ./... | grep -v /e2e)

# make race covers the packages that use goroutines, locks or HTTP, and otel. It leaves
# the others to make long, as well as the packages that link Kubernetes or cloud clients,
# because the detector needs every dependency compiled again.
HEAVY = cmd/divvy cmd/divvy/fleet components $(addprefix components/,exporter finders kubernetes loki otelcol) convert examples \
  discovery/kubelet fleet/lookup fleet/lookup/kube logs/kube logs/kubeevents logs/podlogs otel/detect otel/members rules \
  kube $(addprefix kube/,attributes watch operator operator/refs operator/sources operator/translate)
CONCURRENT = $(shell $(GO) list -f '{{.ImportPath}} {{join .Imports " "}} ' ./... | \
  awk '$$1 !~ /\/(e2e|bench|internal)/ && / (sync|sync\/atomic|context|net\/http) / || $$1 ~ /divvy\/(otel|internal\/(writer|httpsend|listener|supervise))/ { print $$1 }')
RACED ?= $(filter-out $(addprefix %/divvy/,$(HEAVY)),$(CONCURRENT))
RACE   = CGO_ENABLED=1 $(TEST) -- -race -short

# These tests simulate large clusters or many series, which takes minutes under the detector.
# make unit runs them without it, and make race-rest with it.
LARGE := EveryNodeOfALargeCluster|ChangingLargeCluster|OwnersInALargeCluster|Beyond16Nodes|ClusterAtRest
LARGE := $(LARGE)|HundredsOfSingleSeries|HundredsOfRejectedTenants|CoverageOfSharedDiscovery|IdleTraffic
LARGE := $(LARGE)|LoadIsEvenAgain|RebalancedRepeatedly|OthersStayInConflict|CacheIsBoundedInBytes

E2E   = $(TEST) -v -repeat-after-stall -- ./e2e -count=1 -binary=../divvy
IMAGE = $(wildcard $(abspath $(PACKAGING))/dist/*-image.tar)

# Steps of make test.

format:
	@wrong=$$($(GOFMT) -l) || exit 1; test -z "$$wrong" || { echo "run make fmt; it will format:"; echo "$$wrong"; exit 1; }

# LINT runs vet and staticcheck in each module of its first argument.
LINT = staticcheck=$$($(COMPILE) tool -n staticcheck) && for module in $(1); do \
	  echo "vet and staticcheck in $$module"; \
	  (cd $$module && $(COMPILE) vet ./... && $(FAST_GC) "$$staticcheck" ./...) || exit 1; \
	done

lint: format ## gofmt, vet, staticcheck, the workflows and the list of linked modules
	@$(call LINT,. packaging e2e/ui e2e/ckit internal/tools)
	./.ci/workflows
	./.ci/modules

api: .cache/ci ## the exported Go API against the released builds
	@cd internal/tools && $(TEST) -- -count=1 ./...
	./.ci/api

# These packages mostly wait, so they start first and run beside the others.
WAITING = ./fleet/member ./cmd/divvy

unit: .cache/ci kubeserver ## the tests of all packages
	@$(TEST) -- -p 4 $(WAITING) $(PACKAGES)

race: .cache/ci ## short tests under the race detector; RACED= names the packages
	@$(RACE) -p 3 -skip '$(LARGE)' $(RACED)

MIXIN = deploy/mixin

mixin: .cache/promtool ## test each alert, both firing and not firing
	.cache/promtool check rules $(MIXIN)/alerts.yaml $(MIXIN)/rules.yaml
	.cache/promtool test rules $(MIXIN)/alerts_test.yaml

# The tests of e2e run in four groups, one after the other. Tests that count slots have
# Slot in their names, and API servers need so much CPU time that they would delay scrapes.
# A node uses about 5 % of a core in its first half minute, which limits -at-once.

slots: .cache/ci programs ## the tests that count slots, with the machine to themselves
	@$(E2E) -run Slot -skip Kubernetes -timeout 15m -at-once 9

kube-slots: .cache/ci programs ## the same with a real Kubernetes API server; make long runs these tests
	@$(E2E) -run 'Kubernetes.*Slot|Slot.*Kubernetes' -timeout 15m -at-once 8

e2e: .cache/ci programs ## the other tests of the built binary; needs make package
	@$(E2E) -skip 'Slot|Kubernetes|Debian' -timeout 20m -at-once 8 -image='$(IMAGE)'

kube: .cache/ci programs ## the other tests with a real Kubernetes API server
	@$(E2E) -run Kubernetes -skip Slot -timeout 20m -at-once 12

ui: .cache/ci build ## the pages of real nodes in Chromium; screenshots in e2e/ui/screenshots
	@cd e2e/ui && $(TEST) -v -repeat-after-stall -- . -count=1 -binary=../../divvy

# Steps of make long.

typecheck: ## other platforms and build tags
	$(GO) build -o .cache/typecheck ./internal/ci/cmd/typecheck
	.cache/typecheck -tests -tags mongodb,cloudwatch
	for platform in $(filter-out linux/amd64,$(RELEASED)); do \
	  GOOS=$${platform%/*} GOARCH=$${platform#*/} .cache/typecheck -tags mongodb,cloudwatch && \
	  GOOS=$${platform%/*} GOARCH=$${platform#*/} .cache/typecheck || exit 1; \
	done

tagged: .cache/ci .cache/mongodb ## the tests of the exporters of the full variant; needs micromamba
	@$(TEST) -- -tags mongodb ./exporters/mongodb -mongod='$(CURDIR)/.cache/mongodb/bin/mongod'
	@$(TEST) -- -tags cloudwatch ./exporters/cloudwatch

faro: .cache/ci .cache/faro build ## faro.receiver with Faro's web SDK in Chromium; needs npm
	@cd e2e/ui && $(TEST) -- . -count=1 -run Faro -binary=../../divvy -faro=../../.cache/faro

lint-heavy: ## vet and staticcheck for the modules that build servers
	@$(call LINT,e2e/kubeserver bench/peers/otel)

race-rest: .cache/ci ## the race detector for the packages and tests that make race leaves out
	@$(RACE) -run '$(LARGE)' $(RACED)
	@$(RACE) $(filter-out $(RACED),$(PACKAGES))

seeds: .cache/ci ## thousands of seeds and the largest clusters, in virtual time
	@DIVVY_LONG=1 SIM_N=2000 $(TEST) -- -count=1 -timeout 90m \
	  $$(grep -rl --include='*_test.go' --exclude-dir='.?*' --exclude-dir=e2e '/internal/long"' . | xargs dirname | sort -u)

cortex: .cache/ci .cache/cortex ## rules and alert routes with a real Cortex
	@$(TEST) -- ./rules -count=1 -run Cortex -cortex='$(CURDIR)/.cache/cortex'

debian: package ## install the package on a bare Debian, and upgrade the first version; needs root
	@./packaging/debian
	@$(E2E) -run '^TestDebian' -debian=$(abspath $(PACKAGING))/debian \
	  -deb="$$(ls $(abspath $(PACKAGING))/dist/*.deb)" -deb-before="$$(ls $(abspath $(PACKAGING))/first/*.deb)"

LONG_E2E = DIVVY_LONG=1 $(E2E) -timeout 90m -alloy='$(abspath $(ALLOY))'

soak-slots: .cache/ci programs .cache/divvy-0358601 ## make slots with long faults, fifty nodes and the first version
	@$(LONG_E2E) -run Slot -skip 'Kubernetes|TwentyNodes|FiftyNodes|Overloaded' -at-once 7 -changes -rolling 5 -pause 60s -split 90s
	@$(LONG_E2E) -run 'TwentyNodes|FiftyNodes' # they need both cores
	@$(LONG_E2E) -run Overloaded
	@$(LONG_E2E) -run 'Kubernetes.*Slot' -at-once 8 -api-outage 2m

soak: .cache/ci package programs .cache/otelcol ## make e2e with outages of ten minutes, and more kills and reloads
	@$(LONG_E2E) -skip 'Slot|Kubernetes|Debian' -image='$(IMAGE)' -at-once 8 -outage 10m -soak 10m -kills 50 -reloads 200
	@$(LONG_E2E) -run Kubernetes -skip Slot -at-once 12 -long-trouble

fuzz: ## fuzz every parser of external data for T each (default 30s); WITHOUT= names directories to skip
	@./.ci/fuzz $(or $(T),30s) $(WITHOUT)
