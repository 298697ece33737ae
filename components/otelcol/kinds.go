// Package otelcol adapts components of the OpenTelemetry Collector ("upstream") to the pipeline.
// They need no individual adapters: the arguments are derived from the upstream configuration (see
// schema), and package otel/runner runs the component.
//
//	factory's default configuration ─► schema ─► type of the arguments
//	block ─► arguments ─► values ─► factory's configuration ─► its own checks
//
// To add a component, add it to listCollectorKinds and add its documented arguments to
// testdata/arguments.tsv. The tests then show which exceptions it needs.
package otelcol

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/open-telemetry/opentelemetry-collector-contrib/connector/countconnector"
	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/bearertokenauthextension"
	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/headerssetterextension"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/attributesprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/probabilisticsamplerprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/resourceprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/spanprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/tailsamplingprocessor"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/exporter/debugexporter"
	"go.opentelemetry.io/collector/processor/memorylimiterprocessor"
	"go.opentelemetry.io/collector/receiver"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/otel/batch"
	"github.com/divvy-collector/divvy/otel/exporters"
	"github.com/divvy-collector/divvy/otel/hostinfo"
	"github.com/divvy-collector/divvy/otel/memorylimit"
	"github.com/divvy-collector/divvy/otel/otlpclient"
	"github.com/divvy-collector/divvy/otel/receivers"
	"github.com/divvy-collector/divvy/otel/resourcedetection"
	"github.com/divvy-collector/divvy/otel/spanlogs"
	"github.com/divvy-collector/divvy/otel/spanmetrics"
	"github.com/divvy-collector/divvy/otel/statements"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A kind describes one upstream component type.
type kind struct {
	name          string
	factory       func() component.Factory
	compiles      bool               // parses expressions on creation, so validation must create it
	hasQueue      bool               // a store.Store replaces the upstream queue
	holdsData     bool               // keeps data or state across requests, so each tenant has its own instance
	isTailSampler bool               // keeps spans in memory for long, so a store.Journal precedes it
	isBalancer    bool               // is implemented by balancer: see balancerConfig
	check         func(values) error // finds errors that upstream misses; may be nil
	adjust        func(values)       // rewrites arguments that have another form upstream; may be nil
	schema        func() *schema

	describeConfig func() reflect.Type // replaces the type of the upstream configuration in schema; may be nil
	isClient       bool                // a receiver that fetches its data, and opens no port
	traits         kinds.Traits        // in addition to those that declareRole derives
	needsNetwork   bool                // a processor that queries other services
	isAdded        bool                // comes from a user's program, so its side effects and the meaning of its settings are unknown
	isSingleton    bool                // has a clustering block: see singleInstance

	// reader replaces factory for a receiver that can read again.
	reader func(*receivers.Positions) receiver.Factory

	makesTotals     bool // counts its input, so each node of a cluster has its own series
	pairsSpans      bool // is a clusteredGraph in a cluster
	delegatesDeltas bool // has a deltaBypass
	preservesDeltas bool // passes metrics on unchanged, so a deltaBypass may precede it
}

