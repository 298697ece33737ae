package otelcol

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/configoptional"
	"go.opentelemetry.io/collector/config/configretry"
	library "go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/exporter/exporterhelper"
	"go.opentelemetry.io/collector/exporter/otlpexporter"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/loadbalance"
	"github.com/divvy-collector/divvy/otel/otlpclient"
	"github.com/divvy-collector/divvy/otel/runner"
	"github.com/divvy-collector/divvy/otel/store"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// balancerConfig is the configuration of otelcol.exporter.loadbalancing. It has the form of an
// upstream configuration, so that its arguments are derived in the same way. The upstream exporter
// is not used because it loses the data queued for a member that leaves.
type balancerConfig struct {
	Timeout    time.Duration                                            `mapstructure:"timeout"` // no effect: the otlp block's timeout applies
	Routing    string                                                   `mapstructure:"routing_key"`
	Attributes []string                                                 `mapstructure:"routing_attributes"`
	Queue      configoptional.Optional[exporterhelper.QueueBatchConfig] `mapstructure:"sending_queue"`
	Retry      configretry.BackOffConfig                                `mapstructure:"retry"`
	OnFailure  configretry.BackOffConfig                                `mapstructure:"retry_on_failure"` // Alloy's name; its manual has "retry"
	Protocol   struct {
		OTLP otlpexporter.Config `mapstructure:"otlp"`
	} `mapstructure:"protocol"`
	Resolver resolverConfig `mapstructure:"resolver"`
}

// routingKeys are the valid values of routing_key.
var routingKeys = []loadbalance.Routing{
	loadbalance.ByTrace,
	loadbalance.ByService,
	loadbalance.ByAttributes,
	loadbalance.ByResource,
	loadbalance.ByMetric,
	loadbalance.ByStream,
}

// Validate checks the routing settings and the resolver.
func (b *balancerConfig) Validate() error {
	var errs []error
	if !slices.Contains(routingKeys, loadbalance.Routing(b.Routing)) {
		errs = append(errs, fmt.Errorf("'routing_key' %q is not known; use one of %q", b.Routing, routingKeys))
	}
	if (b.Routing == string(loadbalance.ByAttributes)) != (len(b.Attributes) > 0) {
		errs = append(errs, errors.New(`'routing_attributes' must be used together with routing_key = "attributes"`))
	}

	r := &b.Resolver
	if r.countBlocks() != 1 {
		errs = append(errs, errors.New(
			"'resolver' needs exactly one of the blocks static, dns, kubernetes, aws_cloud_map and cluster"))
	}

	require := func(has bool, name string) {
		if !has {
			errs = append(errs, fmt.Errorf("'resolver.%s' must be set", name))
		}
	}
	if static := r.Static.Get(); static != nil {
		require(len(static.Hostnames) > 0, "static.hostnames")
	}
	if dns := r.DNS.Get(); dns != nil {
		require(dns.Hostname != "", "dns.hostname")
		require(dns.Interval > 0, "dns.interval")
		require(dns.Timeout > 0, "dns.timeout")
	}
	if kubernetes := r.Kubernetes.Get(); kubernetes != nil {
		require(kubernetes.Service != "", "kubernetes.service")
	}
	if cluster := r.Cluster.Get(); cluster != nil {
		require(cluster.Port > 0, "cluster.port")
	}
	if cloudMap := r.CloudMap.Get(); cloudMap != nil {
		require(cloudMap.Namespace != "", "aws_cloud_map.namespace")
		require(cloudMap.Service != "", "aws_cloud_map.service_name")
		require(cloudMap.Interval > 0, "aws_cloud_map.interval")
		require(cloudMap.Timeout > 0, "aws_cloud_map.timeout")
	}
	return errors.Join(errs...)
}

// newBalancerConfig returns the documented defaults.
func newBalancerConfig() component.Config {
	b := &balancerConfig{
		Routing: string(loadbalance.ByTrace),
		Queue:   configoptional.Default(exporterhelper.NewDefaultQueueConfig()),
	}
	b.Retry = configretry.NewDefaultBackOffConfig()
	b.OnFailure = configretry.NewDefaultBackOffConfig()

	b.Protocol.OTLP = *otlpexporter.NewFactory().CreateDefaultConfig().(*otlpexporter.Config)
	b.Protocol.OTLP.ClientConfig.Endpoint = "member:4317" // replaced for each member

	b.Resolver = resolverConfig{
		Static: configoptional.Default(staticResolver{}),
		DNS: configoptional.Default(dnsResolver{
			Port:     loadbalance.DefaultPort,
			Interval: 5 * time.Second,
			Timeout:  time.Second,
		}),
		Kubernetes: configoptional.Default(kubernetesResolver{Ports: []int32{4317}, Timeout: time.Minute}),
		CloudMap: configoptional.Default(cloudMapResolver{
			Interval: 30 * time.Second,
			Timeout:  5 * time.Second,
			Health:   "HEALTHY",
		}),
		Cluster: configoptional.Default(clusterResolver{}),
	}
	return b
}

