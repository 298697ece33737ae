package convert_test

import (
	"encoding"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/open-telemetry/opentelemetry-collector-contrib/connector/countconnector"
	"github.com/open-telemetry/opentelemetry-collector-contrib/connector/servicegraphconnector"
	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/kafkaexporter"
	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/prometheusexporter"
	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/syslogexporter"
	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/zipkinexporter"
	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/basicauthextension"
	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/bearertokenauthextension"
	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/headerssetterextension"
	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/oauth2clientauthextension"
	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/sigv4authextension"
	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/storage/filestorage"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/kafka/configkafka"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/attributesprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/cumulativetodeltaprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/deltatocumulativeprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/filterprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/groupbyattrsprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/intervalprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/metricstarttimeprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/probabilisticsamplerprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/redactionprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/resourceprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/spanprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/tailsamplingprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/transformprocessor"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/filelogreceiver"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/hostmetricsreceiver"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/jaegerreceiver"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/journaldreceiver"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/k8sclusterreceiver"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/k8sobjectsreceiver"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/kubeletstatsreceiver"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/syslogreceiver"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/tcplogreceiver"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/zipkinreceiver"
	"github.com/prometheus/prometheus/config"
	upstream "go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/confighttp"
	"go.opentelemetry.io/collector/config/configretry"
	"go.opentelemetry.io/collector/config/configtls"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/exporter/debugexporter"
	"go.opentelemetry.io/collector/exporter/exporterhelper"
	"go.opentelemetry.io/collector/exporter/otlpexporter"
	"go.opentelemetry.io/collector/exporter/otlphttpexporter"
	"go.opentelemetry.io/collector/processor/batchprocessor"
	"go.opentelemetry.io/collector/processor/memorylimiterprocessor"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/convert"
)

// linkedFactories returns the Collector's own factories by section.
func linkedFactories() map[string][]upstream.Factory {
	return map[string][]upstream.Factory{
		"connectors": {countconnector.NewFactory(), servicegraphconnector.NewFactory()},
		"exporters": {
			debugexporter.NewFactory(), kafkaexporter.NewFactory(), otlpexporter.NewFactory(),
			otlphttpexporter.NewFactory(), prometheusexporter.NewFactory(), syslogexporter.NewFactory(),
			zipkinexporter.NewFactory(),
		},
		"extensions": {
			basicauthextension.NewFactory(), bearertokenauthextension.NewFactory(), filestorage.NewFactory(),
			headerssetterextension.NewFactory(), oauth2clientauthextension.NewFactory(), sigv4authextension.NewFactory(),
		},
		"processors": {
			attributesprocessor.NewFactory(), batchprocessor.NewFactory(), cumulativetodeltaprocessor.NewFactory(),
			deltatocumulativeprocessor.NewFactory(), filterprocessor.NewFactory(), groupbyattrsprocessor.NewFactory(),
			intervalprocessor.NewFactory(), memorylimiterprocessor.NewFactory(), metricstarttimeprocessor.NewFactory(),
			probabilisticsamplerprocessor.NewFactory(), redactionprocessor.NewFactory(), spanprocessor.NewFactory(),
			resourceprocessor.NewFactory(), tailsamplingprocessor.NewFactory(), transformprocessor.NewFactory(),
		},
		"receivers": {
			filelogreceiver.NewFactory(), jaegerreceiver.NewFactory(), otlpreceiver.NewFactory(),
			syslogreceiver.NewFactory(), tcplogreceiver.NewFactory(), zipkinreceiver.NewFactory(),
			hostmetricsreceiver.NewFactory(), journaldreceiver.NewFactory(), k8sclusterreceiver.NewFactory(),
			k8sobjectsreceiver.NewFactory(), kubeletstatsreceiver.NewFactory(),
		},
	}
}

// sharedSettings are the types that testdata/otelcol-settings.list refers to.
var sharedSettings = map[string]reflect.Type{
	"client":   reflect.TypeFor[confighttp.ClientConfig](),
	"consumer": reflect.TypeFor[configkafka.ConsumerConfig](),
	"kafka":    reflect.TypeFor[configkafka.ClientConfig](),
	"otlp":     reflect.TypeFor[otlpexporter.Config](),
	"queue":    reflect.TypeFor[exporterhelper.QueueBatchConfig](),
	"retry":    reflect.TypeFor[configretry.BackOffConfig](),
	"server":   reflect.TypeFor[confighttp.ServerConfig](),
	"tls":      reflect.TypeFor[configtls.ClientConfig](),
}

