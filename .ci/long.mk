# The parts of make long. Each one also runs alone.

.PHONY: $(LONG_STEPS) fuzz

typecheck: ## other platforms and build tags
	$(GO) build -o .cache/typecheck ./testkit/ci/cmd/typecheck
	.cache/typecheck -tests -tags mongodb,cloudwatch
	for platform in $(filter-out linux/amd64,$(RELEASED)); do \
	  GOOS=$${platform%/*} GOARCH=$${platform#*/} .cache/typecheck -tests -tags mongodb,cloudwatch && \
	  GOOS=$${platform%/*} GOARCH=$${platform#*/} .cache/typecheck -tests || exit 1; \
	done

tagged: .cache/ci .cache/mongodb ## the tests of the exporters of the full variant; needs micromamba
	@$(TEST) -- -tags mongodb ./exporters/mongodb -mongod='$(CURDIR)/.cache/mongodb/bin/mongod'
	@$(TEST) -- -tags cloudwatch ./exporters/cloudwatch

faro: .cache/ci .cache/faro build ## faro.receiver with Faro's web SDK in Chromium; needs Node.js 26
	@cd e2e/ui && $(TEST) -- . -count=1 -run Faro -binary=../../divvy -faro=../../.cache/faro

neovim: .cache/ci .cache/neovim build ## divvy lsp in a real Neovim, with the settings of the manual; needs micromamba
	@$(TEST) -- ./editors -count=1 -binary=../divvy -nvim='$(CURDIR)/.cache/neovim/bin/nvim'

lint-heavy: ## vet and staticcheck for the modules that build servers
	@$(call LINT,e2e/kubeserver e2e/otelcol e2e/otelcol/loki bench/peers/otel)

race-rest: .cache/ci ## the race detector for the packages and tests that make race leaves out
	@$(RACE) -run '$(LARGE)' $(RACED)
	@$(RACE) $(filter-out $(RACED:./%=\%/divvy/%),$(PACKAGES))

# SEEDED are the packages whose tests do more in make long.
SEEDED = $(shell grep -rlE --include='*_test.go' --exclude-dir='.?*' --exclude-dir=e2e 'testenv\.(Pick|RequireLong)' . | xargs dirname | sort -u)

# The timeout leaves room for seeds-cluster, which takes almost an hour on a slow machine.
SEEDS = DIVVY_LONG=1 SIM_N=2000 $(TEST) -- -count=1 -timeout 90m

seeds-cluster: .cache/ci ## thousands of random histories of clusters, in virtual time
	@$(SEEDS) ./testkit/sim -skip ShortageOfCPU

starvation: .cache/ci build .cache/prometheus ## paused nodes, CPU limits, 100 real nodes and 250 simulated ones; needs an idle machine
	@$(SEEDS) ./testkit/sim -run ShortageOfCPU
	@$(LONG_E2E) -run 'StarvedCluster|AHundredNodes' -at-once 3

seeds-data: .cache/ci ## more seeds and larger sizes for the other packages
	@$(SEEDS) $(filter-out ./testkit/sim,$(SEEDED))

cortex: .cache/ci .cache/cortex ## rules, alert routes and tenants of remote write with a real Cortex
	@$(TEST) -- ./kube/rulesync ./metrics/remotewrite -count=1 -run Cortex -cortex='$(CURDIR)/.cache/cortex'

debian: package ## install the package on a bare Debian, and upgrade the first version; needs root
	@./packaging/debian
	@$(E2E) -run '^TestDebian' -debian=$(abspath $(PACKAGING))/debian \
	  -deb="$$(ls $(abspath $(PACKAGING))/dist/*.deb)" -deb-before="$$(ls $(abspath $(PACKAGING))/first/*.deb)"

LONG_E2E = DIVVY_LONG=1 $(E2E) -timeout 60m -alloy='$(abspath $(ALLOY))'

otelcol: .cache/ci build .cache/otelcol-contrib .cache/otelcol-loki ## the same files and input in the real Collector and in divvy
	@$(LONG_E2E) -run '^TestContribCollector'

# These tests need released builds.
WITH_RELEASES = Upgrade|Rollback|Released|UnreachableTargets

