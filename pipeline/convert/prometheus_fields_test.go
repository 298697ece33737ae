package convert_test

import (
	"cmp"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/discovery/aws"
	"github.com/prometheus/prometheus/discovery/kubernetes"
	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/discovery/awsregion"
	"github.com/divvy-collector/divvy/pipeline/convert"
)

// A section is a part of a configuration of Prometheus that becomes one component or block.
type section struct {
	template string // @ marks the section
	required string // the minimal settings that Prometheus accepts
	kind     string // of the component
	prefix   string // path of the block in the component
	// source returns the struct that has the section's settings, and effective the struct in which
	// they take effect, if that is another one.
	source, effective func(*config.Config) any
}

// requiredDiscoverySettings holds the minimal valid settings for each type of discovery.
var requiredDiscoverySettings = map[string]string{
	"aws": "role: ec2, region: r", "ec2": "region: r", "lightsail": "region: r",
	"ecs": "region: r", "msk": "region: r", "rds": "region: r", "elasticache": "region: r",
	"azure":  "subscription_id: s, tenant_id: t, client_id: c, client_secret: x",
	"consul": "", "digitalocean": "", "linode": "", "nomad": "",
	"dns": "names: [a], port: 1", "docker": "host: 'tcp://d:1'", "dockerswarm": "host: 'tcp://d:1', role: nodes",
	"eureka": "server: 'http://e/'", "file": "files: [/a.json]", "gce": "project: p, zone: z", "hetzner": "role: hcloud",
	"http": "url: 'http://h/'", "ionos": "datacenter_id: d", "kubernetes": "role: pod, api_server: 'http://k/'",
	"kuma": "server: 'http://k/'", "marathon": "servers: ['http://m/']", "openstack": "role: instance, region: r",
	"nerve": "servers: ['z:1'], paths: [/a]", "serverset": "servers: ['z:1'], paths: [/a]",
	"ovhcloud": "application_key: k, application_secret: s, consumer_key: c, service: vps",
	"puppetdb": "url: 'http://p/', query: q",
	"scaleway": "role: instance, project_id: " + sampleUUID + ", access_key: SCWXXXXXXXXXXXXXXXXX, secret_key: " + sampleUUID,
	"triton":   "account: a, dns_suffix: d, endpoint: e", "uyuni": "server: 'http://u/', username: u, password: p",
}

const sampleUUID = "11111111-1111-1111-1111-111111111111"

// sampleValues are tried for a setting, besides those of its type. Prometheus decides which apply.
var sampleValues = map[string][]string{
	"role":   {"node", "tasks", "robot", "hypervisor", "baremetal", "cn", "ecs", "rds", "lightsail", "databases", "pod"},
	"scheme": {"https"}, "type": {"A"}, "action": {"keep", "LowerCase"}, "availability": {"admin"}, "service": {"dedicated_server"},
	"min_version": {"TLS12"}, "max_version": {"TLS13"}, "files": {"[/b.yml]"}, "paths": {"[/b]"}, "zone": {"nl-ams-1"},
	"authentication_method": {"ManagedIdentity", "SDK", "WorkloadIdentity"}, "cloud": {"AzureChina"}, "environment": {"AzureChinaCloud"},
	"scrape_protocols": {"[PrometheusProto]"}, "fallback_scrape_protocol": {"PrometheusText0.0.4"},
	"metric_name_validation_scheme": {"legacy"}, "metric_name_escaping_scheme": {"dots"},
	"protobuf_message": {"io.prometheus.write.v2.Request"}, "body_size_limit": {"3MB"}, "label": {"a=b"}, "field": {"a=b"},
	"access_key": {"SCWYYYYYYYYYYYYYYYYY"}, "signature_algorithm": {"RS384"}, "endpoint": {"ovh-ca"}, "host": {"'tcp://e:2'"},
	"http_headers": {"{X-A: {values: [a], secrets: [b]}}", "{X-A: {files: [/a]}}", "{X-A: {values: [a], files: []}}"},
	"min_backoff":  {"2s"}, "scope": {"'https://s/.default'"}, "label_selector": {"a=b"}, "filter": {"a == b"}, "health_filter": {"a == b"},
	"source_labels": {"[a, b]"}, "external_labels": {"{a: b}"},
}

