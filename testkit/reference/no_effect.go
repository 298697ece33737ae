package reference

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/web/manual"
)

const (
	inertHeading = "## Components that do nothing"

	// minSharedPages is the number of pages from which an argument is listed once for all of them.
	minSharedPages = 3
)

var anyMarker = regexp.MustCompile(`(?i)\b(no|without( any)?) effect\b`)

// A NoEffectList is the page of the arguments that divvy accepts but does not use: no-effect.md of
// the reference. The other pages mark them: see package manual.
//
// The arguments in a marked block or component need no reason. An argument that has no effect only in
// combination with another one is described as "ignored", and is not listed.
type NoEffectList struct {
	inertRows string // components that do nothing
	entries   []noEffectEntry
}

// A noEffectEntry is an argument, and the pages that give the same reason for it.
type noEffectEntry struct {
	path   string
	reason string
	pages  []string
}

// Add lists the arguments that a page marks. It returns an error for each description that mentions
// the lack of an effect in another form, because the list would miss it.
func (l *NoEffectList) Add(name, page string) error {
	prose := manual.ParseReference(page)
	if reason := prose.ExplainInert(); reason != "" {
		l.inertRows += fmt.Sprintf("| %s | %s |\n", formatPageLink(name), reason)
		return nil
	}

	var errs []error
	var listed []string
	for _, r := range prose.Rows {
		isInListedBlock := slices.ContainsFunc(listed, func(block string) bool { return strings.HasPrefix(r.Path, block+" > ") })
		whole := r.ExplainNoEffect()
		partial, reason := r.ListWithoutEffect()

		switch {
		case isInListedBlock:
		case whole != "":
			l.addEntry(name, r.Path, whole)
			listed = append(listed, r.Path)
		case partial != nil:
			for _, argument := range partial {
				l.addEntry(name, r.Path+" > "+argument, reason)
			}
		case anyMarker.MatchString(r.Meaning):
			errs = append(errs, fmt.Errorf(`describe %s of %s as "No effect: REASON.", or as "ignored" if that depends on other arguments`, r.Path, name))
		}
	}
	return errors.Join(errs...)
}

func (l *NoEffectList) addEntry(page, path, reason string) {
	for i, e := range l.entries {
		if e.path == path && e.reason == reason {
			l.entries[i].pages = append(e.pages, page)
			return
		}
	}
	l.entries = append(l.entries, noEffectEntry{path: path, reason: reason, pages: []string{page}})
}

// Update returns the page. The text of old above the first generated heading is preserved.
func (l *NoEffectList) Update(old string) string {
	intro, _, _ := strings.Cut(old, inertHeading)

	var b strings.Builder
	b.WriteString(strings.TrimRight(intro, "\n") + "\n\n")
	b.WriteString(inertHeading + "\n\nThese components load and are healthy, but none of their arguments has an effect.\n\n")
	b.WriteString("| component | reason |\n|---|---|\n" + l.inertRows)

	shared, byPage := l.groupEntries()

	b.WriteString("\n## In several components\n")
	writeEntryGroups(&b, "In %s:", shared)

	b.WriteString("\n## By component\n\nThese tables do not repeat the arguments above.\n")
	writeEntryGroups(&b, "### %s", byPage)
	return b.String()
}

// groupEntries returns the entries that many pages share, and the other entries of each page. The
// keys are the links to the pages.
func (l *NoEffectList) groupEntries() (shared, byPage map[string][]noEffectEntry) {
	shared = map[string][]noEffectEntry{}
	byPage = map[string][]noEffectEntry{}

	for _, e := range l.entries {
		var links []string
		for _, page := range e.pages {
			links = append(links, formatPageLink(page))
		}

		if len(links) >= minSharedPages {
			key := strings.Join(links, ", ")
			shared[key] = append(shared[key], e)
			continue
		}

		for _, link := range links {
			byPage[link] = append(byPage[link], e)
		}
	}
	return shared, byPage
}

// writeEntryGroups writes a title and a table for each group. Arguments with the same reason share
// a row.
func writeEntryGroups(b *strings.Builder, titleFormat string, groups map[string][]noEffectEntry) {
	for _, links := range slices.Sorted(maps.Keys(groups)) {
		var reasons []string
		paths := map[string][]string{}
		for _, e := range groups[links] {
			if paths[e.reason] == nil {
				reasons = append(reasons, e.reason)
			}
			paths[e.reason] = append(paths[e.reason], "`"+e.path+"`")
		}

		fmt.Fprintf(b, "\n"+titleFormat+"\n\n| argument or block | reason |\n|---|---|\n", links)
		for _, reason := range reasons {
			fmt.Fprintf(b, "| %s | %s |\n", strings.Join(paths[reason], ", "), reason)
		}
	}
}
