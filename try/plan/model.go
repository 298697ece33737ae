// Package plan predicts the effects of a new configuration on a running fleet. It does no I/O.
//
//	a node ─► State ──────────────────────────────┬─► Compare ─► Plan
//	            └─ discovered targets ─► Model of the new file
//
// Plan.CheckQueries then applies the predicted changes of series to users' queries.
// Plan.ReplaySamples sends live lines and OTLP items through both configurations.
//
// The client evaluates the new file, so a node never sees it, and no server in it is contacted.
//
// Invariant: a changed argument is in Plan.Uncomputed, unless findCoverage declares it computed.
//
// Limitations: the new file gets the targets that the running components have found. Series are
// known only as they are sent, so new rules are applied to those labels, and series that a removed
// rule would let through are not known.
//
// # Queries
//
// A running aggregation rule is no change, unless its inputs get another scrape interval. Removing a
// rule passes, unless a query combines its series with aggregates that remain. A query for
// NAME:aggregated breaks when the preview ends. The verdict is unknown in these cases:
//
//   - A later rule reads or changes the labels of an aggregation rule, or raw series bypass it.
//   - A new rule depends on a label that a running aggregation removes.
//   - A job with aggregates loses a target.
//   - A drop rule may match series that do not exist now, or that are not in the sample.
//   - An unsafe query reads a name without a counter's suffix, whose rule has no function. The metric
//     may be a native histogram.
//   - A node does not respond, or the effect on the query's series is not computed.
//
// # Samples and thresholds
//
// A sample has at most 20,000 lines or requests, or 32 MiB, of each source, and lacks requests of over 4
// MiB as JSON. Lines keep the age that they had on the node, so that older_than has the same effect.
// Lines that only move to another stream do not count as dropped.
//
// New sources and endpoints, a destination's URL, intervals, batching, longer timeouts, removed drop
// rules and higher series limits are not computed, but fail no threshold.
package plan

import (
	"cmp"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/rules"
	"github.com/divvy-collector/divvy/try/sandbox"
)

// A Model is the part of a configuration that plans depend on. It has no secrets.
type Model struct {
	Text       configdiff.Block `json:"text"`
	Components []Component      `json:"components"` // in dependency order
	Notes      []string         `json:"notes"`      // about missing input

	// Fingerprints covers at least the instances of modules, whose strings Text masks.
	Fingerprints map[string]string `json:"fingerprints,omitempty"`

	// Checksums covers the masked values of each top-level block that has any.
	Checksums map[string]string `json:"checksums"`

	// TimedTargets has the job and instance of the running targets that set their own timestamps.
	TimedTargets [][2]string `json:"timedTargets,omitempty"`

	// Missing has the expressions in changes whose values only the nodes have.
	Missing []string `json:"-"`

	// Config is the evaluated new configuration, and Baseline the text of the running one, evaluated in
	// the same environment. Only the client has them. Baseline is nil if the evaluation fails.
	Config   *sandbox.Config `json:"-"`
	Baseline *Model          `json:"-"`
}

// A State is a running fleet, as one node reports it.
type State struct {
	Model
	Node   string            `json:"node"`
	Nodes  int               `json:"nodes"`
	Queues []status.Endpoint `json:"queues"` // of all nodes
	Series []volume.Sample   `json:"series"` // of all nodes

	Silent          []fleet.Silent `json:"silent"` // the nodes whose series are missing
	SharesDiscovery bool           `json:"sharesDiscovery,omitempty"`
}