old-releases: .cache/ci programs $(RELEASES:%=.cache/divvy-%) ## the storage of all releases; clusters with 0.6.0, and rollbacks to it
	@$(LONG_E2E) -run '($(WITH_RELEASES)).*Slot' -at-once 7
	@$(LONG_E2E) -run '$(WITH_RELEASES)' -skip Slot -at-once 8

latency: .cache/ci build ## response times of OTLP during outages and reloads; needs an idle machine
	@$(E2E) -run '^TestOtel(DeadReceiversDoNotBlockClients|ReloadsUnderLoad)$$' -at-once 1 -quiet

soak-slots: .cache/ci programs ## the tests that count slots, with long faults and fifty nodes
	@$(LONG_E2E) -run Slot -skip 'Kubernetes|TwentyNodes|FiftyNodes|AHundredNodes|StarvedCluster|Overloaded|$(WITH_RELEASES)' -at-once 7 -changes -rolling 5 -pause 60s -split 90s
	@$(LONG_E2E) -run 'TwentyNodes|FiftyNodes' # they need both cores
	@$(LONG_E2E) -run Overloaded
	@$(LONG_E2E) -run 'Kubernetes.*Slot' -at-once 8 -api-outage 2m

# These tests run one after the other, so with them soak would exceed its hour on a slow machine.
INPUTS = EveryPlantedSecret|EveryValidExtremeValue

soak-inputs: .cache/ci build ## every component with extreme arguments, and with secrets while its server fails
	@$(LONG_E2E) -run '$(INPUTS)' -at-once 8

soak: .cache/ci package programs .cache/otelcol ## make e2e with outages of ten minutes, and more kills and reloads
	@$(LONG_E2E) -skip '$(INPUTS)|Slot|Kubernetes|Debian|Ageing|ContribCollector|$(WITH_RELEASES)' -image='$(IMAGE)' -at-once 8 -outage 10m -soak 10m -kills 50 -reloads 200

soak-kube: .cache/ci programs $(HELM) .cache/kube-state-metrics ## make kube with long faults, and the comparison with kube-state-metrics
	@$(LONG_E2E) -run Kubernetes -skip 'Slot|$(WITH_RELEASES)' -at-once 12 -long-trouble

ageing: .cache/ci build ## three nodes for 45 minutes, while all names and credentials change
	@$(LONG_E2E) -run '^TestAgeing$$'

# These commands differ between clusters; the defaults are for kind. The first gets the path of an
# image archive as its last argument, and the others get the name of a node.
CLUSTER_LOAD  ?= kind load image-archive
CLUSTER_STOP  ?= docker pause
CLUSTER_START ?= docker unpause

.PHONY: kubeconfig
kubeconfig:
	@test -n "$$KUBECONFIG" || { echo "set KUBECONFIG to the file of a test cluster; the tests stop one of its nodes" >&2; exit 1; }

# CLUSTER_IMAGE names an archive that make package has already built. The tests decide which of
# them run at once, so -parallel must not limit them.
cluster-test: kubeconfig .cache/ci .cache/workload .cache/divvy-$(LATEST_RELEASE) $(if $(CLUSTER_IMAGE),,package) ## the chart in the cluster of KUBECONFIG; needs helm and kubectl; CLUSTER_TEST= takes flags
	@DIVVY_LONG=1 $(TEST) -v -- ./e2e/cluster -count=1 -timeout 45m -parallel 16 \
	  -image="$$(ls $(abspath $(or $(CLUSTER_IMAGE),$(PACKAGING)/dist/*-image.tar)))" \
	  -released=../../.cache/divvy-$(LATEST_RELEASE) -workload=../../.cache/workload \
	  -released-chart="$$(./.ci/source $(LATEST_RELEASE))/deploy/helm/divvy" \
	  -load='$(CLUSTER_LOAD)' -stop='$(CLUSTER_STOP)' -start='$(CLUSTER_START)' $(CLUSTER_TEST)

FUZZ = ./.ci/fuzz $(or $(T),30s)

fuzz: ## fuzz every parser of external data for T each (default 30s); WITHOUT= names directories to skip
	@$(FUZZ) $(WITHOUT)

fuzz-1 fuzz-2 fuzz-3: fuzz-%: # a third of the targets each
	@PART=$*/3 $(FUZZ) $(WITHOUT)
