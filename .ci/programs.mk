# Programs that tests run beside divvy. The first build of each takes minutes.

KUBESERVER = e2e/kubeserver/.cache

RELEASES       = 0358601 c98868d a1fd3128 c0057338 0af2c69e 728785df
LATEST_RELEASE = $(lastword $(RELEASES))

.PHONY: programs kubeserver

# The compilers run here, before any test measures time.
programs: build divvy-slim kubeserver $(addprefix .cache/,custom prometheus promtool victoria-logs ckit profiled rebuilt-$(LATEST_RELEASE)) ## divvy, and the programs that tests run beside it

kubeserver: $(addprefix $(KUBESERVER)/,apiserver etcd kubelet)

# BUILD_TARGET writes the target, from any directory.
BUILD_TARGET = $(BUILD) -ldflags '-s -w' -o '$(CURDIR)/$@'

$(KUBESERVER)/apiserver:
	micromamba create -y -q -p '$(CURDIR)/$(KUBESERVER)/conda' -c conda-forge kubernetes-server=1.34.3
	ln -sf conda/bin/kube-apiserver $@

$(KUBESERVER)/%: e2e/kubeserver/go.mod e2e/kubeserver/%/main.go
	cd e2e/kubeserver && $(BUILD_TARGET) ./$*

.cache/prometheus .cache/promtool: .cache/%: e2e/prometheus/go.mod
	cd e2e/prometheus && $(BUILD_TARGET) -tags=remove_all_sd,enable_file_sd,enable_http_sd github.com/prometheus/prometheus/cmd/$*

.cache/victoria-logs: bench/peers/logs/go.mod
	cd bench/peers/logs && $(BUILD_TARGET) github.com/VictoriaMetrics/VictoriaLogs/app/victoria-logs

.cache/kube-state-metrics: bench/peers/kubestate/go.mod
	cd bench/peers/kubestate && $(BUILD_TARGET) k8s.io/kube-state-metrics/v2

# The releases of vmagent use cgo, for a faster zstd.
.cache/vmagent: bench/peers/go.mod
	cd bench/peers && CGO_ENABLED=1 $(BUILD_TARGET) github.com/VictoriaMetrics/VictoriaMetrics/app/vmagent

# Cortex needs this tag, as in its own Makefile. Without it the ingester panics at the first sample.
.cache/cortex: e2e/cortex/go.mod .ci/programs.mk
	cd e2e/cortex && $(BUILD_TARGET) -tags slicelabels github.com/cortexproject/cortex/cmd/cortex

.cache/otelcol: bench/peers/otel/go.mod $(wildcard bench/peers/otel/*.go)
	cd bench/peers/otel && $(BUILD_TARGET) .

.cache/otelcol-contrib: e2e/otelcol/go.mod $(wildcard e2e/otelcol/*.go)
	cd e2e/otelcol && $(BUILD_TARGET) .

.cache/otelcol-loki: e2e/otelcol/loki/go.mod $(wildcard e2e/otelcol/loki/*.go)
	cd e2e/otelcol/loki && $(BUILD_TARGET) .

.cache/mongodb:
	micromamba create -y -q -p '$(CURDIR)/$@' -c conda-forge mongodb

.cache/neovim:
	micromamba create -y -q -p '$(CURDIR)/$@' -c conda-forge nvim=0.12.2

HELM := $(or $(shell command -v helm),$(CURDIR)/.cache/helm/bin/helm)

$(CURDIR)/.cache/helm/bin/helm:
	micromamba create -y -q -p '$(CURDIR)/.cache/helm' -c conda-forge kubernetes-helm

.cache/faro:
	mkdir -p $@.new && cd $@.new && for name in sdk tracing; do \
	  tar -xzf "$$(npm pack --silent @grafana/faro-web-$$name@2.18.0)" --strip-components=3 package/dist/bundle || exit 1; \
	done
	mv $@.new $@

.cache/ckit: e2e/ckit/go.mod $(wildcard e2e/ckit/*.go)
	cd e2e/ckit && $(BUILD_TARGET) .

.cache/profiled: go.mod $(wildcard e2e/profiled/*.go)
	$(BUILD_TARGET) ./e2e/profiled

.PHONY: .cache/custom
.cache/custom:
	cd examples/custom && $(BUILD_TARGET) .

.PHONY: .cache/workload
.cache/workload:
	CGO_ENABLED=0 GOOS=linux $(BUILD_TARGET) ./e2e/cluster/cmd/workload

# A released build, from the history. It shares the compiled dependencies that have not changed.
.cache/divvy-%:
	source=$$(./.ci/source $*) && cd "$$source" && $(BUILD_TARGET) -buildvcs=false ./cmd/divvy

# The latest release with the current dependencies, for make ci.
.cache/rebuilt-$(LATEST_RELEASE): go.mod .ci/release.patch
	source=$$(./.ci/rebuilt-source $(LATEST_RELEASE)) && cd "$$source" && $(BUILD_TARGET) -buildvcs=false ./cmd/divvy