// A Component is one component of a Model.
type Component struct {
	ID          string `json:"id"`
	Kind        string `json:"kind"`
	Fingerprint string `json:"fingerprint"`

	ForwardTo []string           `json:"forwardTo,omitempty"`
	Rules     [][]*rules.Rule    `json:"rules,omitempty"` // on series; one list for each endpoint
	Fetched   sandbox.Fetched    `json:"fetched,omitzero"`
	Targets   []telemetry.Target `json:"targets,omitempty"` // scraped or read by the component

	// OutputUnits has the units that an output block sends to each of ForwardTo.
	OutputUnits map[string][]string `json:"outputUnits,omitempty"`

	// JobIntervals has the distinct scrape intervals of its targets, by job.
	JobIntervals map[string][]time.Duration `json:"jobIntervals,omitempty"`

	// OtherIntervals has those of the targets of monitors, and of targets that only other nodes discover.
	OtherIntervals map[string][]time.Duration `json:"otherIntervals,omitempty"`

	Aggregations []Aggregation `json:"aggregations,omitempty"`
	Limits       Limits        `json:"limits,omitzero"`

	External   map[string]string `json:"external,omitempty"`   // its external labels
	Tenants    []string          `json:"tenants,omitempty"`    // one for each endpoint
	Clustering *bool             `json:"clustering,omitempty"` // nil without the block

	declared    component.Kind   // see addKinds
	text        configdiff.Block // empty in a module
	readers     []string         // the top-level blocks that use its exports, apart from senders
	predecessor *Component       // see findPredecessor
	edits       []edit           // compared with the predecessor

	// targetSettings has the reserved labels that configure targets, such as the tenant, by job and instance.
	targetSettings map[[2]string]telemetry.Labels

	canCluster  bool
	lacksLabels bool // its external labels and tenants cannot be compared

	isUnknown bool     // its arguments could not be evaluated
	fetches   bool     // its exports come from the network
	lacksURL  bool     // the URL of an endpoint comes from a value that is missing
	queues    []string // the keys of its endpoints
	urls      []string // of its endpoints, without secrets

	keepsQueues bool // its endpoints are written as in the running configuration

	scrapeInterval time.Duration // of a prometheus.scrape
	honoursLabels  bool
}

// An Instance is a component with the values of its arguments and exports.
type Instance struct {
	ID, Kind, Fingerprint string
	Arguments, Exports    any
}

// NewModel describes a configuration.
func NewModel(text configdiff.Block, instances []Instance) Model {
	byInput := map[any]string{}
	for _, i := range instances {
		for _, input := range sandbox.ListInputs(i.Exports) {
			byInput[input] = i.ID
		}
	}

	m := Model{Text: text}
	for _, i := range instances {
		c := Component{ID: i.ID, Kind: i.Kind, Fingerprint: i.Fingerprint, isUnknown: i.Arguments == nil}
		for _, input := range sandbox.ListInputs(i.Arguments) {
			c.ForwardTo = append(c.ForwardTo, byInput[input])
		}
		c.OutputUnits = listOutputUnits(i, byInput)
		c.addFetched(i)
		c.addTargets(i)
		c.addRules(i)
		c.addAggregations(i)
		c.addDestination(i)
		c.addClustering(i)
		if c.Kind == "prometheus.scrape" {
			c.scrapeInterval = readField[time.Duration](i.Arguments, "scrape_interval")
			c.honoursLabels = readField[bool](i.Arguments, "honor_labels")
			c.Limits.Series = readField[uint](i.Arguments, "series_limit")
			c.Limits.Samples = readField[uint](i.Arguments, "sample_limit")
			c.addJobIntervals()
		}
		m.Components = append(m.Components, c)
	}
	return m
}

// listOutputUnits returns Component.OutputUnits. byInput has the ID of the component of each input.
func listOutputUnits(i Instance, byInput map[any]string) map[string][]string {
	output := rules.Field(i.Arguments, "output")
	if !output.IsValid() {
		return nil
	}

	byID := map[string][]string{}
	for _, signal := range [][2]string{{"traces", Spans}, {"logs", LogRecords}, {"metrics", DataPoints}} {
		inputs := rules.Field(output.Interface(), signal[0])
		if inputs.Kind() != reflect.Slice {
			continue
		}

		for _, input := range inputs.Seq2() {
			id := byInput[input.Interface()]
			byID[id] = append(byID[id], signal[1])
		}
	}
	return byID
}

