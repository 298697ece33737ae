package scrape

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Labels of a target that control how its histograms are ingested.
const (
	nhcbLabel    = "__convert_classic_histograms_to_nhcb__"
	classicLabel = "__always_scrape_classic_histograms__"
	nativeLabel  = "__scrape_native_histograms__"
)

// An identity describes a target after the defaults of the configuration were applied. It is
// immutable; a configuration change creates a new one for the same target, which keeps its key and
// its scrape cache.
type identity struct {
	scrapecache.Target // Labels are the public ones, Scope is job/instance

	key         owner.Key
	foreign     owner.Key // the key on nodes of other software; zero: the same as key
	fetch       owner.Key // as in owner.Locator
	place       owner.Place
	localNode   string // this node's name if no other node can reach the target; otherwise empty
	url         string
	shown       telemetry.Labels // Labels without passwords
	addr        string           // host:port to connect to; empty: the URL needs net/http
	host        string           // the Host header; set with addr
	uri         string           // path and query; set with addr
	hasHostname bool             // the address is a name, which may resolve differently later

	keepsLastPage bool // see LastPageLabel
}

// findOwner returns the node that serves a slot of the target according to view.
func (id *identity) findOwner(view owner.View, slot time.Time) (owner.Member, bool) {
	if id.localNode != "" {
		return owner.Member{Name: id.localNode}, true
	}
	return view.OwnerOf(id.locator(), slot)
}

func (id *identity) locator() owner.Locator {
	return owner.Locator{Key: id.key, Foreign: id.foreign, Fetch: id.fetch, Place: id.place}
}

// findGeneration returns a number that changes whenever the series of the target may get other labels.
func (id *identity) findGeneration(set *settings) uint64 {
	if id.EnforcesNamespace {
		return 2*set.generation + 1
	}
	return 2 * set.generation
}

func (id *identity) usesTLS() bool { return strings.HasPrefix(id.url, "https:") }

// newIdentity applies settings to a discovered target. The key is derived from the discovered
// labels, so that a changed default affects neither the owner nor the slots. With FinalKeys it is
// derived from the final URL and labels.
func newIdentity(set *settings, found telemetry.Target, foreign owner.Key) (*identity, error) {
	own, err := dropMetaLabels(found)
	if err != nil {
		return nil, err
	}

	cfg := &set.cfg
	lb := labels.NewBuilder(own)
	applyDefaults(lb, cfg)

	addr := lb.Get(model.AddressLabel)
	if err := validateAddress(addr); err != nil {
		return nil, err
	}
	setDefault(lb, model.InstanceLabel, addr)

	keyLabels, fetchLabels := owner.ExcludeLabels(own, cfg.ExcludedLabels)
	id := &identity{
		foreign: foreign,
		fetch:   owner.FetchKey(fetchLabels),
		place:   owner.PlaceOf(found),
		url:     targetURL(lb, cfg.Params),
	}
	if err := errors.Join(id.readTimes(lb), id.readFlags(lb)); err != nil {
		return nil, err
	}
	if cfg.HonorMetadata {
		id.Discovery = &telemetry.Discovery{Labels: found, Scheme: lb.Get(model.SchemeLabel)}
	}

	public, err := publicLabels(lb)
	if err != nil {
		return nil, err
	}
	id.Labels = public
	id.EnforcesNamespace = found.Get(telemetry.EnforceNamespaceLabel) == "true"
	id.Scope = public.Get(model.JobLabel) + "/" + public.Get(model.InstanceLabel)

	if cfg.Here != nil && cfg.Here(found) {
		id.localNode = cfg.Self
	}
	id.key = owner.TargetKey(keyLabels)
	if cfg.FinalKeys {
		id.key = owner.FinalKey(id.url, public)
	}
	id.Key = uint64(id.key)

	id.shown = status.HideLabels(public)
	id.Shown = status.HidePasswords(id.url)

	id.addr, id.host, id.uri = splitURL(id.url)
	id.host = cmp.Or(cfg.Host, id.host)
	id.hasHostname = hasHostname(addr)
	return id, nil
}

// validateAddress checks the value of the label __address__.
func validateAddress(addr string) error {
	if addr == "" {
		return errors.New("target has no label __address__")
	}
	if strings.Contains(addr, "/") {
		shown := status.HideLabels(labels.FromStrings(model.AddressLabel, addr)).Get(model.AddressLabel)
		return fmt.Errorf("%q is not a valid hostname: use host:port, "+
			"and set __scheme__ and __metrics_path__ for the rest of a URL", shown)
	}

	host := addr[strings.LastIndexByte(addr, '@')+1:]
	if lookAlike := charset.FindLookAlikeIn(host); lookAlike != "" {
		return fmt.Errorf("__address__ has %s", lookAlike)
	}
	return nil
}

// dropMetaLabels returns the few labels of a target that a scrape depends on.
func dropMetaLabels(found telemetry.Target) (telemetry.Labels, error) {
	b := labels.NewScratchBuilder(8)
	err := found.Validate(func(l labels.Label) error {
		if strings.HasPrefix(l.Name, model.MetaLabelPrefix) {
			return validateValue(l)
		}
		b.Add(l.Name, l.Value)
		return nil
	})
	return b.Labels(), err
}

func validateValue(l labels.Label) error {
	if !model.LabelValue(l.Value).IsValid() {
		return fmt.Errorf("label %s has an invalid value %q", l.Name, l.Value)
	}
	return nil
}

