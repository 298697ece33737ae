package lines

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/try/compare"
)

const (
	maxExamples  = 3
	exampleRunes = 160

	sourcesLink = "docs/differences.md#log-sources"
	stagesLink  = "docs/differences.md#stages"
)

// A finding is one difference of one line.
type finding struct {
	kind               compare.Kind
	name, detail, link string
}

func summariseJobs(entries []*entry) []compare.Job {
	// A pair counts once, for the job that it has in divvy.
	entries = filter(entries, func(e *entry) bool { return e.side == ours || isUnpaired(e) })

	jobs := []compare.Job{}
	for _, group := range groupBy(entries, func(e *entry) [2]string { return [2]string{e.Tenant, e.job()} }) {
		job := compare.Job{Name: group[0].job(), Tenant: group[0].Tenant}
		for _, e := range group {
			countLine(&job, e)
		}
		slices.SortStableFunc(job.Differences, func(a, b compare.Difference) int { return b.Count - a.Count })
		jobs = append(jobs, job)
	}

	slices.SortFunc(jobs, func(a, b compare.Job) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Tenant, b.Tenant))
	})
	return jobs
}

func countLine(job *compare.Job, e *entry) {
	switch {
	case !isUnpaired(e):
		findings := comparePair(e, e.partner)
		if len(findings) == 0 {
			job.Equal++
			return
		}

		job.Changed++
		for _, f := range findings {
			addFinding(job, e, f)
		}
	case !e.isDecided:
		job.Undecided++
	case e.side == ours:
		job.Additional++
		addFinding(job, e, finding{kind: compare.Additional})
	default:
		job.Missing++
		addFinding(job, e, finding{kind: compare.Missing})
	}
}

func addFinding(job *compare.Job, e *entry, f finding) {
	i := slices.IndexFunc(job.Differences, func(d compare.Difference) bool {
		return d.Kind == f.kind && d.Name == f.name && d.Link == f.link
	})
	if i < 0 {
		i = len(job.Differences)
		job.Differences = append(job.Differences, compare.Difference{Kind: f.kind, Name: f.name, Link: f.link})
	}

	d := &job.Differences[i]
	d.Count++
	if len(d.Examples) < maxExamples {
		d.Examples = append(d.Examples, fmt.Sprintf("%s%s %.*q", f.detail, e.Labels, exampleRunes, e.Text))
	}
}

func comparePair(our, their *entry) (findings []finding) {
	add := func(kind compare.Kind, name, a, b string) {
		findings = append(findings, finding{kind: kind, name: name, detail: contrast(a, b)})
	}

	if our.Tenant != their.Tenant {
		add(compare.Tenant, "", our.Tenant, their.Tenant)
	}
	if our.isRetimed {
		add(compare.Time, "", formatTime(our.Time), formatTime(their.Time))
	}

	for _, name := range findChangedNames(our.Labels, their.Labels) {
		add(compare.Label, name, our.Labels.Get(name), their.Labels.Get(name))
	}
	for _, name := range findChangedNames(our.Metadata, their.Metadata) {
		// VictoriaLogs shows a field of a JSON line as metadata on the side that lacks the label for it.
		if our.Labels.Has(name) == their.Labels.Has(name) {
			add(compare.Metadata, name, our.Metadata.Get(name), their.Metadata.Get(name))
		}
	}

	if our.content != their.content {
		link := findLink(our.Text, their.Text)
		findings = append(findings, finding{kind: compare.Text, detail: contrast(our.Text, their.Text), link: link})
	}
	return findings
}

// contrast shows two values, and of long ones the part where they begin to differ.
func contrast(our, their string) string {
	if skip := measurePrefix(our, their) - exampleRunes/2; skip > 0 {
		our = "…" + strings.ToValidUTF8(our[skip:], "")
		their = "…" + strings.ToValidUTF8(their[skip:], "")
	}
	return fmt.Sprintf("%.*q in divvy, %.*q in the receiver: ", exampleRunes, our, exampleRunes, their)
}

func findChangedNames(a, b labels.Labels) []string {
	all := a.Map()
	maps.Copy(all, b.Map())
	maps.DeleteFunc(all, func(name, _ string) bool { return a.Get(name) == b.Get(name) })
	return slices.Sorted(maps.Keys(all))
}

// findLink recognises a final newline, a cut within a character, and another encoding of the same JSON.
func findLink(our, their string) string {
	var a, b any
	isJSON := json.Unmarshal([]byte(our), &a) == nil && json.Unmarshal([]byte(their), &b) == nil

	switch {
	case our+"\n" == their:
		return sourcesLink
	case our == strings.ReplaceAll(their, "\ufffd", ""), isJSON && reflect.DeepEqual(a, b):
		return stagesLink
	}
	return ""
}

func formatTime(ns int64) string { return time.Unix(0, ns).UTC().Format(time.RFC3339Nano) }