// DescribeConfig describes a configuration that is evaluated but not running.
func DescribeConfig(text configdiff.Block, config *sandbox.Config) Model {
	var instances []Instance
	for _, c := range config.Components {
		if c.Missing != "" {
			c.Arguments = nil // they are incomplete
		}

		instances = append(instances, Instance{
			ID:          c.ID,
			Kind:        c.Kind.Name,
			Fingerprint: c.Fingerprint,
			Arguments:   c.Arguments,
			Exports:     c.Exports,
		})
	}

	m := NewModel(text, instances)
	m.Config = config
	return m
}

// readField returns an argument or export, or the zero value if it is missing or has another type.
func readField[T any](body any, name string) (value T) {
	if field := findField(body, name); field.IsValid() {
		value, _ = reflect.TypeAssert[T](field)
	}
	return value
}

// findField is like rules.Field, and also searches the structs that are squashed into body.
func findField(body any, name string) reflect.Value {
	found := rules.Field(body, name)
	value := reflect.Indirect(reflect.ValueOf(body))
	if value.Kind() != reflect.Struct {
		return found
	}

	for field, inner := range value.Fields() {
		if !found.IsValid() && field.Tag.Get("alloy") == ",squash" && inner.CanInterface() {
			found = findField(inner.Interface(), name)
		}
	}
	return found
}

// secretPlaceholder replaces the secrets that a component has fetched.
const secretPlaceholder = "unknown-secret"

// addFetched adds the exports that come from the network.
func (c *Component) addFetched(i Instance) {
	c.fetches = rules.Field(i.Exports, "targets").IsValid()
	for _, t := range readField[[]args.Target](i.Exports, "targets") {
		c.Fetched.Targets = append(c.Fetched.Targets, status.HideLabels(t.Target))
	}

	if !strings.HasPrefix(c.Kind, "remote.") {
		return
	}
	values := readField[map[string]alloytypes.OptionalSecret](i.Exports, "data")
	if values == nil {
		values = map[string]alloytypes.OptionalSecret{"": readField[alloytypes.OptionalSecret](i.Exports, "content")}
	}

	c.fetches = true
	c.Fetched.Values = map[string]string{}
	for key, v := range values {
		c.Fetched.Values[key] = secretPlaceholder
		if !v.IsSecret {
			c.Fetched.Values[key] = v.Value
		}
	}
}

// addTargets adds the targets, keeping the labels that are attached to their data or that locate
// them.
func (c *Component) addTargets(i Instance) {
	if !strings.HasSuffix(c.Kind, ".scrape") && !strings.HasPrefix(c.Kind, "loki.source.") {
		return
	}

	var defaults map[string]string
	if strings.HasSuffix(c.Kind, ".scrape") {
		defaults = map[string]string{
			"job":              cmp.Or(readField[string](i.Arguments, "job_name"), c.ID),
			"__scheme__":       readField[string](i.Arguments, "scheme"),
			"__metrics_path__": readField[string](i.Arguments, "metrics_path"),
		}
	}

	c.targetSettings = map[[2]string]telemetry.Labels{}
	b := labels.NewBuilder(labels.EmptyLabels())
	for _, t := range readField[[]args.Target](i.Arguments, "targets") {
		b.Reset(t.Target)
		if defaults != nil {
			defaults["instance"] = b.Get("__address__")
		}
		for name, value := range defaults {
			b.Set(name, cmp.Or(b.Get(name), value))
		}

		t.Target.Range(func(l labels.Label) {
			if strings.HasPrefix(l.Name, "__") && !isLocation(c.Kind, l.Name) {
				b.Del(l.Name)
			}
		})

		target := status.HideLabels(b.Labels())
		c.Targets = append(c.Targets, target)
		c.targetSettings[c.identifySettings(target)] = t.Target.MatchLabels(true, targetSettings...)
	}
}

