package simulate

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// Limits on the input, so that a mistyped number causes an error.
const (
	maxNodes   = 10_000
	maxTargets = 10_000_000
)

// restartAfter is how long a node that left takes to come back: to stop, to
// start, and to be ready to serve.
const restartAfter = 7 * time.Second

// ParseNodes parses a number of nodes, which are then named a, b, c, …, or a list such as a,b,c@2.
// Each element has the form NAME[@CAPACITY][#ZONE].
func ParseNodes(text string) ([]Node, error) {
	if n, err := strconv.Atoi(text); err == nil {
		if n < 1 || n > maxNodes {
			return nil, fmt.Errorf("number of nodes %d is not between 1 and %d", n, maxNodes)
		}

		nodes := make([]Node, n)
		for i := range nodes {
			nodes[i].Name = nodeName(i)
		}
		return nodes, nil
	}

	var nodes []Node
	for part := range strings.SplitSeq(text, ",") {
		n, err := parseNode(strings.TrimSpace(part))
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// nodeName returns a, b, …, z, aa, ab, …
func nodeName(i int) string {
	name := string(rune('a' + i%26))
	if i < 26 {
		return name
	}
	return nodeName(i/26-1) + name
}

// parseNode reads NAME[@CAPACITY][#ZONE].
func parseNode(text string) (Node, error) {
	rest, zone, _ := strings.Cut(text, "#")
	name, capacity, limited := strings.Cut(rest, "@")
	if name == "" {
		return Node{}, fmt.Errorf("node %q has no name", text)
	}

	n := Node{Name: name, Zone: zone}
	if limited {
		c, err := strconv.ParseFloat(capacity, 64)
		if err != nil || !(c > 0) || math.IsInf(c, 1) {
			return Node{}, fmt.Errorf("node %q: capacity %q is not a positive number", name, capacity)
		}
		n.Capacity = c
	}
	return n, nil
}

// ParseEvents reads a list such as 60s:join d,120s:leave a. A colon may stand in
// place of the space.
func ParseEvents(text string) ([]Event, error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil
	}

	var events []Event
	for part := range strings.SplitSeq(text, ",") {
		list, err := parseEvent(strings.TrimSpace(part))
		if err != nil {
			return nil, fmt.Errorf("event %q %w; write it like 60s:join d", part, err)
		}
		events = append(events, list...)
	}
	return events, nil
}

// parseEvent reads one event; a restart is two.
func parseEvent(text string) ([]Event, error) {
	when, rest, ok := strings.Cut(text, ":")
	if !ok {
		return nil, errors.New("has no time")
	}
	at, err := time.ParseDuration(when)
	if err != nil || at < 0 {
		return nil, fmt.Errorf("has the time %q, which is not a duration since the start", when)
	}

	action, node, ok := strings.Cut(strings.Replace(rest, ":", " ", 1), " ")
	if !ok {
		return nil, errors.New("names no node")
	}
	n, err := parseNode(strings.TrimSpace(node))
	if err != nil {
		return nil, fmt.Errorf("is invalid: %w", err)
	}

	e := Event{At: at, Do: Action(action), Node: n.Name, Capacity: n.Capacity, Zone: n.Zone}
	switch e.Do {
	case Join, Leave, Kill, Vanish:
		return []Event{e}, nil
	case "restart":
		e.Do = Leave
		join := Event{At: at + restartAfter, Do: Join, Node: n.Name, Capacity: n.Capacity, Zone: n.Zone}
		return []Event{e, join}, nil
	}
	return nil, fmt.Errorf("has the action %q, which is not one of join, leave, kill, vanish, restart", action)
}

// Targets returns n copies of defaults with distinct names and keys.
func Targets(n int, defaults Target) ([]Target, error) {
	if n < 0 || n > maxTargets {
		return nil, fmt.Errorf("number of targets %d is not between 0 and %d", n, maxTargets)
	}

	list := make([]Target, n)
	for i := range list {
		address := fmt.Sprintf("target-%05d:9100", i+1)
		t := defaults
		t.Name = "http://" + address + "/metrics"
		t.Key = owner.TargetKey(labels.FromStrings(model.AddressLabel, address))
		list[i] = t
	}
	return list, nil
}

// ipv6Prefix matches the start of an IPv6 address in brackets, which is never valid JSON.
var ipv6Prefix = regexp.MustCompile(`^\[[[:xdigit:]]*:`)

// ParseTargets parses target groups in the format of HTTP and file service discovery, [{"targets":
// ["host:port"], "labels": {}}], or one URL or host:port on each line, where # starts a comment. It
// drops targets with duplicate keys. Fields that a target does not specify come from defaults.
//
// The keys assume that there is no relabelling between discovery and the scrape. Relabelling
// changes keys, and so the owners of individual targets, but not the number of targets per node.
func ParseTargets(text []byte, defaults Target) ([]Target, error) {
	trimmed := bytes.TrimSpace(text)
	isJSON := bytes.HasPrefix(trimmed, []byte("[")) && !ipv6Prefix.Match(trimmed)

	var found []labels.Labels
	var err error
	if isJSON {
		found, err = parseGroups(trimmed)
	} else {
		found, err = parseLines(string(text))
	}
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, errors.New("there are no targets")
	}

	seen := map[owner.Key]bool{}
	var list []Target
	for _, lb := range found {
		t, err := newTarget(lb, defaults)
		if err != nil {
			return nil, err
		}
		if !seen[t.Key] {
			seen[t.Key] = true
			list = append(list, t)
		}
	}
	return list, nil
}