// An upstreamSetting is a field of a component of the Collector. "::" separates the parts of its key.
type upstreamSetting struct{ section, typ, key string }

// listUpstreamKeys returns the keys of the fields of t, each with the prefix.
func listUpstreamKeys(t reflect.Type, prefix string, ancestors ...reflect.Type) (keys []string) {
	if get, ok := reflect.PointerTo(t).MethodByName("GetOrInsertDefault"); ok {
		return listUpstreamKeys(get.Type.Out(0), prefix, ancestors...)
	}

	isText := reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
	switch {
	case t.Kind() == reflect.Pointer, t.Kind() == reflect.Slice && t.Name() != "MapList":
		return listUpstreamKeys(t.Elem(), prefix, ancestors...)
	case t.Kind() != reflect.Struct || isText || slices.Contains(ancestors, t):
		return []string{strings.TrimSuffix(prefix, "::")}
	}

	for f := range t.Fields() {
		name, flags, _ := strings.Cut(f.Tag.Get("mapstructure"), ",")
		switch {
		case name == "" && (f.Anonymous || flags == "squash"):
			keys = append(keys, listUpstreamKeys(f.Type, prefix, append(ancestors, t)...)...)
		case name != "" && name != "-":
			keys = append(keys, listUpstreamKeys(f.Type, prefix+name+"::", append(ancestors, t)...)...)
		}
	}
	return keys
}

func listLinkedSettings() (all []upstreamSetting) {
	for section, factories := range linkedFactories() {
		for _, f := range factories {
			for _, key := range listUpstreamKeys(reflect.TypeOf(f.CreateDefaultConfig()), "") {
				all = append(all, upstreamSetting{section, f.Type().String(), key})
			}
		}
	}

	for f := range reflect.TypeFor[config.GlobalConfig]().Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		all = append(all, upstreamSetting{"receivers", "prometheus", "config::global::" + name})
	}
	return all
}

// listScraperSettings returns the settings of the scrapers of hostmetrics, whose types only a
// decoded configuration reveals.
func listScraperSettings(t *testing.T) (all []upstreamSetting) {
	enabled := map[string]any{}
	for name := range strings.FieldsSeq("cpu disk filesystem load memory network nfs paging process processes system") {
		enabled[name] = map[string]any{}
	}

	var cfg hostmetricsreceiver.Config
	if err := cfg.Unmarshal(confmap.NewFromStringMap(map[string]any{"scrapers": enabled})); err != nil {
		t.Fatal(err)
	}

	for name, scraper := range cfg.Scrapers {
		for _, key := range listUpstreamKeys(reflect.TypeOf(scraper), "scrapers::"+name.String()+"::") {
			all = append(all, upstreamSetting{"receivers", "hostmetrics", key})
		}
	}
	return all
}

func readListedSettings(t *testing.T) (all []upstreamSetting) {
	text, err := os.ReadFile("testdata/otelcol-settings.list")
	if err != nil {
		t.Fatal(err)
	}

	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			continue
		}

		words := strings.Fields(line)
		prefix := ""
		for _, word := range words[2:] {
			keys := []string{prefix + word}
			if outer, shared, ok := strings.Cut(word, "@"); ok {
				keys = listUpstreamKeys(sharedSettings[shared], prefix+outer)
			} else if strings.HasSuffix(word, "::") {
				prefix = word
				continue
			}

			for _, key := range keys {
				all = append(all, upstreamSetting{words[0], words[1], key})
			}
		}
	}
	return all
}

const marker = "zq7"

