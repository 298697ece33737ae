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

	"github.com/divvy-collector/divvy/discovery/region"
)

// A configParser reads the scrape configurations out of what the generator writes.
type configParser struct {
	conf   Config
	global config.GlobalConfig
	rules  *ruleInterner
}

// newConfigParser returns a reader that applies the defaults of cfg.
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
func (r configParser) parse(text []byte) ([]*config.ScrapeConfig, error) {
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
			c.MetricNameValidationScheme = model.UTF8Validation // who wants such names takes them
		}
		if err := c.Validate(r.global); err != nil {
			return nil, fmt.Errorf("check scrape configuration: %w", err)
		}
		r.applyComponentSettings(c)
		out = append(out, c)
	}
	return out, nil
}

// applyComponentSettings adds to c what objects cannot say.
func (r configParser) applyComponentSettings(c *config.ScrapeConfig) {
	if c.NativeHistogramBucketLimit == 0 {
		c.NativeHistogramBucketLimit = r.conf.BucketLimit
	}
	if c.NativeHistogramMinBucketFactor == 0 {
		c.NativeHistogramMinBucketFactor = r.conf.BucketFactor
	}
	c.RelabelConfigs = slices.Concat(r.conf.Rules, withoutShards(c.RelabelConfigs))
	c.RelabelConfigs = r.rules.internRules(c.RelabelConfigs)
	c.MetricRelabelConfigs = r.rules.internRules(c.MetricRelabelConfigs)
}

// shardRule is the last of the three rules by which the operator has one server
// of several keep its share of the targets: the one that its environment names.
const shardRule = "$(SHARD);|.+;.+"

// withoutShards drops these rules: targets are shared out by their final labels.
func withoutShards(list []*relabel.Config) []*relabel.Config {
	i := slices.IndexFunc(list, func(c *relabel.Config) bool { return c.Regex.String() == shardRule })
	if i < 2 {
		return list
	}
	return slices.Delete(slices.Clone(list), i-2, i+1)
}

// A checkedScrapeConfig is a scrape configuration that says which discovery it lacks.
type checkedScrapeConfig struct{ config.ScrapeConfig }

// UnmarshalYAML reads a scrape configuration.
func (s *checkedScrapeConfig) UnmarshalYAML(unmarshal func(any) error) error {
	var keys map[string]any
	if err := unmarshal(&keys); err != nil {
		return err
	}
	lacksRegion := false // a region of AWS, which reading would ask for
	for key, value := range keys {
		name, ok := strings.CutSuffix(key, "_sd_configs")
		if ok && !slices.Contains(supportedMechanisms(), name) {
			return fmt.Errorf("discovery by %s is not supported: use one of static, %s", name, strings.Join(supportedMechanisms(), ", "))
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

// addRegions gives each configuration in a list that has no region one that is looked up when
// discovery runs. It reports whether there was one.
func addRegions(list any) (added bool) {
	items, _ := list.([]any)
	for _, item := range items {
		if c, ok := item.(map[any]any); ok && (c["region"] == nil || c["region"] == "") {
			c["region"], added = region.Unknown, true
		}
	}
	return added
}

// supportedMechanisms lists the ways to find targets that an object can ask for beside
// naming them.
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

// awsMechanisms are the ways of AWS. Their packages take minutes to compile, so this one does not
// import them: who wants them links them.
var awsMechanisms = []string{"ec2", "lightsail"}

// isAWSLinked reports whether the program can read and run the ways of AWS.
var isAWSLinked = sync.OnceValue(func() bool {
	return yaml.UnmarshalStrict([]byte("job_name: x\nec2_sd_configs: []"), new(config.ScrapeConfig)) == nil
})

// ruleInterner holds one copy of every rule.
type ruleInterner struct {
	known map[string]*relabel.Config
	limit int // how many may be known before those that nobody shares go
}

// newRuleInterner returns no rules.
func newRuleInterner() *ruleInterner {
	return &ruleInterner{known: map[string]*relabel.Config{}, limit: 4096}
}

// internRules replaces rules by equal ones that are known.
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

// clearIfFull starts anew when there are too many rules: those of objects that are
// gone must not stay for ever, and those that are in use are soon known again.
func (r *ruleInterner) clearIfFull() {
	if len(r.known) >= r.limit {
		clear(r.known)
	}
}
