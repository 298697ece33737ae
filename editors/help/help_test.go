package help

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/testkit/script"
	"github.com/divvy-collector/divvy/web/manual"
)

func TestValuesOfADescription(t *testing.T) {
	f := func(meaning string, want ...string) {
		t.Helper()
		if got := (Entry{Meaning: meaning}).ListValues([]string{"block"}); !slices.Equal(got, want) {
			t.Errorf("%s: got %q", meaning, got)
		}
	}

	f("`http` or `https`.", "http", "https")
	f("Unit of `min_size`: `items` or `bytes`; empty: `none`.", "items", "bytes")
	f("Policy: `lru` (see `size`) or `random`. It needs `a` or `b`.", "lru", "random")
	f("`\"logfmt\"` or `\"json\"`", "logfmt", "json")
	f("`env`, and names of the blocks below.", "env", "block")
	f("Mutually exclusive with `a` or `b`.")
	f("Address; empty: `CONSUL_HTTP_ADDR`, or `localhost`.")
}

// The list shows the effect of a new or changed description on completion.
func TestValuesOfTheReference(t *testing.T) {
	script.Run(t, "testdata/values.txt", func(*testing.T) func(script.Command) string {
		return func(script.Command) string { return listAllValues(Load()) }
	})
}

func listAllValues(x *Index) string {
	lines := map[string]bool{}
	add := func(path string, row manual.ReferenceRow) {
		values := newEntry(row).ListValues([]string{"BLOCKS"})
		isText := row.Type == "" || row.Type == "string" || row.Type == "list of strings"
		if isText && values != nil {
			name := path[strings.LastIndex(path, " ")+1:]
			lines[name+": "+strings.Join(values, " ")] = true
		}
	}

	for _, page := range x.pages {
		for _, row := range page.Rows {
			add(row.Path, row)
		}
	}
	for _, s := range x.sections {
		for name, row := range s.rows {
			add(name, row)
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(lines)), "\n")
}

func TestOtherBlocksHaveSections(t *testing.T) {
	x := Load()
	for _, name := range otherBlocks {
		if text, topic := x.DescribeBlock(name); !strings.Contains(text, "`"+name+"`") || topic == "" {
			t.Errorf("%s has the description %q and the topic %q", name, text, topic)
		}
	}
}

func TestEachDiscoveryHasLabels(t *testing.T) {
	x := Load()
	wellFormed := regexp.MustCompile(`^__meta_\w+(<\w+>)?$`)

	// The page of discovery.aws only links to the list of Prometheus.
	without := []string{"discovery.aws", "discovery.deduplicate", "discovery.relabel"}
	for name := range x.pages {
		if !strings.HasPrefix(name, "discovery.") {
			continue
		}

		labels := x.ListLabels(name, "")
		if (len(labels) == 0) != slices.Contains(without, name) {
			t.Errorf("%s has the labels %q", name, labels)
		}
		for _, label := range labels {
			if !wellFormed.MatchString(label) {
				t.Errorf("%s has the label %s", name, label)
			}
		}
	}
}
