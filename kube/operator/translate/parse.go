package translate

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/config"
	_ "github.com/prometheus/prometheus/discovery/azure"        // can be read and run
	_ "github.com/prometheus/prometheus/discovery/consul"       // likewise
	_ "github.com/prometheus/prometheus/discovery/digitalocean" // likewise
	_ "github.com/prometheus/prometheus/discovery/dns"          // likewise
	_ "github.com/prometheus/prometheus/discovery/eureka"       // likewise
	_ "github.com/prometheus/prometheus/discovery/file"         // likewise
	_ "github.com/prometheus/prometheus/discovery/gce"          // likewise
	_ "github.com/prometheus/prometheus/discovery/hetzner"      // likewise
	_ "github.com/prometheus/prometheus/discovery/http"         // likewise
	_ "github.com/prometheus/prometheus/discovery/ionos"        // likewise
	_ "github.com/prometheus/prometheus/discovery/kubernetes"   // likewise
	_ "github.com/prometheus/prometheus/discovery/linode"       // likewise
	_ "github.com/prometheus/prometheus/discovery/moby"         // likewise
	_ "github.com/prometheus/prometheus/discovery/nomad"        // likewise
	_ "github.com/prometheus/prometheus/discovery/openstack"    // likewise
	_ "github.com/prometheus/prometheus/discovery/ovhcloud"     // likewise
	_ "github.com/prometheus/prometheus/discovery/puppetdb"     // likewise
	_ "github.com/prometheus/prometheus/discovery/scaleway"     // likewise
	_ "github.com/prometheus/prometheus/discovery/xds"          // likewise
	"github.com/prometheus/prometheus/model/relabel"
	"go.yaml.in/yaml/v2"

	"github.com/divvy-collector/divvy/discovery/awsregion"
)

// A configParser extracts the scrape configurations from the generator's output.
type configParser struct {
	conf   Config
	global config.GlobalConfig
	rules  *ruleInterner
}

// newConfigParser returns a parser that applies the defaults of cfg.
func newConfigParser(cfg Config) configParser {
	native := cfg.NativeHistograms
	g := config.DefaultGlobalConfig
	g.ScrapeInterval = model.Duration(cfg.Interval)
	g.ScrapeTimeout = model.Duration(cfg.Timeout)
	g.SampleLimit = cfg.SampleLimit
	g.ScrapeNativeHistograms = &native
	g.AlwaysScrapeClassicHistograms = cfg.ClassicHistograms
	g.ConvertClassicHistogramsToNHCB = cfg.ConvertToNHCB
	g.MetricNameValidationScheme = model.LegacyValidation
	g.MetricNameEscapingScheme = model.EscapeUnderscores

	return configParser{conf: cfg, global: g, rules: newRuleInterner()}
}

// parse returns the scrape configurations of a Prometheus configuration.
func (p configParser) parse(text []byte) ([]*config.ScrapeConfig, error) {
	var file struct {
		Scrapes []checkedScrapeConfig `yaml:"scrape_configs"`
		Rest    map[string]any        `yaml:",inline"`
	}
	if err := yaml.UnmarshalStrict(text, &file); err != nil {
		return nil, fmt.Errorf("read scrape configuration: %w", err)
	}

	out := make([]*config.ScrapeConfig, 0, len(file.Scrapes))
	for _, s := range file.Scrapes {
		c := &s.ScrapeConfig
		if c.MetricNameEscapingScheme == model.AllowUTF8 && c.MetricNameValidationScheme == model.UnsetValidation {
			c.MetricNameValidationScheme = model.UTF8Validation // requesting UTF-8 names implies accepting them
		}
		for _, r := range slices.Concat(c.RelabelConfigs, c.MetricRelabelConfigs) {
			if r != nil { // Validate reports it
				r.NameValidationScheme = model.UTF8Validation // as in all rules; the scheme of c is for the page
			}
		}
		if err := c.Validate(p.global); err != nil {
			return nil, fmt.Errorf("check scrape configuration: %w", err)
		}

		p.applyComponentSettings(c)
		out = append(out, c)
	}
	return out, nil
}

// applyComponentSettings adds the component's histogram defaults and rules to c. It also removes
// the sharding rules and interns the others.
func (p configParser) applyComponentSettings(c *config.ScrapeConfig) {
	if c.NativeHistogramBucketLimit == 0 {
		c.NativeHistogramBucketLimit = p.conf.BucketLimit
	}
	if c.NativeHistogramMinBucketFactor == 0 {
		c.NativeHistogramMinBucketFactor = p.conf.BucketFactor
	}

	c.RelabelConfigs = slices.Concat(p.conf.Rules, withoutShards(c.RelabelConfigs))
	c.RelabelConfigs = p.rules.internRules(c.RelabelConfigs)
	c.MetricRelabelConfigs = p.rules.internRules(c.MetricRelabelConfigs)
}