// companions are the settings without which Prometheus rejects a setting. A leading - removes one.
var companions = map[string]string{
	"cert": "key: k", "cert_file": "key: k", "cert_ref": "key: k", "key": "cert: c", "key_file": "cert: c", "key_ref": "cert: c",
	"no_proxy": "proxy_url: 'http://p/'", "proxy_connect_header": "proxy_url: 'http://p/'",
	"secret_key_file": "-secret_key: ", "kubeconfig_file": "-api_server: ",
	"sigv4.access_key": "secret_key: s", "sigv4.secret_key": "access_key: a", "sigv4.external_id": "role_arn: r",
	"sigv4.session_name": "role_arn: r", "sigv4.tags": "role_arn: r",
	"cloud": "sdk: {tenant_id: " + sampleUUID + "}", "scope": "sdk: {tenant_id: " + sampleUUID + "}",
	"username": "password: p", "password": "username: u",
}

// requiredBlockSettings holds the minimal valid settings of blocks.
var requiredBlockSettings = map[string]string{
	"oauth2": "client_id: c, token_url: 'http://t/'", "selectors": "role: pod", "filters": "name: n, values: [v]",
	"write_relabel_configs": "target_label: t", "sigv4": "region: r",
	"oauth":             "client_id: " + sampleUUID + ", client_secret: s, tenant_id: t",
	"workload_identity": "client_id: " + sampleUUID + ", tenant_id: " + sampleUUID,
	"certificate":       "client_id: " + sampleUUID + ", tenant_id: t, certificate_path: /c",
}

// argumentNames translates the names in a path of Prometheus' settings.
var argumentNames = strings.NewReplacer(
	"always_scrape_classic_histograms", "scrape_classic_histograms", "extra_scrape_metrics", "extra_metrics",
	"fallback_scrape_protocol", "scrape_fallback_protocol", "write_relabel_configs", "write_relabel_config", "filters", "filter",
)

// Each setting of Prometheus is set to other values than its default, to null and to an empty
// value. If Prometheus accepts that, the result is valid, and each of its effective values equals
// Prometheus' or is reported. Otherwise the conversion reports an error.
func TestEveryPrometheusSettingIsConvertedOrReported(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	const write = "remote_write: [{url: 'http://r/'}]\n"
	job := func(c *config.Config) any { return c.ScrapeConfigs[0] }
	sections := map[string]section{
		"job": {template: write + "scrape_configs: [@]", required: "job_name: a", kind: "prometheus.scrape", source: job},
		"global": {template: write + "global: @\nscrape_configs: [{job_name: a}]", kind: "prometheus.scrape", effective: job,
			source: func(c *config.Config) any { return c.GlobalConfig }},
		"remote_write": {template: "remote_write: [@]", required: "url: 'http://r/'", kind: "prometheus.remote_write", prefix: "endpoint",
			source: func(c *config.Config) any { return c.RemoteWriteConfigs[0] }},
		"rule": {template: write + "scrape_configs: [{job_name: a, relabel_configs: [@]}]", required: "target_label: t", kind: "discovery.relabel", prefix: "rule",
			source: func(c *config.Config) any { return c.ScrapeConfigs[0].RelabelConfigs[0] }},
	}
	for _, name := range convert.ListDiscoveryTypes() {
		required, ok := requiredDiscoverySettings[name]
		if !ok {
			t.Errorf("add %s to requiredDiscoverySettings", name)
			continue
		}
		kind := "discovery." + name
		if slices.Contains([]string{"ecs", "msk", "rds", "elasticache"}, name) {
			kind = "discovery.aws"
		}
		if name == "kubernetes" { // own_namespace excludes api_server, which client settings need
			sections["in cluster"] = section{template: write + "scrape_configs: [{job_name: a, kubernetes_sd_configs: [{role: pod, namespaces: @}]}]", kind: kind, prefix: "namespaces",
				source: func(c *config.Config) any {
					return c.ScrapeConfigs[0].ServiceDiscoveryConfigs[0].(*kubernetes.SDConfig).NamespaceDiscovery
				}}
		}
		sections[name] = section{template: write + "scrape_configs: [{job_name: a, " + name + "_sd_configs: [@]}]", required: required, kind: kind,
			source: func(c *config.Config) any { return c.ScrapeConfigs[0].ServiceDiscoveryConfigs[0] }}
	}
	for name, s := range sections {
		t.Run(name, func(t *testing.T) {
			c := s.checkSettings(t, "", parseSettings(s.required))
			if c == nil {
				t.Fatalf("Prometheus rejects %s", s.required)
			}
			s.checkBlock(t, "", reflect.TypeOf(s.source(c)), parseSettings(s.required), func(m map[string]any) map[string]any { return m })
		})
	}
}