// buildFile returns a configuration whose second line sets s to the marker. An extension is used by
// the given exporter.
func (s upstreamSetting) buildFile(exporter string) string {
	value := marker
	for _, key := range slices.Backward(strings.Split(s.key, "::")) {
		value = fmt.Sprintf("{%s: %s}", key, value)
	}

	isScraper := s.section == "receivers" && s.typ == "prometheus"
	const job = "scrape_configs: [{job_name: a}]"
	switch {
	case isScraper && strings.HasPrefix(s.key, "config::"):
		value = strings.Replace(value, "{config: {", "{config: {"+job+", ", 1)
	case isScraper:
		value = "{config: {" + job + "}, " + value[1:]
	case s.typ == "headers_setter":
		value = strings.Replace(value, "{key: "+marker+"}", "{key: "+marker+", value: v}", 1)
	}

	signal := "traces"
	if slices.Contains(strings.Fields("file_log filelog journald k8s_objects k8sobjects loki syslog tcp_log tcplog"), s.typ) {
		signal = "logs"
	}
	for _, part := range []string{"prometheus", "delta", "interval", "metric", "kubelet", "cluster"} {
		if strings.Contains(s.typ+exporter, part) && s.section != "connectors" {
			signal = "metrics"
		}
	}

	rest := map[string]string{
		"receivers":  "exporters: {debug: }\nservice: {pipelines: {SIGNAL: {receivers: [TYPE], exporters: [debug]}}}",
		"exporters":  "receivers: {kafka: }\nservice: {pipelines: {SIGNAL: {receivers: [kafka], exporters: [TYPE]}}}",
		"processors": "receivers: {kafka: }\nexporters: {debug: }\nservice: {pipelines: {SIGNAL: {receivers: [kafka], processors: [TYPE], exporters: [debug]}}}",
		"connectors": "receivers: {kafka: }\nexporters: {debug: }\nservice: {pipelines: {traces: {receivers: [kafka], exporters: [TYPE]}, metrics: {receivers: [TYPE], exporters: [debug]}}}",
		"extensions": "receivers: {kafka: }\nexporters: {EXPORTER: {endpoint: 'http://a', auth: {authenticator: TYPE}}}\n" +
			"service: {extensions: [TYPE], pipelines: {SIGNAL: {receivers: [kafka], exporters: [EXPORTER]}}}",
	}[s.section]
	if s.typ == "health_check" {
		rest = strings.Replace(rest, ", auth: {authenticator: TYPE}", "", 1)
	}
	rest = strings.NewReplacer("SIGNAL", signal, "TYPE", s.typ, "EXPORTER", exporter).Replace(rest)
	return fmt.Sprintf("%s: {%s:\n  %s}\n%s", s.section, s.typ, value, rest)
}

// checkDecided checks that a setting is converted, or has a note or an error that is specific to it.
func (s upstreamSetting) checkDecided(t *testing.T, kinds []component.Kind, exporter string) {
	t.Helper()
	r, err := convert.Collector(convert.Source{Text: []byte(s.buildFile(exporter))}, kinds)
	if err != nil {
		t.Fatalf("%v: %v", s, err)
	}

	isDecided := strings.Contains(string(r.Text), marker)
	for _, n := range r.Notes {
		isDecided = isDecided || n.Line == 2
	}
	for _, d := range r.ArgumentErrors {
		if strings.Contains(d.Message, "unknown setting") || strings.Contains(d.Message, "another level") {
			t.Errorf("%v: %s", s, d.Message)
		}
		isDecided = isDecided || d.StartPos.Line == 2
	}

	if !isDecided && !slices.ContainsFunc(silentSettings, func(end string) bool { return strings.HasSuffix(s.key, end) }) {
		t.Errorf("%v %s is ignored: %v", s, exporter, r.ArgumentErrors.Error())
	}
}

// silentSettings are the ends of keys whose values do not appear in the result.
var silentSettings = []string{
	"tls::insecure",                      // only selects the other settings of TLS
	"htpasswd::file", "htpasswd::inline", // apply to servers
	"htpasswd::secret_provider::id", "htpasswd::secret_provider::username_key", "htpasswd::secret_provider::password_key",
}

func TestEveryUpstreamSettingIsDecided(t *testing.T) {
	kinds := sharedKinds()
	all := slices.Concat(listLinkedSettings(), listScraperSettings(t), readListedSettings(t))
	for _, s := range all {
		if s.section != "extensions" {
			s.checkDecided(t, kinds, "")
			continue
		}

		s.checkDecided(t, kinds, "otlphttp")
		if s.typ != "file_storage" && s.typ != "health_check" {
			s.checkDecided(t, kinds, "prometheusremotewrite")
		}
	}
	t.Logf("%d settings", len(all))
}