// hasHostname reports whether an address, with or without a port, has a name instead of an IP.
func hasHostname(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		host = strings.Trim(addr, "[]")
	}

	_, err = netip.ParseAddr(host)
	return err != nil
}

// applyDefaults sets the labels that the target does not have. Every per-target setting passes
// through a label, so that discovery and relabelling can override it.
func applyDefaults(lb *labels.Builder, cfg *Config) {
	setDefault(lb, model.JobLabel, cfg.JobName)
	setDefault(lb, model.ScrapeIntervalLabel, model.Duration(cfg.Interval).String())
	setDefault(lb, model.ScrapeTimeoutLabel, model.Duration(cfg.Timeout).String())
	setDefault(lb, model.MetricsPathLabel, cfg.MetricsPath)
	setDefault(lb, model.SchemeLabel, cfg.Scheme)

	setDefault(lb, nhcbLabel, strconv.FormatBool(cfg.ConvertToNHCB))
	setDefault(lb, classicLabel, strconv.FormatBool(cfg.ClassicHistograms))
	setDefault(lb, nativeLabel, strconv.FormatBool(cfg.NativeHistograms))

	for name, vals := range cfg.Params {
		if len(vals) > 0 {
			setDefault(lb, model.ParamLabelPrefix+name, vals[0])
		}
	}
}

// setDefault sets a label that is empty or absent.
func setDefault(lb *labels.Builder, name, val string) {
	if lb.Get(name) == "" {
		lb.Set(name, val)
	}
}

// targetURL builds the URL to scrape.
func targetURL(lb *labels.Builder, configured url.Values) string {
	path, params := telemetry.SplitScrapeURL(lb.Get(model.MetricsPathLabel), configured, lb.Range)
	u := url.URL{
		Scheme:   lb.Get(model.SchemeLabel),
		Host:     lb.Get(model.AddressLabel),
		Path:     path,
		RawQuery: params.Encode(),
	}
	return u.String()
}

// splitURL returns the parts of a URL for package fetch. They are empty if the URL needs net/http,
// because it has a user or a name that is not ASCII.
func splitURL(from string) (addr, host, uri string) {
	scheme, rest, _ := strings.Cut(from, "://")
	defaultPort, ok := defaultPorts[scheme]
	if !ok {
		return "", "", ""
	}

	at := strings.IndexAny(rest, "/?#")
	hasHostAndPath := at > 0 && rest[at] == '/'
	if !hasHostAndPath || strings.Contains(rest, "#") {
		return "", "", ""
	}

	host, uri = rest[:at], rest[at:]
	for _, c := range []byte(host) {
		isVisibleASCII := c > ' ' && c < 0x7F
		if !isVisibleASCII || c == '@' || c == '%' {
			return "", "", ""
		}
	}

	if _, port, err := net.SplitHostPort(host); err == nil && port != "" {
		return host, host, uri
	}
	if strings.HasPrefix(host, "[") || strings.Contains(host, ":") {
		return "", "", ""
	}
	return host + defaultPort, host, uri
}

var defaultPorts = map[string]string{"http": ":80", "https": ":443"}

// readTimes reads interval and timeout.
func (id *identity) readTimes(lb *labels.Builder) error {
	interval, err := readDuration(lb, model.ScrapeIntervalLabel)
	if err != nil {
		return fmt.Errorf("read label __scrape_interval__: %w", err)
	}

	timeout, err := readDuration(lb, model.ScrapeTimeoutLabel)
	if err != nil {
		return fmt.Errorf("read label __scrape_timeout__: %w", err)
	}

	if timeout > interval {
		return fmt.Errorf("scrape timeout %s is greater than the scrape interval %s: "+
			"set __scrape_timeout__ to %[2]s or less, or scrape_timeout", timeout, interval)
	}

	id.Interval = interval
	id.Timeout = timeout
	return nil
}

// readDuration reads a label that holds a positive duration.
func readDuration(lb *labels.Builder, name string) (time.Duration, error) {
	d, err := model.ParseDuration(lb.Get(name))
	if err == nil && d == 0 {
		err = errors.New("it is 0")
	}
	return time.Duration(d), err
}

// readFlags reads the labels that are true or false.
func (id *identity) readFlags(lb *labels.Builder) error {
	var errs []error
	read := func(name string) bool {
		v, err := strconv.ParseBool(lb.Get(name))
		if err != nil {
			errs = append(errs, fmt.Errorf("read label %s: %w", name, err))
		}
		return v
	}

	id.NHCB = read(nhcbLabel)
	id.Classic = read(classicLabel)
	id.Native = read(nativeLabel)
	id.keepsLastPage = lb.Get(LastPageLabel) == "true"
	return errors.Join(errs...)
}

// publicLabels returns the labels that do not begin with two underscores, and the tenant. It
// rejects a target with a label value that is not UTF-8.
func publicLabels(lb *labels.Builder) (telemetry.Labels, error) {
	all := lb.Labels()
	lb.Reset(labels.EmptyLabels())

	err := all.Validate(func(l labels.Label) error {
		if !strings.HasPrefix(l.Name, model.ReservedLabelPrefix) || l.Name == telemetry.TenantLabel {
			lb.Set(l.Name, l.Value)
		}
		return validateValue(l)
	})
	return lb.Labels(), err
}
