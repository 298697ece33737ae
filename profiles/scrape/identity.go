package scrape

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Labels that override the path of a target's profiles.
const (
	pathLabel   = "__profile_path__"
	prefixLabel = "__profile_path_prefix__"
)

// secondsParam is the URL parameter for the duration of a profile.
const secondsParam = "seconds"

// A targetIdentity is a target with the defaults of the configuration applied. It is immutable; a
// configuration change creates a new one for the same target.
type targetIdentity struct {
	key           owner.Key
	fetch         owner.Key // as in owner.Locator
	place         owner.Place
	url           string           // base URL of the profiles, redacted
	job           string           // value of the job label
	displayLabels telemetry.Labels // public labels, redacted
	requests      []*profileRequest
}

func (id *targetIdentity) locator() owner.Locator {
	return owner.Locator{Key: id.key, Fetch: id.fetch, Place: id.place}
}

// A profileRequest describes how to fetch one profile type from one target. It is immutable.
type profileRequest struct {
	name        string // of the type, in the configuration
	url         string
	redactedURL string
	labels      telemetry.Labels // of the series, including internal labels for relabelling
	seconds     int              // duration of the profile; 0: a snapshot
	counters    []string         // cumulative sample types; nil: none
}

// countersOf returns the cumulative sample types of a profile type.
func countersOf(kind string) []string {
	switch kind {
	case "memory":
		return []string{"alloc_objects", "alloc_space"}
	case "mutex", "block":
		return []string{"contentions", "delay"}
	}
	return nil
}

// newIdentity applies cfg to a discovered target. The key is computed from the discovered labels,
// so changing a default does not change the key, the owner or the slots.
func newIdentity(cfg *Config, discovered telemetry.Target) (*targetIdentity, error) {
	lb := labels.NewBuilder(discovered)
	setDefault(lb, model.JobLabel, cfg.JobName)
	setDefault(lb, model.SchemeLabel, cfg.Scheme)
	setDefault(lb, prefixLabel, cfg.PathPrefix)
	for name, values := range cfg.Params {
		if len(values) > 0 {
			setDefault(lb, model.ParamLabelPrefix+name, values[0])
		}
	}

	if err := completeAddress(lb); err != nil {
		return nil, err
	}
	setDefault(lb, model.InstanceLabel, lb.Get(model.AddressLabel))
	setDefault(lb, profiles.LabelService, inferService(discovered))

	all := lb.Labels()
	if err := all.Validate(checkLabelValue); err != nil {
		return nil, err
	}

	_, fetchLabels := owner.ExcludeLabels(discovered, cfg.ExcludedLabels)
	id := &targetIdentity{
		key:           targetKey(cfg, discovered),
		fetch:         owner.FetchKey(fetchLabels),
		place:         owner.PlaceOf(discovered),
		url:           status.HidePasswords(targetURL(cfg, all, "", 0)),
		job:           all.Get(model.JobLabel),
		displayLabels: status.HideLabels(publicLabels(all)),
	}
	id.addRequests(cfg, all)
	return id, nil
}

// targetKey returns the key of a discovered target.
func targetKey(cfg *Config, discovered telemetry.Target) owner.Key {
	keyLabels, _ := owner.ExcludeLabels(discovered, cfg.ExcludedLabels)
	return owner.TargetKey(keyLabels)
}

func checkLabelValue(l labels.Label) error {
	if !model.LabelValue(l.Value).IsValid() {
		return fmt.Errorf("label %s has an invalid value %q", l.Name, l.Value)
	}
	return nil
}

// setDefault sets a label that is empty or absent.
func setDefault(lb *labels.Builder, name, val string) {
	if lb.Get(name) == "" {
		lb.Set(name, val)
	}
}

// completeAddress validates the address and adds the scheme's default port if it has no port.
func completeAddress(lb *labels.Builder) error {
	addr := lb.Get(model.AddressLabel)
	scheme := lb.Get(model.SchemeLabel)
	port, known := map[string]string{"": "80", "http": "80", "https": "443"}[scheme]
	switch {
	case addr == "":
		return errors.New("no address")
	case strings.Contains(addr, "/"):
		return fmt.Errorf("%q is not a valid hostname: write host:port, "+
			"and put the other parts of the URL into __scheme__ and __profile_path__",
			status.HideLabels(labels.FromStrings(model.AddressLabel, addr)).Get(model.AddressLabel))
	case !known:
		return fmt.Errorf("scheme %q is not http or https", scheme)
	}

	if _, _, err := net.SplitHostPort(addr); err == nil {
		return nil
	}
	if _, _, err := net.SplitHostPort(addr + ":" + port); err == nil {
		lb.Set(model.AddressLabel, addr+":"+port)
	}
	return nil
}