// shardRule is the regular expression of the last of the operator's three sharding rules. They keep
// the targets of the shard that a server's environment names.
const shardRule = "$(SHARD);|.+;.+"

// withoutShards removes the sharding rules, because divvy shards targets by their final labels.
func withoutShards(list []*relabel.Config) []*relabel.Config {
	i := slices.IndexFunc(list, func(c *relabel.Config) bool { return c.Regex.String() == shardRule })
	if i < 2 {
		return list
	}
	return slices.Delete(slices.Clone(list), i-2, i+1)
}

// A checkedScrapeConfig is a scrape configuration that rejects unsupported discovery mechanisms and
// Unix sockets when it is decoded.
type checkedScrapeConfig struct{ config.ScrapeConfig }

// UnmarshalYAML reads a scrape configuration.
func (s *checkedScrapeConfig) UnmarshalYAML(unmarshal func(any) error) error {
	var keys map[string]any
	if err := unmarshal(&keys); err != nil {
		return err
	}

	lacksRegion := false // decoding would look up a missing AWS region
	for key, value := range keys {
		name, ok := strings.CutSuffix(key, "_sd_configs")
		if ok && !slices.Contains(supportedMechanisms(), name) {
			return fmt.Errorf("discovery by %s is not supported: use one of static, %s",
				name, strings.Join(supportedMechanisms(), ", "))
		}
		if socket := findSocket(value); ok && socket != "" {
			return fmt.Errorf("discovery by %s: objects may not name the socket %q of the collector's machine", name, socket)
		}
		if slices.Contains(awsMechanisms, name) {
			lacksRegion = addRegions(value) || lacksRegion
		}
	}

	if !lacksRegion {
		return s.ScrapeConfig.UnmarshalYAML(unmarshal)
	}

	text, err := yaml.Marshal(keys)
	if err != nil {
		return err
	}
	return yaml.UnmarshalStrict(text, &s.ScrapeConfig)
}

// findSocket returns the first Unix socket in a list of discovery configurations, or "".
func findSocket(list any) string {
	items, _ := list.([]any)
	for _, item := range items {
		fields, _ := item.(map[any]any)
		for _, value := range fields {
			if text, _ := value.(string); strings.Contains(strings.ToLower(text), "unix:") {
				return text
			}
		}
	}
	return ""
}

// addRegions sets awsregion.Unknown in each configuration of list that has no region, which defers the
// lookup until discovery runs. It reports whether it changed any.
func addRegions(list any) (added bool) {
	items, _ := list.([]any)
	for _, item := range items {
		c, ok := item.(map[any]any)
		lacksRegion := c["region"] == nil || c["region"] == ""
		if ok && lacksRegion {
			c["region"] = awsregion.Unknown
			added = true
		}
	}
	return added
}

// supportedMechanisms lists the discovery mechanisms that objects can use besides static targets.
func supportedMechanisms() []string {
	list := []string{
		"azure", "consul", "digitalocean", "dns", "docker", "dockerswarm", "eureka", "file", "gce", "hetzner", "http",
		"ionos", "kubernetes", "kuma", "linode", "nomad", "openstack", "ovhcloud", "puppetdb", "scaleway",
	}
	if isAWSLinked() {
		list = append(list, awsMechanisms...)
	}
	return list
}

// awsMechanisms are the AWS discovery mechanisms. Their packages take minutes to compile, so this
// package leaves importing them to the programs that need them.
var awsMechanisms = []string{"ec2", "lightsail"}

// isAWSLinked reports whether the program includes the AWS discovery mechanisms.
var isAWSLinked = sync.OnceValue(func() bool {
	return yaml.UnmarshalStrict([]byte("job_name: x\nec2_sd_configs: []"), new(config.ScrapeConfig)) == nil
})

// A ruleInterner holds one copy of each distinct relabelling rule.
type ruleInterner struct {
	known map[string]*relabel.Config
	limit int // size at which known is cleared
}

func newRuleInterner() *ruleInterner {
	return &ruleInterner{known: map[string]*relabel.Config{}, limit: 4096}
}

// internRules returns list with each rule replaced by its shared copy.
func (r *ruleInterner) internRules(list []*relabel.Config) []*relabel.Config {
	out := make([]*relabel.Config, len(list))
	for i, c := range list {
		key := fmt.Sprintf("%q %q %q %d %q %q %q %d", c.SourceLabels, c.Separator, c.Regex.String(),
			c.Modulus, c.TargetLabel, c.Replacement, c.Action, c.NameValidationScheme)
		if r.known[key] == nil {
			r.clearIfFull()
			r.known[key] = c
		}
		out[i] = r.known[key]
	}
	return out
}

// clearIfFull empties the table at its limit, so that the rules of deleted objects do not stay
// forever. Rules in use are soon added again.
func (r *ruleInterner) clearIfFull() {
	if len(r.known) >= r.limit {
		clear(r.known)
	}
}
