package why

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/bmatcuk/doublestar/v4"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/logs/filematch"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/try/rules"
)

// maxTraced is the number of dropped targets that a component traces, rule by rule.
const maxTraced = 500

const podLabel = "__meta_kubernetes_pod_uid"

// A monitorLister is a component that gets its jobs from objects of the Prometheus Operator.
type monitorLister interface {
	// ListIdleMonitors returns why objects have no target, by namespace/name.
	ListIdleMonitors() map[string]string
}

// searchDiscovery says why targets or logs with the labels or the name of the query are not collected. Its last
// trail is for the case that no node finds anything.
func (s *search) searchDiscovery() {
	for id, r := range s.Pipeline.ComponentsAs[component.Relabeller]() {
		s.searchDropped(id, r)
	}

	i := newItem(labels.EmptyLabels(), explain.NoMatch)
	anywhere := explain.Step{Stage: explain.Discovery}
	if len(s.wanted) == 0 {
		text := "no current log or target has this name"
		if filepath.IsAbs(s.query.Text) { // a part of a name cannot be compared with patterns
			text += ", and no pattern matches it"
		}
		i = i.with(anywhere, "%s%s", text, describeSimilar(s.query.Text, s.searchPatterns()))
	} else {
		i = i.with(anywhere, "no current target or log has these labels%s", describeSimilar(s.findValue(model.JobLabel), s.listJobs()))
		i = i.with(anywhere, "if a page, rule or stage sets them later, ask for the metric's name or the log's path alone")
		i = s.searchMonitors(i)
	}

	outcome := explain.NotFound
	for _, c := range s.Status.Conditions {
		isDiscovery := s.Pipeline.FindKind(c.Component).Traits.Has(component.Discovers)
		if isDiscovery {
			outcome = explain.Unknown
		}
		if isDiscovery || c.Code == condition.InputInvalid {
			i = i.with(s.at(explain.Discovery, c.Component), "this may be the cause: %s", c.Detail)
		}
	}
	s.end(outcome, i)
}

func (s *search) listJobs() (jobs []string) {
	for _, t := range s.Targets {
		jobs = append(jobs, targets.NameJob(&t))
	}
	return jobs
}

// searchDropped ends a trail for each rule of a component that drops a target like the wanted one.
func (s *search) searchDropped(id string, r component.Relabeller) {
	feedsJob := s.feedsJob(id)
	c, _ := s.Pipeline.Component(id)
	isUnused := len(c.ReferencedBy) == 0 && c.ModuleID == "" && !s.Pipeline.FindKind(id).Traits.Has(component.Scrapes)

	found := 0
	keptPods := map[string]bool{} // of the kept targets like the wanted one; "" for those of no pod
	traces := r.Explain(func(before, after labels.Labels) bool {
		if before.IsEmpty() { // monitors ask in this way whether to compute their dropped targets
			return len(s.wanted) > 0
		}
		if !after.IsEmpty() && !isUnused {
			if s.resembles(after, feedsJob) {
				keptPods[before.Get(podLabel)] = true
			}
			return false
		}
		if !s.resembles(before, feedsJob) {
			return false
		}

		found++
		return found <= maxTraced
	})

	for _, t := range traces {
		name := cmp.Or(t.Before.Get(filematch.Path), t.Before.Get(model.AddressLabel))
		i := newItem(t.Before, explain.SimilarInput).with(explain.Step{Stage: explain.Discovery}, "found %s %s", name, formatIdentity(t.Before))

		if isUnused {
			s.end(explain.Dropped, i.with(s.at(explain.Discovery, id), "no component uses its output"))
		} else if last := len(t.Steps) - 1; last >= 0 {
			at := s.at(explain.Discovery, id, graph.BlockIndex{Name: "rule", Index: last})
			i.IsSibling = s.isSibling(t, keptPods)
			i.Variant = strconv.FormatBool(i.IsSibling)
			s.end(explain.Dropped, i.with(at, "rule %d (%s) drops the target", last+1, t.Steps[last].Rule))
		}
	}
}

// isSibling reports whether a dropped target belongs with those that its component keeps for the query. The
// other ports of a kept pod do not, nor do the unrelated targets from which a keep rule selects a job.
func (s *search) isSibling(t status.Relabelling, keptPods map[string]bool) bool {
	pod := t.Before.Get(podLabel)
	if len(keptPods) == 0 || (pod != "" && keptPods[pod]) {
		return false
	}

	isSelection := strings.HasPrefix(t.Steps[len(t.Steps)-1].Rule, "keep")
	return !isSelection || s.resembles(t.Before, false)
}

// formatIdentity returns the labels of a discovered target without the internal ones, apart from its pod.
func formatIdentity(target labels.Labels) string {
	b := labels.NewBuilder(target)
	target.Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, model.ReservedLabelPrefix) && l.Name != "__meta_kubernetes_pod_name" {
			b.Del(l.Name)
		}
	})
	return formatLabels(b.Labels())
}

