# Programs that tests run beside divvy. The first build of each takes minutes.

KUBESERVER = e2e/kubeserver/.cache

# The compilers run here, before any test measures time.
programs: build kubeserver $(addprefix .cache/,prometheus promtool victoria-logs ckit profiled divvy-c98868d) ## divvy, and the programs that tests run beside it

kubeserver: $(addprefix $(KUBESERVER)/,apiserver etcd kubelet)

# BUILD writes the target, from any directory.
BUILD = $(COMPILE) build -ldflags '-s -w' -o '$(CURDIR)/$@'

$(KUBESERVER)/%: e2e/kubeserver/go.mod e2e/kubeserver/%/main.go
	cd e2e/kubeserver && $(BUILD) ./$*

.cache/prometheus .cache/promtool: .cache/%: e2e/prometheus/go.mod
	cd e2e/prometheus && $(BUILD) -tags remove_all_sd,enable_file_sd,enable_http_sd github.com/prometheus/prometheus/cmd/$*

.cache/victoria-logs: bench/peers/logs/go.mod
	cd bench/peers/logs && $(BUILD) github.com/VictoriaMetrics/VictoriaLogs/app/victoria-logs

.cache/cortex: e2e/cortex/go.mod
	cd e2e/cortex && $(BUILD) github.com/cortexproject/cortex/cmd/cortex

.cache/otelcol: bench/peers/otel/go.mod $(wildcard bench/peers/otel/*.go)
	cd bench/peers/otel && $(BUILD) .

.cache/mongodb:
	micromamba create -y -q -p '$(CURDIR)/$@' -c conda-forge mongodb

.cache/faro:
	mkdir -p $@.new && cd $@.new && for name in sdk tracing; do \
	  tar -xzf "$$(npm pack --silent @grafana/faro-web-$$name@2.13.0)" --strip-components=3 package/dist/bundle || exit 1; \
	done
	mv $@.new $@

.cache/ckit: e2e/ckit/go.mod $(wildcard e2e/ckit/*.go)
	cd e2e/ckit && $(BUILD) .

.cache/profiled: go.mod $(wildcard e2e/profiled/*.go)
	$(BUILD) ./e2e/profiled

# A released build, from the history. It shares the compiled dependencies that have not changed.
.cache/divvy-%:
	source=$$(./.ci/source $*) && cd "$$source" && $(BUILD) -buildvcs=false ./cmd/divvy
