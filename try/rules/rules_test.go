package rules

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/components/args"
)

// applyText returns the labels after relabelling, or the rule that dropped them.
func applyText(t *testing.T, text, rules string) string {
	t.Helper()
	ls, err := Labels(text)
	if err != nil {
		t.Fatal(err)
	}
	list, err := Parse(rules)
	if err != nil {
		t.Fatal(err)
	}
	steps, out, err := Apply(ls, list)
	if err != nil {
		return err.Error()
	}
	if len(steps) > 0 && !steps[len(steps)-1].Kept {
		return "dropped by " + steps[len(steps)-1].Rule
	}
	return out.String()
}

func TestRulesAreApplied(t *testing.T) {
	f := func(labels, rules, want string) {
		t.Helper()
		if got := applyText(t, labels, rules); got != want {
			t.Errorf("%s and\n%s\ngive %s; want %s", labels, rules, got, want)
		}
	}
	f(`job=api env=prod`, ``, `{env="prod", job="api"}`)
	f(`{job=“api”}`, "rule {\n target_label = \"env\"\n replacement = \"test\"\n}", `{env="test", job="api"}`)
	f(`up{job="api"} 1 1700000000`, `rule { action = "drop" 
source_labels = ["__name__"] 
regex = "up|down" }`, `dropped by drop source_labels=["__name__"] regex="up|down"`)
	f(`job=api`, "- source_labels: [job]\n  regex: a(.*)\n  target_label: rest\n", `{job="api", rest="pi"}`)
	f(`job=api`, "relabel_configs:\n- action: labeldrop\n  regex: job\n", `{}`)
	f(`job=api`, "write_relabel_config {\n action = \"labelmap\"\n regex = \"j(.*)\"\n}", `{job="api", ob="api"}`)
	f(`job=api a=api`, "rule {\n action = \"KeepEqual\"\n source_labels = [\"job\"]\n target_label = \"a\"\n}", `{a="api", job="api"}`)
	f(`job=api`, "- {target_label: z, replacement: first}\n- {target_label: a, replacement: last}\n- {action: labelmap, regex: a|z, replacement: job}",
		`{a="last", job="last", z="first"}`)
	f(`path="/a/{id}"`, ``, `{path="/a/{id}"}`)
	f(`up{a="b"} 1 # {trace_id="x"} 0.5`, ``, `{__name__="up", a="b"}`)
}

// Users paste a whole component or a whole Prometheus job.
func TestRulesAreFoundInComponentsAndJobs(t *testing.T) {
	f := func(rules, want string) {
		t.Helper()
		if got := applyText(t, "job=api", rules); got != want {
			t.Errorf("%s\ngives %s; want %s", rules, got, want)
		}
	}
	f(`
// Only ours.
discovery.relabel "shops" {
  targets = discovery.file.shops.targets
  rule {
    target_label = "a"
    replacement  = "1"
  }
  rule {
    target_label = "b"
    replacement  = "é"
  }
}`, `{a="1", b="é", job="api"}`)
	f(`scrape_configs:
- job_name: shops
  static_configs:
  - targets: [localhost:9100]
  relabel_configs:
  - {target_label: a, replacement: "1"}
  metric_relabel_configs:
  - target_label: b
    source_labels: [a]`, `{a="1", b="1", job="api"}`)
	f("target_label: a\nreplacement: b", `{a="b", job="api"}`)
	f("# a comment\n  - target_label: a\n    replacement: b", `{a="b", job="api"}`)
}

// Components parse their rules with other code, which must give the same results.
func TestRulesBehaveAsInComponents(t *testing.T) {
	type theirs struct {
		Rules []*args.Rule `alloy:"rule,block,optional"`
	}
	random := rand.New(rand.NewPCG(1, 2))
	ls := labels.FromStrings("__name__", "up", "job", "api", "env", "api", "a", "x;y")
	valid := 0
	for range 3000 {
		var text strings.Builder
		text.WriteString("rule {\n")
		for _, arg := range [][]string{
			{"source_labels", `["job"]`, `["job", "env"]`, `["none"]`, `[]`},
			{"separator", `""`, `"-"`, `";"`},
			{"regex", `"(.*)"`, `"a(.*)"`, `"job|env"`, `"("`, `""`},
			{"modulus", `7`, `0`, `-1`},
			{"target_label", `"env"`, `"new"`, `"a.b"`, `"${1}"`, `""`},
			{"replacement", `"$1"`, `"x"`, `""`, `"a.$1"`},
			{"action", `"replace"`, `"Keep"`, `"drop"`, `"keepequal"`, `"dropequal"`, `"hashmod"`, `"labelmap"`, `"labeldrop"`, `"labelkeep"`, `"lowercase"`, `"uppercase"`, `"mend"`},
		} {
			if random.IntN(3) == 0 {
				fmt.Fprintf(&text, "  %s = %s\n", arg[0], arg[1+random.IntN(len(arg)-1)])
			}
		}
		text.WriteString("}\n")
		var other theirs
		wantErr := syntax.Unmarshal([]byte(text.String()), &other)
		list, err := Parse(text.String())
		if (err == nil) != (wantErr == nil) {
			t.Fatalf("%s: %v; in a component: %v", &text, err, wantErr)
		}
		if err != nil {
			continue
		}
		valid++
		b := labels.NewBuilder(ls)
		kept := relabel.ProcessBuilder(b, args.Rules(other.Rules)...)
		steps, got, err := Apply(ls, list)
		if err != nil {
			t.Fatalf("%s: %v", &text, err)
		}
		if steps[0].Kept != kept || (kept && !labels.Equal(got, b.Labels())) {
			t.Fatalf("%s gives %s, %t; in a component %s, %t", &text, got, steps[0].Kept, b.Labels(), kept)
		}
	}
	if valid < 300 {
		t.Errorf("only %d rules were valid", valid)
	}
}

