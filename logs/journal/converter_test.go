package journal

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry"
)

func labelsOf(pairs ...string) telemetry.Labels { return labels.FromStrings(pairs...) }

// newRule returns a valid rule.
func newRule(t testing.TB, action relabel.Action, sources, regex, target, replacement string) *relabel.Config {
	t.Helper()
	r := &relabel.Config{
		Action: action, Regex: relabel.MustNewRegexp(regex), Separator: ";", TargetLabel: target, Replacement: replacement,
		NameValidationScheme: model.UTF8Validation,
	}
	for name := range strings.FieldsSeq(sources) {
		r.SourceLabels = append(r.SourceLabels, model.LabelName(name))
	}
	return r
}

type labelledLine struct{ Labels, Text string }

// convertSample converts all entries of a sample.
func convertSample(t testing.TB, name string, c *converter) (out []labelledLine, count [numOutcomes]int) {
	t.Helper()
	f, err := openFile(bytes.NewReader(loadSample(t, name+".journal")))
	if err != nil {
		t.Fatal(err)
	}
	defer f.decompressor.close()
	var cache dataCache
	for f.nextEntry() {
		text, s, result := c.convertEntry(f, &cache, nil)
		count[result]++
		if result == converted {
			out = append(out, labelledLine{s.Labels.String(), string(text)})
		}
		f.releaseBuffers()
	}
	return out, count
}

// convertNaively is a reference converter without caches: all fields become labels, and all rules
// are applied.
func convertNaively(records []record, lset telemetry.Labels, rules []*relabel.Config, matches []fieldMatch, asJSON bool) (out []labelledLine, count [numOutcomes]int) {
	for _, r := range records {
		fields, has := map[string]string{}, map[string]bool{}
		b := labels.NewBuilder(lset)
		for _, text := range r.Fields {
			name, value, _ := strings.Cut(text, "=")
			fields[name] = value
			has[text] = true
			b.Set("__journal_"+strings.ToLower(name), telemetry.Text(value))
			if name == "PRIORITY" {
				b.Set("__journal_priority_keyword", []string{"emerg", "alert", "crit", "error", "warning", "notice", "info", "debug"}[value[0]-'0'])
			}
		}
		wanted := !slices.ContainsFunc(matches, func(m fieldMatch) bool {
			return !slices.ContainsFunc(m.values, func(v string) bool { return has[m.name+"="+v] })
		})
		text := fields["MESSAGE"]
		if asJSON {
			b, _ := json.Marshal(fields)
			text = string(b)
		}
		if wanted && text == "" {
			count[noMessage]++
			continue
		}
		if !wanted || !relabel.ProcessBuilder(b, rules...) {
			count[filtered]++
			continue
		}
		kept := b.Labels().Map()
		maps.DeleteFunc(kept, func(name, _ string) bool { return strings.HasPrefix(name, "__") })
		if len(kept) == 0 {
			count[emptyLabels]++
			continue
		}
		count[converted]++
		out = append(out, labelledLine{labels.FromMap(kept).String(), text})
	}
	return out, count
}

func TestConverterMatchesNaiveImplementation(t *testing.T) {
	records := parseExport(t, loadSample(t, "compact.export"))
	for name, rules := range map[string][]*relabel.Config{
		"none": nil,
		"unit and level": {
			newRule(t, relabel.Replace, "__journal__systemd_unit", "(.*)", "unit", "$1"),
			newRule(t, relabel.Replace, "__journal_priority_keyword", "(.*)", "level", "$1"),
		},
		"map":       {newRule(t, relabel.LabelMap, "", "__journal__(.+)", "", "$1")},
		"drop":      {newRule(t, relabel.Drop, "__journal_message", ".*long.*", "", "")},
		"keep":      {newRule(t, relabel.Keep, "__journal__systemd_unit __journal_priority", "unit[12].service;.*", "", "")},
		"drop job":  {newRule(t, relabel.LabelDrop, "", "job", "", "")},
		"hash":      {{Action: relabel.HashMod, SourceLabels: model.LabelNames{"__journal_message"}, Modulus: 3, TargetLabel: "shard", NameValidationScheme: model.UTF8Validation}},
		"equal":     {newRule(t, relabel.DropEqual, "__journal_tag", "", "__journal_priority", "")},
		"hidden":    {newRule(t, relabel.Replace, "__journal_priority", "(.*)", "__tmp", "$1"), newRule(t, relabel.Replace, "__tmp", "(.*)", "p", "$1")},
		"tag twice": {newRule(t, relabel.Replace, "__journal_tag", "(.*)", "tag", "$1")},
	} {
		for _, matches := range []string{"", "PRIORITY=3 PRIORITY=4 _SYSTEMD_UNIT=unit1.service", "TAG=one"} {
			for _, asJSON := range []bool{false, true} {
				m, err := parseMatches(matches)
				if err != nil {
					t.Fatal(err)
				}
				lset := labelsOf("job", "j")
				got, counted := convertSample(t, "compact", newConverter(lset, rules, m, asJSON))
				want, count := convertNaively(records, lset, rules, m, asJSON)
				if diff := cmp.Diff(want, got); diff != "" || counted != count {
					t.Errorf("%s, matches %q, JSON %v: counted %v, want %v; plain (-) and ours (+):\n%.2000s", name, matches, asJSON, counted, count, diff)
				}
			}
		}
	}
}

func TestMatchesAreFieldsWithValues(t *testing.T) {
	f := func(text string, want []fieldMatch) {
		t.Helper()
		got, err := parseMatches(text)
		if (err == nil) != (want != nil) || !slices.EqualFunc(got, want, func(a, b fieldMatch) bool { return a.name == b.name && slices.Equal(a.values, b.values) }) {
			t.Errorf("%q: got %v, %v; want %v", text, got, err, want)
		}
	}
	f(" ", []fieldMatch{})
	f("A=1 _B=x=y  A=", []fieldMatch{{"A", []string{"1", ""}}, {"_B", []string{"x=y"}}})
	f("A=1 + B=2", nil)
	f("a=1", nil)
	f("=1", nil)
}