// parseValue decodes YAML that is a constant of the tests.
func parseValue(text string) (value any) {
	if err := yaml.Unmarshal([]byte(text), &value); err != nil {
		panic(err)
	}
	return value
}

func parseSettings(text string) map[string]any { return parseValue("{" + text + "}").(map[string]any) }

// checkBlock varies each setting of a block. wrap returns the section that contains the block.
func (s section) checkBlock(t *testing.T, path string, block reflect.Type, base map[string]any, wrap func(map[string]any) map[string]any) {
	for block.Kind() == reflect.Pointer || block.Kind() == reflect.Slice {
		block = block.Elem()
	}
	for field := range block.Fields() {
		name, ok := getSettingName(field)
		if !ok || name == "relabel_configs" || name == "metric_relabel_configs" || name == "namespaces" {
			continue // these have sections of their own
		}
		if name == "" {
			s.checkBlock(t, path, field.Type, base, wrap)
			continue
		}
		inner := joinPath(path, name)
		set := func(value any, extra string) map[string]any {
			settings := maps.Clone(base)
			settings[name] = value
			for key, value := range parseSettings(extra) {
				if key, remove := strings.CutPrefix(key, "-"); remove {
					delete(settings, key)
				} else {
					settings[key] = value
				}
			}
			return wrap(settings)
		}
		values, empty := listSampleValues(field.Type)
		s.checkSettings(t, inner, set(nil, "-"+name+": "))
		s.checkSettings(t, inner, set(nil, ""))
		s.checkSettings(t, inner, set(parseValue(empty), ""))
		if name == "oauth2" && strings.HasPrefix(s.kind, "discovery.") && s.kind != "discovery.http" {
			// All types of discovery share this large block, so one of them varies its settings.
			s.checkSettings(t, inner, set(parseSettings(requiredBlockSettings[name]), ""))
			continue
		}
		if values == nil {
			s.checkBlock(t, inner, field.Type, parseSettings(requiredBlockSettings[name]), func(m map[string]any) map[string]any {
				if field.Type.Kind() == reflect.Slice {
					return set([]any{m}, "")
				}
				return set(m, "")
			})
			continue
		}
		accepted := false
		try := func(value string) {
			ok := s.checkSettings(t, inner, set(parseValue(value), "")) != nil ||
				s.checkSettings(t, inner, set(parseValue(value), cmp.Or(companions[inner], companions[name]))) != nil
			accepted = accepted || ok
		}
		for _, value := range sampleValues[name] {
			try(value)
		}
		for _, value := range values {
			if !accepted {
				try(value)
			}
		}
		if !accepted {
			t.Errorf("%s: Prometheus accepts no sample value", inner)
		}
	}
}

// listSampleValues returns values to try in order, and the empty value. A block has no samples.
func listSampleValues(t reflect.Type) (values []string, empty string) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch t.Name() {
	case "Duration":
		return []string{"17s", "7s"}, "0s"
	case "URL":
		return []string{"'http://u:1/p'"}, "''"
	case "Regexp", "TLSVersion", "ValidationScheme":
		return []string{"x7"}, "''"
	case "Headers", "Labels":
		return []string{"{}"}, "{}"
	}
	switch t.Kind() {
	case reflect.String:
		return []string{"x7", "'http://u:1/p'", "22222222-2222-2222-2222-222222222222"}, "''"
	case reflect.Bool:
		return []string{"true"}, "false"
	case reflect.Map:
		return []string{"{a: b}", "{a: [b, c]}"}, "{}"
	case reflect.Struct:
		return nil, "{}"
	case reflect.Slice:
		if items, _ := listSampleValues(t.Elem()); items == nil {
			return nil, "[]"
		}
		return []string{"[x7, y7]"}, "[]"
	}
	return []string{"7"}, "0"
}