// listCollectorKinds returns the component types with derived arguments, and sets the feature gates
// that they need.
func listCollectorKinds() []*kind {
	setFeatureGates()

	return append([]*kind{
		{name: "otelcol.auth.basic", factory: adaptFactory(newBasicAuthFactory)},
		{name: "otelcol.auth.bearer", factory: adaptFactory(bearertokenauthextension.NewFactory)},
		{name: "otelcol.auth.headers", factory: adaptFactory(headerssetterextension.NewFactory)},
		{name: "otelcol.auth.oauth2", factory: adaptFactory(newOAuth2Factory)},
		{name: "otelcol.auth.sigv4", factory: adaptFactory(newSigV4Factory)},
		{name: "otelcol.exporter.debug", factory: adaptFactory(debugexporter.NewFactory)},
		{name: "otelcol.exporter.file", factory: exporters.File},
		{
			name:     "otelcol.exporter.kafka",
			factory:  exporters.Kafka,
			hasQueue: true,
			compiles: true,
			adjust:   adjustKafkaExporter,
			check:    checkKafkaSignals,
		},
		{name: "otelcol.exporter.loadbalancing", factory: adaptFactory(newBalancerFactory), isBalancer: true},
		{name: "otelcol.exporter.nop", factory: exporters.Nop},
		{name: "otelcol.exporter.otlp", factory: otlpclient.GRPC, hasQueue: true},
		{name: "otelcol.exporter.otlphttp", factory: otlpclient.HTTP, hasQueue: true},
		describePrometheusServer(),
		{name: "otelcol.exporter.syslog", factory: exporters.Syslog, hasQueue: true, check: checkSyslogEndpoint},
		{name: "otelcol.exporter.zipkin", factory: exporters.Zipkin, hasQueue: true},
		{name: "otelcol.processor.attributes", factory: adaptFactory(attributesprocessor.NewFactory), compiles: true},
		{name: "otelcol.processor.batch", factory: adaptFactory(batch.NewFactory), preservesDeltas: true},
		{name: "otelcol.processor.cumulativetodelta", factory: newCumulativeToDelta, compiles: true, holdsData: true},
		{name: "otelcol.processor.deltatocumulative", factory: newDeltaToCumulative, delegatesDeltas: true, holdsData: true},
		{
			name:     "otelcol.processor.filter",
			factory:  statements.NewFilterFactory,
			adjust:   rewriteOTTL,
			compiles: true,
			traits:   kinds.HasStatements,
		},
		{name: "otelcol.processor.groupbyattrs", factory: adaptFactory(memorylimit.GroupByAttributes)},
		{name: "otelcol.processor.interval", factory: newInterval, holdsData: true},
		{name: "otelcol.processor.memory_limiter", factory: adaptFactory(memorylimiterprocessor.NewFactory)},
		{name: "otelcol.processor.metric_start_time", factory: newMetricStartTime, holdsData: true},
		{
			name:     "otelcol.processor.probabilistic_sampler",
			factory:  adaptFactory(probabilisticsamplerprocessor.NewFactory),
			compiles: true,
		},
		{name: "otelcol.processor.redaction", factory: adaptFactory(newRedactionFactory), compiles: true},
		{name: "otelcol.processor.resource", factory: adaptFactory(resourceprocessor.NewFactory), compiles: true},
		{name: "otelcol.processor.resourcedetection", factory: newDetectionFactory, needsNetwork: true},
		{name: "otelcol.processor.span", factory: adaptFactory(spanprocessor.NewFactory), compiles: true},
		{
			name:          "otelcol.processor.tail_sampling",
			factory:       adaptFactory(tailsamplingprocessor.NewFactory),
			compiles:      true,
			holdsData:     true,
			isTailSampler: true,
			adjust:        rewriteOTTL,
			check:         checkPolicies,
		},
		{
			name:     "otelcol.processor.transform",
			factory:  statements.NewTransformFactory,
			adjust:   rewriteOTTL,
			compiles: true,
			traits:   kinds.HasStatements,
		},
		{name: "otelcol.storage.file", factory: adaptFactory(newFileStorageFactory), traits: kinds.StoresPositions},
	}, slices.Concat(listConnectorKinds(), listReceiverKinds())...)
}

func listConnectorKinds() []*kind {
	return []*kind{
		{
			name:        "otelcol.connector.count",
			factory:     adaptFactory(countconnector.NewFactory),
			adjust:      rewriteOTTL,
			makesTotals: true,
		},
		{name: "otelcol.connector.host_info", factory: adaptFactory(hostinfo.NewFactory), holdsData: true},
		{
			name:        "otelcol.connector.servicegraph",
			factory:     adaptFactory(memorylimit.ServiceGraph),
			adjust:      keepServiceGraphDefaults,
			holdsData:   true,
			makesTotals: true,
			pairsSpans:  true,
		},
		{name: "otelcol.connector.spanlogs", factory: adaptFactory(spanlogs.NewFactory)},
		{
			name:        "otelcol.connector.spanmetrics",
			factory:     adaptFactory(spanmetrics.NewFactory),
			holdsData:   true,
			makesTotals: true,
		},
	}
}