// targetSettings are the reserved labels that configure a target without locating it.
var targetSettings = []string{
	"__tenant_id__", "__scrape_interval__", "__scrape_timeout__", "__scrape_native_histograms__",
	"__always_scrape_classic_histograms__", "__convert_classic_histograms_to_nhcb__",
	"__path_exclude__", "__profile_path__", "__profile_path_prefix__", "__meta_enforce_namespace",
}

// identifySettings returns the key of a target in c.targetSettings. Logs need no instance, so all
// labels stand for it.
func (c *Component) identifySettings(t telemetry.Target) [2]string {
	if c.Kind == "prometheus.scrape" {
		return identifyTarget(t)
	}
	return [2]string{"", t.String()}
}

// isLocation reports whether a label is part of the location that a component scrapes or reads.
func isLocation(kind, name string) bool {
	switch name {
	case "__address__", "__scheme__", "__metrics_path__":
		return strings.HasSuffix(kind, ".scrape")
	case "__meta_kubernetes_namespace", "__meta_kubernetes_pod_name", "__meta_kubernetes_pod_container_name",
		"__pod_namespace__", "__pod_name__", "__pod_container_name__":
		return kind == "loki.source.kubernetes"
	case "__meta_docker_container_id":
		return kind == "loki.source.docker"
	}
	return name == "__path__" || strings.HasPrefix(name, "__param_")
}

func (c *Component) addRules(i Instance) {
	if c.Kind == "prometheus.relabel" {
		c.Rules = [][]*rules.Rule{rules.Of(i.Arguments, "rule")}
	}

	var places []deliver.Place
	if endpoints := rules.Field(i.Arguments, "endpoint"); endpoints.Kind() == reflect.Slice {
		for _, value := range endpoints.Seq2() {
			e := value.Interface()
			c.Rules = append(c.Rules, rules.Of(e, "write_relabel_config"))

			url := readField[string](e, "url")
			c.lacksURL = c.lacksURL || !strings.Contains(url, "://") || strings.Contains(url, secretPlaceholder)
			places = append(places, deliver.Place{Name: readField[string](e, "name"), URL: url})
		}
	}

	for _, p := range places {
		c.queues = append(c.queues, p.Key())
		c.urls = append(c.urls, p.Redacted())
	}
}

// ListFetched returns the exports that components have fetched from the network, by ID.
func (m Model) ListFetched() map[string]sandbox.Fetched {
	byID := map[string]sandbox.Fetched{}
	for _, c := range m.Components {
		byID[c.ID] = c.Fetched
	}
	return byID
}

// A graph indexes the components of a Model by ID.
type graph map[string]*Component

func (m Model) buildGraph() graph {
	g := graph{}
	for i := range m.Components {
		g[m.Components[i].ID] = &m.Components[i]
	}
	return g
}

// addKinds looks up the type of each component, because a node sends only its name.
func (g graph) addKinds(config *sandbox.Config) {
	for _, c := range g {
		c.declared = config.FindKind(c.Kind)
	}
}

// addText sets the text and the readers of the top-level components.
func (g graph) addText(text configdiff.Block) {
	for _, c := range g {
		c.text = findBlock(text, c.ID)
		c.readers = nil
	}

	for _, block := range text.Blocks {
		if strings.HasPrefix(block.Name, "declare.") { // it has a scope of its own
			continue
		}

		// A string that looks like a reference could close a cycle.
		source := stringLiteral.ReplaceAllString(block.String(), "")
		for id, c := range g {
			isSender := g[block.Name] != nil && slices.Contains(g[block.Name].ForwardTo, id)
			if !isSender && strings.Contains(source, id+".") {
				c.readers = append(c.readers, block.Name)
			}
		}
	}
}

var stringLiteral = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|` + "`[^`]*`")
