package otelcol

import (
	"errors"
	"reflect"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/kafka/configkafka"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/transformprocessor"
	"go.opentelemetry.io/collector/config/confighttp"
	"go.opentelemetry.io/collector/config/configopaque"
	"go.opentelemetry.io/collector/config/configtls"
)

// removedSettings are arguments that an upstream struct has no fields for.
type removedSettings struct {
	fields  reflect.Type // a struct with their keys in older versions of the Collector
	rewrite func(values) // replaces them in the values of the upstream struct; may be nil
}

// removedByType is keyed by the upstream struct, so it affects all components that use the type.
var removedByType = map[reflect.Type]removedSettings{
	reflect.TypeFor[confighttp.ClientConfig]():          {reflect.TypeFor[clientKeepalive](), rewriteClientKeepalive},
	reflect.TypeFor[confighttp.ServerConfig]():          {reflect.TypeFor[serverKeepalive](), rewriteServerKeepalive},
	reflect.TypeFor[configkafka.AuthenticationConfig](): {reflect.TypeFor[kafkaAuthentication](), nil},
	reflect.TypeFor[configkafka.SASLConfig]():           {reflect.TypeFor[kafkaSASL](), nil},
	reflect.TypeFor[configkafka.ClientConfig]():         {reflect.TypeFor[kafkaClient](), rewriteKafkaClient},
	reflect.TypeFor[configkafka.ConsumerConfig]():       {reflect.TypeFor[kafkaConsumer](), rewriteKafkaConsumer},
	reflect.TypeFor[transformprocessor.Config]():        {reflect.TypeFor[transformFlatten](), rewriteFlatten},
}

// moveValue moves a setting of m, if it is set, to another key.
func moveValue(m values, name string, key ...string) {
	if value, ok := m[name]; ok {
		delete(m, name)
		setValue(m, key, value)
	}
}

type clientKeepalive struct {
	IdleConnTimeout     time.Duration `mapstructure:"idle_conn_timeout"`
	MaxIdleConns        int           `mapstructure:"max_idle_conns"`
	MaxIdleConnsPerHost int           `mapstructure:"max_idle_conns_per_host"`
	Disable             bool          `mapstructure:"disable_keep_alives"`
}

func rewriteClientKeepalive(m values) {
	for _, name := range []string{"idle_conn_timeout", "max_idle_conns", "max_idle_conns_per_host"} {
		moveValue(m, name, "keepalive", name)
	}

	if isDisabled, ok := m["disable_keep_alives"].(bool); ok {
		delete(m, "disable_keep_alives")
		setValue(m, []string{"keepalive", "enabled"}, !isDisabled)
	}
}

type serverKeepalive struct {
	IdleTimeout time.Duration `mapstructure:"idle_timeout"`
	Enabled     bool          `mapstructure:"keep_alives_enabled"`
}

func rewriteServerKeepalive(m values) {
	moveValue(m, "idle_timeout", "keepalive", "idle_timeout")
	moveValue(m, "keep_alives_enabled", "keepalive", "enabled")
}

type kafkaClient struct {
	ResolveCanonical bool `mapstructure:"resolve_canonical_bootstrap_servers_only"`
}

type kafkaAuthentication struct {
	PlainText *struct {
		Username string              `mapstructure:"username"`
		Password configopaque.String `mapstructure:"password"`
	} `mapstructure:"plain_text"`
	TLS *configtls.ClientConfig `mapstructure:"tls"`
}

type kafkaSASL struct {
	Version int `mapstructure:"version"`
}

// rewriteKafkaClient also leaves only one login: kerberos precedes plaintext, and that precedes sasl.
func rewriteKafkaClient(m values) {
	delete(m, "resolve_canonical_bootstrap_servers_only")

	auth, _ := m["auth"].(values)
	if m["tls"] == nil && auth["tls"] != nil {
		m["tls"] = auth["tls"]
	}
	delete(auth, "tls")

	if plain, ok := auth["plain_text"].(values); ok {
		plain["mechanism"] = "PLAIN"
		moveValue(auth, "plain_text", "sasl")
	}
	if auth["kerberos"] != nil {
		delete(auth, "sasl")
	}

	sasl, _ := auth["sasl"].(values)
	delete(sasl, "version")
}

type kafkaConsumer struct {
	Strategy string `mapstructure:"group_rebalance_strategy"`
}

func rewriteKafkaConsumer(m values) {
	strategy, _ := m["group_rebalance_strategy"].(string)
	delete(m, "group_rebalance_strategy")

	if list, _ := m["group_rebalance_strategies"].([]string); len(list) == 0 && strategy != "" {
		m["group_rebalance_strategies"] = []string{strategy}
	}
}

type transformFlatten struct {
	Enabled bool `mapstructure:"flatten_data"`
}

func rewriteFlatten(m values) { delete(m, "flatten_data") }

// rejectFlatten is the conversion of flatten_data. Upstream needs an experimental feature gate for it.
func rejectFlatten(v any) (any, error) {
	if v.(bool) {
		return nil, errors.New("it is not supported; group the records with otelcol.processor.groupbyattrs")
	}
	return v, nil
}