func TestInvalidRulesAreExplained(t *testing.T) {
	f := func(rules, want string) {
		t.Helper()
		if _, err := Parse(rules); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %s", rules, err, want)
		}
	}
	f("rule {", "expected")
	f("rule {\n sources = [\"a\"]\n}", "sources")
	f("rule {\n action = \"drop\"\n regex = \"(\"\n}", "missing closing")
	f("rule {\n action = \"hashmod\"\n target_label = \"x\"\n}", "modulus")
	f("- regex: (\n", "missing closing")
	f("rule {\n target_label = \"x\"\n replacement = sys.env(\"HOME\")\n}", "line 3: sys is not a plain value")
	f("rule {\n target_label = \"x\"\n replacement = \"a\" + string.join([constants.hostname], \"\")\n}", "not a plain value")
	f("rule {\n action = \"mend\"\n}", `unknown action "mend": use one of replace, keep`)
	f("source_labels = [\"a\"]", "there is no rule")
	f("-\n", "rule 1: it is empty")
	f("- sources: [a]\n", "rule 1: field sources not found")
	f("- action: mend\n", `rule 1: unknown relabel action "mend"`)
	f("rule: [", "did not find")
	f(strings.Repeat("(", maxTextSize+1), "longer than 64 KiB")
	f("a = "+strings.Repeat("(", maxTextSize-10), "expected")
	f("- "+strings.Repeat("[", maxTextSize-10), "")
}

func TestInvalidLabelsAreRejected(t *testing.T) {
	for _, text := range []string{`job=~"a"`, `{job="a"`, `job: a`, `up{job="a"`, `up job`, strings.Repeat("a", maxTextSize+1)} {
		if ls, err := Labels(text); err == nil {
			t.Errorf("%s was parsed as %s, want an error", text, ls)
		}
	}
}

// A component's rules are printed in configuration syntax, without secrets, and can be parsed
// again.
func TestComponentRulesRoundTrip(t *testing.T) {
	type word string
	type theirs struct {
		Sources []string `alloy:"source_labels,attr,optional"`
		Sep     string   `alloy:"separator,attr,optional"`
		Regex   word     `alloy:"regex,attr,optional"`
		Target  string   `alloy:"target_label,attr,optional"`
		With    string   `alloy:"replacement,attr,optional"`
		Action  word     `alloy:"action,attr,optional"`
	}
	type arguments struct {
		Rules []*theirs `alloy:"rule,block,optional"`
	}
	list := Of(&arguments{[]*theirs{
		{[]string{"a", "b"}, ";", "(.*)", "c", "$1", "replace"},
		{nil, ";", "(.*)", "__param_token", "hush", "replace"},
	}}, "rule")
	text := Text(list)
	if strings.Contains(text, "hush") || !strings.Contains(text, `source_labels = ["a", "b"]`) {
		t.Errorf("printed as\n%s", text)
	}
	again, err := Parse(text)
	if err != nil || len(again) != 2 || again[0].Line() != list[0].Line() {
		t.Errorf("read as %v, %v", again, err)
	}
	if Of(struct{}{}, "rule") != nil || Of(nil, "rule") != nil {
		t.Error("got rules for arguments without a rule block")
	}
}

func FuzzTry(f *testing.F) {
	f.Add(`up{a="b"} 1`, "rule {\n target_label = \"x\"\n}")
	f.Add(`a=b`, "- action: keep\n  regex: x\n")
	f.Fuzz(func(t *testing.T, text, rules string) {
		ls, err := Labels(text)
		if err != nil {
			return
		}
		if list, err := Parse(rules); err == nil {
			_, _, _ = Apply(ls, list)
		}
	})
}

func TestRulesThatMultiplyALabelEndTheTrial(t *testing.T) {
	for _, rule := range []string{
		`source_labels = ["a", "a"]`,
		`source_labels = [` + strings.Repeat(`"a",`, 100) + "]\nreplacement = \"" + strings.Repeat("$1", 100) + `"`,
	} {
		if got := applyText(t, `{a="xx"}`, strings.Repeat("rule {\ntarget_label = \"a\"\n"+rule+"\n}\n", 30)); !strings.HasSuffix(got, "too large to show") {
			t.Errorf("got %.200s", got)
		}
	}
}

func TestLabelsAcceptQuotedMetricName(t *testing.T) {
	got, err := Labels(`{"http.requests", job="a"} 1`)
	if want := labels.FromStrings("__name__", "http.requests", "job", "a"); err != nil || !labels.Equal(got, want) {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