// feedsJob reports whether the wanted job is named by a rule of the component, or by a scrape of its targets.
func (s *search) feedsJob(id string) bool {
	job := s.findValue(model.JobLabel)
	c, exists := s.Pipeline.Component(id)
	if job == "" || !exists {
		return false
	}

	if name := rules.Field(c.Arguments, "job_name"); name.Kind() == reflect.String {
		return job == cmp.Or(name.String(), id)
	}

	setsJob := func(r *rules.Rule) bool { return r.TargetLabel == model.JobLabel && r.Replacement == job }
	isFed := func(user string) bool { return s.feedsJob(path.Join(c.ModuleID, user)) }
	return slices.ContainsFunc(rules.Of(c.Arguments, "rule"), setsJob) || slices.ContainsFunc(c.ReferencedBy, isFed)
}

// resembles reports whether a discovered target may be the wanted one. Rules have yet to derive its job and
// instance, usually by copying or joining other labels.
func (s *search) resembles(target labels.Labels, feedsJob bool) bool {
	values := slices.Collect(maps.Values(target.Map()))
	hasValue := func(wanted string) bool {
		isMissing := func(part string) bool { return !slices.Contains(values, part) }
		return !isMissing(wanted) || !slices.ContainsFunc(strings.Split(wanted, "/"), isMissing)
	}

	job := s.findValue(model.JobLabel)
	instance := s.findValue(model.InstanceLabel)
	switch {
	case len(s.wanted) == 0:
		return s.matchesPath(target.Get(filematch.Path)) || hasValue(s.query.Text)
	case !s.mayMatch(target):
		return false
	case instance != "":
		return hasValue(instance)
	case job != "":
		return feedsJob || hasValue(job)
	}
	return slices.ContainsFunc(s.wanted, func(m *labels.Matcher) bool { return target.Has(m.Name) || hasValue(m.Value) })
}

// searchMonitors ends a trail for each idle monitor that is named like the job, and adds the others to i.
func (s *search) searchMonitors(i item) item {
	job := s.findValue(model.JobLabel)
	for id, lister := range s.Pipeline.ComponentsAs[monitorLister]() {
		at := s.at(explain.Discovery, id)
		idle := lister.ListIdleMonitors()
		for name, reason := range idle {
			if job != "" && strings.Contains(name, job) {
				s.end(explain.NotFound, newItem(labels.EmptyLabels(), explain.SimilarInput).with(at, "the monitor %s %s", name, reason))
			}
		}

		if len(idle) > 0 {
			i = i.with(at, "these monitors match nothing: %s", humanize.List(slices.Sorted(maps.Keys(idle))))
		}
	}
	return i
}

func (s *search) matchesPath(pattern string) bool {
	absolute, err := filepath.Abs(pattern)
	return pattern != "" && err == nil && doublestar.PathMatchUnvalidated(absolute, s.query.Text)
}

// searchPatterns ends a trail for each pattern that matches the wanted path. It returns all patterns.
func (s *search) searchPatterns() (patterns []string) {
	for _, c := range s.Pipeline.Components() {
		targets := s.components[c.ID].Targets
		if field := rules.Field(c.Arguments, "path_targets"); field.IsValid() {
			targets = args.Targets(field.Interface().([]args.Target))
		}

		for _, t := range targets {
			patterns = append(patterns, t.Get(filematch.Path))
			if s.report.Matching == 0 && s.matchesPath(t.Get(filematch.Path)) {
				s.explainUnread(c.ID, t)
			}
		}
	}
	return patterns
}

// explainUnread ends the trail of a path that is not read, although the pattern of a target matches it.
func (s *search) explainUnread(id string, target labels.Labels) {
	at := s.at(explain.Discovery, id)
	i := newItem(target, explain.SimilarInput).with(at, "the path fits the pattern %s", target.Get(filematch.Path))
	isDropped := slices.ContainsFunc(s.report.Trails, func(t explain.Trail) bool { return t.Outcome == explain.Dropped })

	// A path with .. could match a pattern, and reveal whether a file exists elsewhere.
	info, err := os.Stat(s.query.Text)
	switch exclude := target.Get(filematch.Exclude); {
	case isDropped, filepath.Clean(s.query.Text) != s.query.Text:
	case doublestar.PathMatchUnvalidated(exclude, s.query.Text):
		s.end(explain.Dropped, i.with(at, "%s %s excludes it", filematch.Exclude, exclude))
	case err != nil:
		s.end(explain.NotFound, i.with(at, "%s", err))
	default:
		const text = "the file was last written %s ago, and is not read: check ignore_older_than, and the targets and file_match of the source"
		i.Evidence = explain.SameItem
		s.end(explain.NotFound, i.with(at, text, time.Since(info.ModTime()).Round(time.Second)))
	}
}

// notePushed says that the item may come from a sender.
func (s *search) notePushed() {
	if len(s.wanted) == 0 {
		return
	}

	mayBeSeries := s.query.Line == ""
	mayBeLine := s.findValue(model.MetricNameLabel) == ""

	var listeners []string
	for _, c := range s.Model.Components {
		kind := s.Pipeline.FindKind(c.ID)
		hasSignal := kind.Data == live.OpenTelemetry || (kind.Data == live.Metrics && mayBeSeries) || (kind.Data == live.Logs && mayBeLine)
		if hasSignal && kind.Role.IsSource() && !kind.Traits.Has(component.Scrapes|component.OnlyReads) {
			listeners = append(listeners, c.ID)
		}
	}

	if len(listeners) > 0 {
		s.report.Unseen = fmt.Sprintf("If it is pushed to %s, its fate cannot be known here; use divvy fleet tap.", humanize.List(listeners))
	}
}