func listReceiverKinds() []*kind {
	all := []*kind{
		{
			name:     "otelcol.receiver.filelog",
			reader:   receivers.FileLog,
			traits:   kinds.OnlyReads,
			compiles: true,
			isClient: true,
		},
		{name: "otelcol.receiver.fluentforward", factory: adaptFactory(receivers.FluentForward)},
		{
			name:           "otelcol.receiver.hostmetrics",
			factory:        adaptFactory(receivers.HostMetrics),
			describeConfig: describeHostMetrics,
			adjust:         keepCPUDefaults,
			traits:         kinds.OnlyReads,
			compiles:       true,
			isClient:       true,
		},
		{name: "otelcol.receiver.jaeger", factory: adaptFactory(receivers.Jaeger)},
		{
			name:     "otelcol.receiver.journald",
			reader:   receivers.Journald,
			traits:   kinds.OnlyReads,
			compiles: true,
			isClient: true,
		},
		{
			name:        "otelcol.receiver.k8s_cluster",
			factory:     adaptFactory(receivers.KubernetesCluster),
			traits:      kinds.OnlyReads,
			isClient:    true,
			isSingleton: true,
		},
		{
			name:        "otelcol.receiver.k8sobjects",
			reader:      newObjectsFactory,
			check:       checkObjects,
			traits:      kinds.OnlyReads | kinds.IsIrregular,
			isClient:    true,
			isSingleton: true,
		},
		{name: "otelcol.receiver.kafka", factory: adaptFactory(receivers.Kafka), compiles: true, isClient: true},
		{
			name:     "otelcol.receiver.kubeletstats",
			factory:  adaptFactory(receivers.KubeletStats),
			adjust:   removeVolumeAttributes,
			check:    checkKubeletStats,
			traits:   kinds.OnlyReads,
			isClient: true,
		},
		{name: "otelcol.receiver.otlp", factory: adaptFactory(receivers.OTLP)},
		{name: "otelcol.receiver.syslog", factory: adaptFactory(receivers.Syslog), compiles: true},
		{name: "otelcol.receiver.tcplog", factory: adaptFactory(receivers.TCPLog), compiles: true},
		{name: "otelcol.receiver.zipkin", factory: adaptFactory(receivers.Zipkin)},
	}

	for _, k := range all {
		if k.reader != nil {
			k.factory = k.bindReader(receivers.NewPositions("")) // for validation, which starts no receiver
			k.traits |= kinds.StoresPositions
		}
	}
	return all
}

// bindReader returns the factory of a receiver that keeps its progress in p.
func (k *kind) bindReader(p *receivers.Positions) func() component.Factory {
	return func() component.Factory { return k.reader(p) }
}

// adaptFactory converts the result type of f to component.Factory.
func adaptFactory[F component.Factory](f func() F) func() component.Factory {
	return func() component.Factory { return f() }
}

// newDetectionFactory returns the factory of the resourcedetection processor for this machine.
func newDetectionFactory() component.Factory {
	return resourcedetection.NewFactory(resourcedetection.Machine{
		Getenv:            os.Getenv,
		Kubernetes:        loadAPIConfig,
		KubeconfigContext: loadKubeconfigContext,
		Metadata:          "http://169.254.169.254",
		AlibabaMetadata:   "http://100.100.100.200",
		ScalewayMetadata:  "http://169.254.42.42",
		TencentMetadata:   "http://metadata.tencentyun.com",
	})
}