// checkSettings converts the section with these settings, of which the one at path is varied. It returns
// the configuration that Prometheus loads, or nil if Prometheus rejects it.
func (s section) checkSettings(t *testing.T, path string, settings map[string]any) *config.Config {
	shown := formatSettings(t, settings)
	text := strings.Replace(s.template, "@", shown, 1)
	c, rejection := config.Load(text, slog.New(slog.DiscardHandler))
	r, err := convert.Prometheus(convert.Source{Text: []byte(text)}, listKinds())
	if err != nil {
		t.Fatalf("%s: %v", shown, err)
	}
	if rejection != nil {
		if r.ArgumentErrors == nil {
			t.Errorf("%s: %s: no error, but Prometheus reports: %v", path, shown, rejection)
		}
		return nil
	}
	got, err := decodeResult(r, s.kind)
	if err != nil && r.ArgumentErrors == nil && isUnusable(path, c) {
		return c
	}
	if err != nil {
		t.Errorf("%s: %s: invalid result: %v", path, shown, err)
		return c
	}
	effective := s.source
	if s.effective != nil {
		effective = s.effective
	}
	want := flatten(effective(c))
	if _, has := want[path]; !has && path != "" && s.effective == nil {
		want[path] = ""
	}
	for name, value := range want {
		have := cmp.Or(got[joinPath(s.prefix, name)], got[joinPath(s.prefix, argumentNames.Replace(name))])
		preventsLoss := name == "queue_config.retry_on_http_429" || name == "send_native_histograms"
		if preventsLoss && !strings.Contains(shown, strings.TrimPrefix(name, "queue_config.")) {
			value = "true" // these defaults differ on purpose: see docs/differences.md
		}
		if have == awsregion.Unknown {
			have = "" // both look it up when discovery runs
		}
		isToken := strings.HasPrefix(path, "bearer_token") && strings.HasPrefix(name, "authorization.")
		if have != value && !isReported(r, name) && (!isToken || !isReported(r, path)) {
			t.Errorf("%s: %s: %s is %q, want %q", path, shown, name, have, value)
		}
	}
	return c
}

// isUnusable reports whether divvy may reject a configuration that Prometheus loads: Prometheus
// fails with it later, or the only authentication method has no counterpart.
func isUnusable(path string, c *config.Config) bool {
	for _, job := range c.ScrapeConfigs {
		for _, d := range job.ServiceDiscoveryConfigs {
			if d, ok := d.(*aws.SDConfig); ok && d.HTTPClientConfig.Validate() != nil {
				return true // this loader does not validate the client
			}
		}
	}
	write := c.RemoteWriteConfigs[0]
	return write.URL.String() == "" || (write.AzureADConfig != nil && write.AzureADConfig.Certificate != nil) ||
		strings.HasSuffix(path, ".cert_ref") || strings.HasSuffix(path, ".key_ref") // Prometheus has no secret manager
}

// A missing region is looked up when discovery runs, and not during the conversion.
func TestAWSRegionIsNotLookedUp(t *testing.T) {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true") // a lookup fails without a request
	for _, name := range []string{"AWS_REGION", "AWS_DEFAULT_REGION", "AWS_PROFILE"} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_CONFIG_FILE", t.TempDir()+"/none")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", t.TempDir()+"/none")
	for _, job := range []string{"ec2_sd_configs: [{}]", "aws_sd_configs: [{role: ecs, region: ''}]", "rds_sd_configs: [{region: }]"} {
		checkParts(t, prometheusHead+job, "!placeholder")
	}
	r, err := convert.Prometheus(convert.Source{Text: []byte(prometheusHead + "ec2_sd_configs: [{}, {filters: [{name: a}]}]")}, listKinds())
	if err != nil || len(r.ArgumentErrors) != 1 || !strings.Contains(r.ArgumentErrors[0].Message, "filter values") {
		t.Errorf("got %v and %v, want one error about the filter", err, r.ArgumentErrors)
	}
}

func TestErrorInAWSDiscoveryIsLocated(t *testing.T) {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	r, err := convert.Prometheus(convert.Source{Text: []byte(prometheusHead + "aws_sd_configs: [{role: ec2, prot: 1}]")}, listKinds())
	if got, want := formatErrors(r.ArgumentErrors), "4:32-35: unknown setting \"prot\"; did you mean \"port\"?\n"; err != nil || got != want {
		t.Errorf("got %v and %s, want %s", err, got, want)
	}
}

func TestPrometheusJobKeepsAllSources(t *testing.T) {
	checkParts(t, prometheusHead+"static_configs: [{targets: [x]}, {targets: []}, {targets: [y], labels: {a: b}}]\n  dns_sd_configs: [{names: [a]}, {names: [b]}]\n"+
		"  http_sd_configs: []\n  ecs_sd_configs: [{region: r}]\n  aws_sd_configs: [{role: ec2, region: r}]",
		`concat([ {"__address__" = "x"}, {"__address__" = "y", "a" = "b"}, ], discovery.dns.a.targets, discovery.dns.a_2.targets, discovery.aws.a.targets, discovery.aws.a_2.targets)`)
}