// inferService derives the service name of a target from its discovery metadata.
func inferService(discovered telemetry.Target) string {
	const meta = model.MetaLabelPrefix
	if name := discovered.Get(meta + "kubernetes_pod_annotation_pyroscope_io_service_name"); name != "" {
		return name
	}

	namespace := discovered.Get(meta + "kubernetes_namespace")
	container := discovered.Get(meta + "kubernetes_pod_container_name")
	if namespace != "" && container != "" {
		return namespace + "/" + container
	}

	nameLabels := []string{
		"docker_container_name", "dockerswarm_container_label_service_name", "dockerswarm_service_name",
	}
	for _, label := range nameLabels {
		if name := discovered.Get(meta + label); name != "" {
			return name
		}
	}
	return "unspecified"
}

// publicLabels returns the labels that do not begin with two underscores.
func publicLabels(all telemetry.Labels) telemetry.Labels {
	lb := labels.NewBuilder(labels.EmptyLabels())
	all.Range(func(l labels.Label) {
		if !strings.HasPrefix(l.Name, model.ReservedLabelPrefix) {
			lb.Set(l.Name, l.Value)
		}
	})
	return lb.Labels()
}

// addRequests adds a request for each profile type, skipping duplicate URLs that result from target
// labels.
func (id *targetIdentity) addRequests(cfg *Config, all telemetry.Labels) {
	seen := map[string]bool{}
	for _, t := range cfg.Types {
		r := newRequest(cfg, all, t)
		if !seen[r.url] {
			seen[r.url] = true
			id.requests = append(id.requests, r)
		}
	}
}

// newRequest returns the request for one type. If the target has a __name__ label, that name
// determines how the profile is fetched.
func newRequest(cfg *Config, all telemetry.Labels, t Type) *profileRequest {
	lb := labels.NewBuilder(all)
	setDefault(lb, profiles.LabelName, t.Name)
	setDefault(lb, pathLabel, t.Path)

	name := lb.Get(profiles.LabelName)
	kind, isDelta := strings.CutPrefix(name, "godeltaprof_")
	lb.Set(profiles.LabelName, kind)

	seconds := 0
	for _, other := range cfg.Types {
		if other.Name == name && other.Lasts {
			seconds = cfg.profileSeconds()
		}
	}

	r := &profileRequest{name: t.Name, url: targetURL(cfg, all, lb.Get(pathLabel), seconds)}
	r.redactedURL = status.HidePasswords(r.url)
	r.seconds = secondsOf(r.url)

	if counters := countersOf(kind); counters != nil {
		lb.Set(profiles.LabelDelta, "false")
		if !isDelta && r.seconds == 0 {
			r.counters = counters
		}
	}
	r.labels = lb.Labels()
	return r
}

// targetURL builds the URL of a path. The seconds parameter is added unless it is already set.
func targetURL(cfg *Config, all telemetry.Labels, path string, seconds int) string {
	path, params := telemetry.SplitScrapeURL(path, cfg.Params, all.Range)
	if seconds > 0 && !params.Has(secondsParam) {
		params.Set(secondsParam, strconv.Itoa(seconds))
	}

	u := url.URL{Scheme: all.Get(model.SchemeLabel), Host: all.Get(model.AddressLabel), RawQuery: params.Encode()}
	return u.JoinPath(all.Get(prefixLabel), path).String()
}

// secondsOf returns the seconds parameter of a URL, or 0 for a snapshot.
func secondsOf(text string) int {
	u, err := url.Parse(text)
	if err != nil {
		return 0
	}
	seconds, err := strconv.Atoi(u.Query().Get(secondsParam))
	if err != nil {
		return 0
	}
	return max(seconds, 0)
}

// urlWithSeconds returns the URL of the same profile with another duration.
func (r *profileRequest) urlWithSeconds(seconds int) string {
	u, err := url.Parse(r.url)
	if err != nil || seconds == r.seconds {
		return r.url
	}

	q := u.Query()
	q.Set(secondsParam, strconv.Itoa(seconds))
	u.RawQuery = q.Encode()
	return u.String()
}

// fitDuration returns the duration for a profile that starts with the given delay, or false if it
// cannot end before the next slot. One second is reserved for the response.
func (r *profileRequest) fitDuration(late, interval time.Duration) (seconds int, ok bool) {
	if r.seconds == 0 || late <= owner.Tick(interval) {
		return r.seconds, true
	}
	left := int((interval - late - time.Second) / time.Second)
	return min(r.seconds, left), left >= 1
}
