# The steps of make test and make ci. Each one also runs alone.

.PHONY: format unit promises lint unit-heavy unit-rest race mixin chart manifests slots e2e kube ui

# PACKAGES are all packages except the end-to-end tests.
PACKAGES = $(shell $(GO) list ./... | grep -v /e2e)

# make test runs the LIGHT packages. HEAVY are all others, so no package can be in neither set.
LIGHT = $(shell $(GO) list $$(grep '^\./' .ci/light))
HEAVY = $(filter-out $(LIGHT),$(PACKAGES))

RACED ?= $(shell awk '/^[a-z]/ && $$2 != "long" { print "./" $$1 }' .ci/race)

# The detector crashes if two threads run timers of one synctest bubble at the same time
# (go.dev/issue/78156). It finds races by the order of events, so it needs only one thread.
RACE = CGO_ENABLED=1 $(TEST) -- -race -short -cpu 1

# These tests simulate large clusters or many series, which takes minutes under the detector.
# make unit runs them without it, and make race-rest with it.
LARGE := EveryNodeOfALargeCluster|ChangingLargeCluster|OwnersInALargeCluster|Beyond16Nodes|ClusterAtRest
LARGE := $(LARGE)|HundredsOfSingleSeries|HundredsOfRejectedTenants|CoverageOfSharedDiscovery|IdleTraffic
LARGE := $(LARGE)|LoadIsEvenAgain|RebalancedRepeatedly|OthersStayInConflict|CacheIsBoundedInBytes
LARGE := $(LARGE)|MergedIntoFewRequests|FoundWithFewRequests|FreshSamplesArriveAfterAConflict|SecondConflictLoses
LARGE := $(LARGE)|PoisonStreamsArrive|RecoveredSeriesLoseNothing|RateLimitsDoNotShrink|LokiDecodesEncodedRecords
LARGE := $(LARGE)|RejectedTenantDoesNotDelay|SamplesOfOneReplica|OutageBeyondWindow|RandomTemporaryRejections
LARGE := $(LARGE)|DeadlyTargetEndsAtMost|RetriedWithGrowingBackoff|RateLimitedPeerIsNotOvertaken
LARGE := $(LARGE)|ChangedPoolEqualsANewOne|RandomRemovalsDuringMoves

E2E   = $(TEST) -v -repeat-after-stall -- ./e2e -count=1 -binary=../divvy
IMAGE = $(wildcard $(abspath $(PACKAGING))/dist/*-image.tar)

# The tests of the binary that make test runs. None needs root, the Git history or another server.
PROMISES := JoiningCostsNoSlot|LeavingCostsNoSlot|RollingRestartCostsNoSlot|KillCostsAtMostOneSlot
PROMISES := $(PROMISES)|StaleDiscoveryCostsNoSlotAfterTheTakeover|LoadIsEvenedOutWithoutCostingASlot
PROMISES := $(PROMISES)|LocalityIsRolledOutAtNoSlot|DemoLosesNothingAndMissesNoSlot
PROMISES := $(PROMISES)|OutageLosesNothing|KillLosesNothingCommitted
PROMISES := $(PROMISES)|LogLinesArriveThroughKillsRotationsAndOutages|PausesOfAllNodesCostNoSlot
PROMISES := $(PROMISES)|DeadlyTargetIsSetAsideAndThenCostsNoSlot
PROMISED  = ^Test($(PROMISES))$$

# Steps of make test.

format: ## check the format of the code
	@wrong=$$($(GOFMT) -l) || exit 1; test -z "$$wrong" || { echo "run make fmt; it will format:"; echo "$$wrong"; exit 1; }

# This package mostly waits, so it starts first and runs beside the others.
WAITING = ./cluster/member

# REMAINING lists the tests that make unit has skipped or shortened.
REMAINING = .cache/remaining-tests

unit: .cache/ci ## the short tests of the packages in .ci/light
	@$(TEST) -save-remaining $(REMAINING) -- -short -p $(JOBS) $(WAITING) $(LIGHT)

promises: .cache/ci divvy-slim ## tests of divvy-slim for the promises of the README
	@$(TEST) -v -repeat-after-stall -- $(shell grep '^e2e/' .ci/light) -count=1 -binary=../divvy-slim -run '$(PROMISED)' -at-once 8

# Further steps of make ci.

# LINT runs vet and staticcheck in each module of its first argument.
LINT = staticcheck=$$($(GO) tool -n staticcheck) && for module in $(1); do \
	  echo "vet and staticcheck in $$module"; \
	  (cd $$module && $(GO) vet ./... && $(LINTER_ENV) "$$staticcheck" ./...) || exit 1; \
	done

lint: ## vet, staticcheck, the workflows and the list of linked modules
	@$(call LINT,. packaging e2e/ui e2e/ckit examples/custom)
	./.ci/workflows
	./.ci/modules

unit-heavy: .cache/ci kubeserver ## all tests of the packages that make unit leaves out
	@$(TEST) -- -p $(JOBS) -timeout 30m $(HEAVY)

unit-rest: .cache/ci kubeserver ## the tests that make unit has skipped or shortened
	@$(TEST) -remaining $(REMAINING) -- -p $(JOBS)

race: .cache/ci ## short tests under the race detector, for the packages in .ci/race or in RACED=
	@$(RACE) -p 3 -skip '$(LARGE)' $(RACED)

MIXIN = deploy/mixin

mixin: .cache/promtool ## test each alert, both firing and not firing
	.cache/promtool check rules $(MIXIN)/alerts.yaml $(MIXIN)/rules.yaml
	.cache/promtool test rules $(MIXIN)/alerts_test.yaml

CHART = ./e2e/helm -count=1 -helm='$(HELM)'

chart: .cache/ci build $(HELM) ## lint the Helm chart, and validate its configurations; needs Helm or micromamba
	@$(TEST) -- $(CHART)

manifests: build $(HELM) ## rewrite deploy/kubernetes from the chart
	$(GO) test $(CHART) -run Manifests -rewrite

# The tests of e2e run in five groups, one after the other. Tests that count slots have
# Slot in their names, and API servers need so much CPU time that they would delay scrapes.
# A node uses about 5 % of a core in its first half minute, which limits -at-once.

# The first test also profiles twenty processes. Beside eight others, it saturates two slow cores,
# and scrapes are up to a second late.
UPGRADES = ^Test(RollingUpgradeAndBackCostsNoSlot|LocalityIsRolledOutByAnUpgradeAtNoSlot)$$

slots: .cache/ci programs ## the tests that count slots
	@$(E2E) -run Slot -skip 'Kubernetes|$(PROMISED)|$(UPGRADES)' -timeout 15m -at-once 7
	@$(E2E) -run '$(UPGRADES)' -timeout 15m
	@$(E2E) -run '^TestKubernetesChangesCostNoSlot$$' -timeout 15m -at-once 7

e2e: .cache/ci programs ## the other tests of the built binary; needs make package
	@$(E2E) -skip 'Slot|Kubernetes|Debian|$(PROMISED)' -timeout 30m -at-once 10 -image='$(IMAGE)'

kube: .cache/ci programs $(HELM) ## the other tests with a real Kubernetes API server
	@$(E2E) -run Kubernetes -skip Slot -timeout 20m -at-once 12

ui: .cache/ci build ## the pages of real nodes in Chromium; screenshots in e2e/ui/screenshots
	@cd e2e/ui && $(TEST) -v -repeat-after-stall -- . -count=1 -binary=../../divvy