// parseGroups reads the targets of HTTP service discovery.
func parseGroups(text []byte) ([]labels.Labels, error) {
	var groups []struct {
		Targets []string          `json:"targets"`
		Labels  map[string]string `json:"labels"`
	}
	if err := json.Unmarshal(text, &groups); err != nil {
		return nil, fmt.Errorf("read target groups: %w", err)
	}

	var found []labels.Labels
	for _, g := range groups {
		for _, address := range g.Targets {
			lb := labels.NewBuilder(labels.FromMap(g.Labels))
			found = append(found, lb.Set(model.AddressLabel, address).Labels())
		}
	}
	return found, nil
}

// parseLines reads a URL, or host:port, from each line.
func parseLines(text string) ([]labels.Labels, error) {
	var found []labels.Labels
	number := 0
	for line := range strings.SplitSeq(text, "\n") {
		number++
		line, _, _ = strings.Cut(line, "#")
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}

		lb, err := parseTarget(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		found = append(found, lb)
	}
	return found, nil
}

// parseTarget returns the labels of a target at a URL. Like discovery, it omits the default scheme
// and path.
func parseTarget(text string) (labels.Labels, error) {
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return labels.EmptyLabels(), fmt.Errorf("%q is neither a URL nor host:port", text)
	}

	lb := labels.NewBuilder(labels.FromStrings(model.AddressLabel, u.Host))
	if u.Scheme != "http" {
		lb.Set(model.SchemeLabel, u.Scheme)
	}
	if u.Path != "" && u.Path != "/metrics" {
		lb.Set(model.MetricsPathLabel, u.Path)
	}
	for name, values := range u.Query() {
		lb.Set(model.ParamLabelPrefix+name, values[0])
	}
	return lb.Labels(), nil
}

// newTarget returns the target that labels describe.
func newTarget(lb labels.Labels, defaults Target) (Target, error) {
	t := defaults
	t.Key = owner.TargetKey(lb)
	t.Fetch = owner.FetchKey(lb)

	u := url.URL{Scheme: "http", Host: lb.Get(model.AddressLabel), Path: "/metrics"}
	if scheme := lb.Get(model.SchemeLabel); scheme != "" {
		u.Scheme = scheme
	}
	if path := lb.Get(model.MetricsPathLabel); path != "" {
		u.Path = path
	}
	t.Name = u.String()

	if interval := lb.Get(model.ScrapeIntervalLabel); interval != "" {
		d, err := model.ParseDuration(interval)
		if err != nil || d <= 0 {
			return Target{}, fmt.Errorf("target %s: %s %q is not a valid interval", t.Name, model.ScrapeIntervalLabel, interval)
		}
		t.Interval = time.Duration(d)
	}
	return t, nil
}