// Kinds returns every component of the namespace, in the order of the manual.
func Kinds() []kinds.Kind {
	all := []kinds.Kind{
		exporterLoki(),
		exporterPrometheus(),
		extensionHealthCheck(),
		extensionPprof(),
		extensionTelemetry(),
		processorDiscovery(),
		processorK8sAttributes(),
		receiverLoki(),
		receiverPrometheus(),
	}
	for _, k := range listCollectorKinds() {
		all = append(all, k.toComponentKind())
	}

	for i := range all {
		all[i].Signals = listSignals(all[i].Name)
	}
	slices.SortFunc(all, func(a, b kinds.Kind) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// cachesCredentials reports whether the component needs an update to read its credentials again.
// Servers read theirs in each handshake. Authenticators watch some of their files, but lose track
// of one that is deleted and created again.
func (k *kind) cachesCredentials() bool {
	return k.hasQueue || k.isBalancer || k.isClient || k.isAdded || k.isInNamespace("auth")
}

// isInNamespace reports whether the component is in a namespace, such as "exporter".
func (k *kind) isInNamespace(namespace string) bool {
	return strings.HasPrefix(k.name, "otelcol."+namespace+".")
}

// declareRole returns described with its role, which follows from the upstream class, and its traits.
func (k *kind) declareRole(described kinds.Kind) kinds.Kind {
	traits := k.traits
	if k.hasQueue || k.isBalancer || k.isTailSampler {
		traits |= kinds.StoresQueue
	}

	switch {
	case k.isInNamespace("receiver"):
		return described.As(accounting.RoleSource, traits)
	case k.isInNamespace("processor") && k.isAdded:
		return described.As(accounting.RoleProcessor, traits, kinds.Defers)
	case k.isInNamespace("processor") && k.needsNetwork:
		return described.As(accounting.RoleProcessor, traits, kinds.Defers, kinds.OnlyReads)
	case k.isInNamespace("processor"):
		return described.As(accounting.RoleProcessor, traits, kinds.Defers, kinds.RunsOffline)
	case k.isInNamespace("connector"):
		return described.As(accounting.RoleConverter, traits, kinds.Defers, kinds.RunsOffline)
	case k.isInNamespace("exporter"):
		return described.As(accounting.RoleWriter, traits)
	}
	return described.As(accounting.RoleAuxiliary, traits)
}

// buildSchema derives the type of the arguments.
func (k *kind) buildSchema() *schema {
	more := []reflect.StructField{
		{Name: "Metrics", Type: reflect.TypeFor[*debugMetrics](), Tag: `alloy:"debug_metrics,block,optional"`},
	}
	if k.isSingleton {
		more = append(more, reflect.StructField{
			Name: "Clustering",
			Type: reflect.TypeFor[*clustering](),
			Tag:  `alloy:"clustering,block,optional"`,
		})
	}
	if !k.isInNamespace("auth") && !k.isInNamespace("storage") && !k.isInNamespace("exporter") {
		more = append(more, reflect.StructField{
			Name: "Output",
			Type: reflect.TypeFor[*output](),
			Tag:  `alloy:"output,block"`,
		})
	}

	t, _ := unwrapType(reflect.TypeOf(k.factory().CreateDefaultConfig()))
	if k.describeConfig != nil {
		t = k.describeConfig()
	}
	return deriveSchema(k.name, "", t, nil, more...)
}

// toComponentKind returns the component type for the pipeline. The schema is derived when a
// configuration first uses the component, because all schemas together take a tenth of the memory
// of an idle process.
func (k *kind) toComponentKind() kinds.Kind {
	k.schema = sync.OnceValue(k.buildSchema)
	d := kinds.Derived{
		Name:      k.name,
		Arguments: func() reflect.Type { return k.schema().typ },
		Exports:   reflect.TypeFor[consumerExports](),
		Build:     k.newInstance,
		Check: func(args any) error {
			_, _, err := k.buildConfig(args)
			return err
		},
		FindDefects: k.findDefects,
	}

	isExtension := k.isInNamespace("auth") || k.isInNamespace("storage")
	switch {
	case isExtension:
		d.Exports = reflect.TypeFor[handlerExports]()
		d.Build = k.newExtension
	case k.isInNamespace("receiver"):
		d.Exports = nil
	case k.isBalancer:
		d.Build = k.newBalancer
	}

	described := k.declareRole(d.Kind())
	described.OpensPorts = k.opensPorts()
	if k.cachesCredentials() {
		described = described.WatchCredentials()
	}
	if !isExtension {
		described = described.Shows(live.OpenTelemetry)
	}

	switch k.name {
	case "otelcol.exporter.otlphttp":
		described.Lint = k.lintHTTPEndpoint
	case prometheusServerName:
		described.Lint = k.lintMetricSuffixes
	case "otelcol.auth.headers":
		described.Lint = k.lintHeaders
	case "otelcol.receiver.kubeletstats":
		described.Lint = k.lintVolumeAttributes
	case "otelcol.receiver.otlp":
		described.Lint = k.lintOTLP
	}
	return described
}