// newBalancerFactory returns a factory that provides only the configuration. The exporter is a
// balancer.
func newBalancerFactory() library.Factory {
	return library.NewFactory(component.MustNewType("loadbalancing"), newBalancerConfig)
}

// A balancer implements otelcol.exporter.loadbalancing.
type balancer struct {
	adapter.Delivery
	kind    *kind
	env     kinds.Env
	engine  *loadbalance.Balancer
	finder  *cell.Cell[memberFinder]
	members *cell.Cell[loadbalance.Members]
	last    values

	sendsToCluster atomic.Bool
}

func (k *kind) newBalancer(env kinds.Env, args any) (kinds.Instance[any], error) {
	b := &balancer{kind: k, env: env, finder: cell.New[memberFinder](nil), members: cell.New(loadbalance.Members{})}
	b.engine = loadbalance.New(loadbalance.Config{
		Name:     env.ID,
		Dir:      env.Dir,
		Factory:  otlpclient.GRPC,
		Members:  b.members,
		Log:      env.Log,
		Registry: env.Registry,
		Drain:    env.Drain,
		Live:     env.Live,
		Flow:     env.Flow,
		Cluster:  adapter.NewCluster(env),
	}, loadbalance.Settings{})

	b.Delivery = adapter.Delivery{DeliveryEngine: b.engine, ID: env.ID, Items: "items"}
	if err := b.Update(args); err != nil {
		return nil, err
	}

	exportInput(env, b.engine.Gate(), otel.Queues)
	return b, nil
}

// Update replaces the arguments.
func (b *balancer) Update(args any) error {
	cfg, m, err := b.kind.buildConfig(args)
	if err != nil {
		return err
	}

	c := cfg.(*balancerConfig)
	extensions := findExtensions(reflect.ValueOf(args))
	otlp := ensureSection(m, []string{"protocol", "otlp"})

	exporter := func(address string) runner.Blueprint {
		memberValues := maps.Clone(otlp)
		memberValues["endpoint"] = address
		memberValues["sending_queue"] = values{"enabled": false}
		memberValues["retry_on_failure"] = values{"enabled": false}
		if memberValues["timeout"] == nil {
			memberValues["timeout"] = c.Protocol.OTLP.TimeoutConfig.Timeout // shorter, so that a dead member is left soon
		}
		if c.Resolver.Cluster.HasValue() {
			headers := values{loadbalance.RoutingHeader: c.Routing}
			configured, _ := otlp["headers"].(values)
			maps.Copy(headers, configured)
			memberValues["headers"] = headers
		}

		cfg, err := (&kind{factory: otlpclient.GRPC}).decodeConfig(memberValues)
		if err != nil {
			b.env.Log.Error("cannot send to a member", "address", address, "err", err)
		}
		return runner.Blueprint{Config: cfg, Extensions: extensions}
	}

	b.engine.Configure(loadbalance.Settings{
		Keys:     loadbalance.Keys{Routing: loadbalance.Routing(c.Routing), Attributes: c.Attributes},
		Store:    buildBalancerStoreSettings(m, otlp, extensions),
		Exporter: exporter,
	})

	if b.last == nil || !reflect.DeepEqual(b.last["resolver"], m["resolver"]) {
		b.finder.Set(c.Resolver.newFinder(b.env))
	}
	b.last = m
	b.sendsToCluster.Store(c.Resolver.Cluster.HasValue())
	return nil
}

// SendsToCluster implements component.Relay.
func (b *balancer) SendsToCluster() bool { return b.sendsToCluster.Load() }

// buildBalancerStoreSettings returns the queue and retry settings. Top-level blocks take precedence
// over the blocks in protocol.otlp.
func buildBalancerStoreSettings(m, otlp values, extensions []*runner.Extension) store.Settings {
	p := instanceSpec{extensions: extensions, values: values{
		"sending_queue":    otlp["sending_queue"],
		"retry_on_failure": otlp["retry_on_failure"],
		"headers":          otlp["headers"],
	}}
	if m["sending_queue"] != nil {
		p.values["sending_queue"] = m["sending_queue"]
	}

	for _, name := range []string{"retry", "retry_on_failure"} {
		if m[name] != nil {
			p.values["retry_on_failure"] = m[name]
		}
	}

	settings := p.buildStoreSettings()
	settings.Account = instanceSpec{extensions: extensions, values: otlp}.describeAccount()
	settings.Batching = cmp.Or(readBatching(otlp), settings.Batching) // the inner one forms the requests
	return settings
}

// Run discovers members and distributes data among them until ctx is done.
func (b *balancer) Run(ctx context.Context) error {
	group := supervise.NewGroup(ctx)
	defer group.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	group.Go(func() {
		supervise.RunLatest(ctx, b.finder.Get, func(ctx context.Context, find memberFinder) { find(ctx, b.members) })
	})
	return b.engine.Run(ctx)
}
