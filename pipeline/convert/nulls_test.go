package convert_test

import (
	"log/slog"
	"reflect"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/config"
)

// listSettings returns the YAML names of the fields of a struct.
func listSettings(t reflect.Type) (names []string) {
	for f := range t.Fields() {
		name, option, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		if option == "inline" && f.Type.Kind() == reflect.Struct {
			names = append(names, listSettings(f.Type)...)
		} else if name != "" && name != "-" {
			names = append(names, name)
		}
	}
	return names
}

// A setting without a value changes the result or its notes if it changes the configuration that
// Prometheus loads, and the result is valid. @ marks where each setting is inserted.
func TestNullSettingsAreConvertedOrReported(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	log := slog.New(slog.DiscardHandler)
	f := func(template string, section func(*config.Config) any) {
		t.Helper()
		base := strings.Replace(template, "@", "", 1)
		absent, err := config.Load(base, log)
		if err != nil {
			t.Errorf("%s: %v", base, err)
			return
		}
		result := convertValid(t, base)
		for _, name := range listSettings(reflect.Indirect(reflect.ValueOf(section(absent))).Type()) {
			text := strings.Replace(template, "@", name+": , ", 1)
			null, err := config.Load(text, log)
			if err != nil {
				continue // Prometheus rejects it
			}
			if convertValid(t, text) == result && null.String() != absent.String() {
				t.Errorf("null %s is silently ignored in\n%s", name, text)
			}
		}
	}
	const write = "remote_write: [{url: http://r/}]\n"
	job := func(c *config.Config) any { return c.ScrapeConfigs[0] }
	f(write+"scrape_configs: [{@job_name: a}]", job)
	f(write+"scrape_configs: [{job_name: a, relabel_configs: [{@target_label: a}]}]", func(c *config.Config) any { return c.ScrapeConfigs[0].RelabelConfigs[0] })
	f("remote_write: [{@url: http://r/}]", func(c *config.Config) any { return c.RemoteWriteConfigs[0] })
	f("remote_write: [{url: http://r/, queue_config: {@}}]", func(c *config.Config) any { return c.RemoteWriteConfigs[0].QueueConfig })
	f("remote_write: [{url: http://r/, metadata_config: {@}}]", func(c *config.Config) any { return c.RemoteWriteConfigs[0].MetadataConfig })
	for kind, required := range map[string]string{
		"kubernetes": "role: pod", "file": "files: [/a.json]", "http": "url: http://h/", "dns": "names: [a]", "consul": "token: t",
		"docker": "host: 'tcp://d:1'", "dockerswarm": "host: 'tcp://d:1', role: nodes", "nomad": "", "eureka": "server: http://e/",
		"gce": "project: p, zone: z", "hetzner": "role: hcloud", "digitalocean": "", "linode": "", "marathon": "servers: [http://m/]",
		"azure": "subscription_id: s, tenant_id: t, client_id: c, client_secret: x", "puppetdb": "url: http://p/, query: q",
	} {
		f(write+"scrape_configs: [{job_name: a, "+kind+"_sd_configs: [{@"+required+"}]}]", func(c *config.Config) any { return c.ScrapeConfigs[0].ServiceDiscoveryConfigs[0] })
	}
}
