package operator

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
)

// Target labels that control how histograms are scraped.
const (
	nhcbLabel    = "__convert_classic_histograms_to_nhcb__"
	classicLabel = "__always_scrape_classic_histograms__"
	nativeLabel  = "__scrape_native_histograms__"
)

// errDropped is returned for a target that the rules of a job drop.
var errDropped = errors.New("dropped by the rules")

// A relabeller turns the discovered targets of one job into final targets. It is not safe for
// concurrent use.
type relabeller struct {
	builder  *labels.Builder
	defaults []labels.Label // for targets that do not set these labels
	rules    []*relabel.Config
	filter   earlyFilter // the rules that can be evaluated first

	restriction restriction

	// interval and timeout are the defaults, which are already validated.
	interval, timeout string
}

// newRelabeller returns the relabeller of a scrape configuration.
func newRelabeller(c *config.ScrapeConfig) *relabeller {
	r := &relabeller{
		builder:  labels.NewBuilder(labels.EmptyLabels()),
		rules:    c.RelabelConfigs,
		filter:   newEarlyFilter(c.RelabelConfigs),
		interval: c.ScrapeInterval.String(),
		timeout:  c.ScrapeTimeout.String(),
	}

	add := func(name, value string) { r.defaults = append(r.defaults, labels.Label{Name: name, Value: value}) }
	add(model.JobLabel, c.JobName)
	add(model.ScrapeIntervalLabel, r.interval)
	add(model.ScrapeTimeoutLabel, r.timeout)
	add(model.MetricsPathLabel, c.MetricsPath)
	add(model.SchemeLabel, c.Scheme)
	add(nhcbLabel, strconv.FormatBool(c.ConvertClassicHistogramsToNHCBEnabled()))
	add(classicLabel, strconv.FormatBool(c.AlwaysScrapeClassicHistogramsEnabled()))
	add(nativeLabel, strconv.FormatBool(c.ScrapeNativeHistogramsEnabled()))

	for name, values := range c.Params {
		if len(values) > 0 {
			add(model.ParamLabelPrefix+name, values[0])
		}
	}
	return r
}

// relabelGroup returns the targets of a group that the rules keep, and the error of the first
// target that cannot be scraped.
func (r *relabeller) relabelGroup(g *targetGroup) (out []Target, firstErr error) {
	targetFilter, kept := r.filter.applyToGroup(g)
	if !kept {
		return nil, nil
	}

	missing := r.missingDefaults(g.Shared)
	for _, own := range g.Targets {
		if targetFilter.dropsTarget(g.Shared, own) {
			continue
		}

		final, err := r.relabelTarget(g.Shared, own, missing)
		switch {
		case err == nil:
			out = append(out, Target{Labels: final, Own: own, Shared: g.Shared})
		case !errors.Is(err, errDropped) && firstErr == nil:
			firstErr = err
		}
	}
	return out, firstErr
}

// missingDefaults returns the defaults that a group does not have.
func (r *relabeller) missingDefaults(shared labels.Labels) []labels.Label {
	out := make([]labels.Label, 0, len(r.defaults))
	for _, l := range r.defaults {
		if !shared.Has(l.Name) {
			out = append(out, l)
		}
	}
	return out
}

// relabelTarget returns the final labels of one target, errDropped, or a validation error. defaults
// must be the result of missingDefaults for shared.
func (r *relabeller) relabelTarget(shared, own labels.Labels, defaults []labels.Label) (telemetry.Labels, error) {
	b := r.builder
	b.Reset(shared)
	for _, l := range defaults {
		b.Set(l.Name, l.Value)
	}
	own.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })

	if !relabel.ProcessBuilder(b, r.rules...) {
		return telemetry.Labels{}, errDropped
	}
	if err := r.validateTarget(b); err != nil {
		return telemetry.Labels{}, err
	}
	if err := r.restriction.restrictTarget(b, shared, own); err != nil {
		return telemetry.Labels{}, err
	}

	location := owner.FindLocation(b.Range)
	if host := own.Get(owner.PodHostLabel); host != "" { // rules cannot change it
		location.Host = host
		location.IsPod = true
	}

	b.Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, model.ReservedLabelPrefix) && !isScrapeSetting(l.Name) {
			b.Del(l.Name)
		}
	})
	location.SetLabels(b)
	if b.Get(model.InstanceLabel) == "" {
		b.Set(model.InstanceLabel, b.Get(model.AddressLabel))
	}

	return b.Labels().Copy(), nil // the builder leaves room for the deleted labels
}

// isScrapeSetting reports whether a label with the prefix __ controls scraping.
func isScrapeSetting(name string) bool {
	switch name {
	case model.AddressLabel, model.SchemeLabel, model.MetricsPathLabel,
		model.ScrapeIntervalLabel, model.ScrapeTimeoutLabel, nhcbLabel, classicLabel, nativeLabel,
		telemetry.EnforceNamespaceLabel:
		return true
	}
	return strings.HasPrefix(name, model.ParamLabelPrefix)
}

// validateTarget returns an error if a target with these labels cannot be scraped.
func (r *relabeller) validateTarget(b *labels.Builder) error {
	addr := b.Get(model.AddressLabel)
	if addr == "" {
		return errors.New("a target has no address")
	}
	if err := config.CheckTargetAddress(model.LabelValue(addr)); err != nil {
		return err
	}

	intervalText := b.Get(model.ScrapeIntervalLabel)
	timeoutText := b.Get(model.ScrapeTimeoutLabel)
	if intervalText == r.interval && timeoutText == r.timeout {
		return nil
	}

	interval, err := model.ParseDuration(intervalText)
	if err != nil {
		return fmt.Errorf("read scrape interval of target %s: %w", addr, err)
	}
	timeout, err := model.ParseDuration(timeoutText)
	if err != nil {
		return fmt.Errorf("read scrape timeout of target %s: %w", addr, err)
	}

	if interval == 0 || timeout == 0 || timeout > interval {
		return fmt.Errorf("target %s: scrape interval %s and timeout %s do not fit", addr, interval, timeout)
	}
	return nil
}
