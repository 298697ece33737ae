package trial

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"slices"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/try/compare"
	"github.com/divvy-collector/divvy/try/querysource"
)

// listTargets returns the targets, and an omission for each one that cannot be compared.
func (t *trial) listTargets(cfg Config) (list []compare.Target, leftOut []compare.Omission) {
	for id, i := range t.pipeline.ComponentsAs[*instance]() {
		scraper, ok := i.Running.As[component.Scraper]()
		if !ok {
			continue
		}

		for _, target := range scraper.Targets() {
			u, err := url.Parse(target.URL)
			if err != nil {
				continue
			}

			isEmbedded := cfg.Pipeline.Env.IsMemoryAddr(u.Host)
			role := findRole(u, cfg.Metrics.URL)
			if role != "" {
				leftOut = append(leftOut, compare.Omission{Component: id, Reason: "the target " + u.Host + " is " + role, Data: "its metrics"})
			}
			list = append(list, compare.Target{
				Labels:     target.Labels,
				Interval:   target.Interval,
				IsDown:     target.Health == status.Down,
				IsEmbedded: isEmbedded,
				IsLeftOut:  role != "",
			})
		}
	}
	return list, leftOut
}

// collectorPort is the default of both Alloy and divvy.
const collectorPort = "12345"

// findRole returns the part that a target plays in the comparison, or "". receiver may be nil. The present
// collector will be replaced, and Prometheus sees its own scrape in progress.
func findRole(target, receiver *url.URL) string {
	isLocal := func(u *url.URL) bool {
		ip := net.ParseIP(u.Hostname())
		return u.Hostname() == "localhost" || ip.IsLoopback() || ip.IsUnspecified()
	}

	switch {
	case target.Path != "/metrics":
	case isLocal(target) && target.Port() == collectorPort:
		return "the present collector"
	case receiver == nil:
	case querysource.IsSameHost(target, receiver), isLocal(target) && isLocal(receiver) && target.Port() == receiver.Port():
		return "the receiver"
	}
	return ""
}

// findOmittedSources returns for each signal a component that is left out, and may produce its data.
func (t *trial) findOmittedSources() map[string]string {
	sources := map[string]string{}
	for id := range t.pipeline.ComponentsAs[*standIn]() {
		switch k := t.pipeline.FindKind(id); {
		case k.Role == accounting.RoleWriter, k.Role == accounting.RoleAuxiliary, k.Data == live.Profiles:
		case k.Role == accounting.RoleExporter:
			sources[live.Metrics] = id
		case k.Data == live.Metrics, k.Data == live.Logs:
			sources[k.Data] = id
		default:
			sources[live.Metrics] = cmp.Or(sources[live.Metrics], id)
			sources[live.Logs] = cmp.Or(sources[live.Logs], id)
		}
	}
	return sources
}

// listIdleSources returns the components that lack some or all of their input. That is normal on some hosts,
// but it is also the only sign of a wrong path or of a missing permission.
func (t *trial) listIdleSources() (list []compare.Omission) {
	for id, i := range t.pipeline.ComponentsAs[*instance]() {
		if reason := i.describeMissingInput(); reason != "" {
			list = append(list, compare.Omission{Component: id, Reason: reason})
		}
	}
	return list
}

func (i *instance) describeMissingInput() string {
	if scraper, ok := i.Running.As[component.Scraper](); ok {
		return describeMissingSeries(scraper.Targets())
	}

	reader, ok := i.Running.As[component.Reader]()
	if !ok {
		return ""
	}

	sources := reader.Sources()
	if len(sources) == 0 && readsLogs(i.kind) {
		return "it has found no log"
	}

	unread := slices.DeleteFunc(slices.Clone(sources), func(s status.Source) bool {
		return s.Lines > 0 || cmp.Or(s.Err, s.Skipped) == ""
	})
	if len(unread) == 0 {
		return ""
	}

	first := unread[0]
	return fmt.Sprintf("it has not read %d of its logs, such as %s: %s", len(unread), first.Name, cmp.Or(first.Err, first.Skipped))
}

func describeMissingSeries(targets []status.Target) string {
	if len(targets) == 0 {
		return "it has found no target"
	}

	down := slices.DeleteFunc(slices.Clone(targets), func(t status.Target) bool { return t.Health != status.Down })
	if len(down) > 0 {
		return fmt.Sprintf("%d of its targets are down in the trial, such as %s: %s", len(down), down[0].Labels, down[0].Err)
	}

	dropped := slices.DeleteFunc(targets, func(t status.Target) bool { return t.Samples == 0 || t.Kept > 0 })
	if len(dropped) == 0 {
		return ""
	}
	return fmt.Sprintf("rules drop all series of %d of its targets, such as %s", len(dropped), dropped[0].Labels)
}
