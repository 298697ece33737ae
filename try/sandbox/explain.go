package sandbox

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/pmezard/go-difflib/difflib"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/try/rules"
)

// Explain returns the effect of each stage, rule or statement of a component on the input.
func (c *Config) Explain(ctx context.Context, in Input) (lines []string, err error) {
	first, err := c.findRunnable(in.Component)
	switch traits := first.Kind.Traits; {
	case err != nil:
	case traits.Has(component.HasStages):
		lines, err = c.explainStages(ctx, first, in)
	case traits.Has(component.HasRules):
		lines, err = explainRules(first, in)
	case traits.Has(component.HasStatements):
		lines, err = c.explainStatements(ctx, first, in)
	}

	for i := range lines {
		lines[i] = live.Visible(lines[i])
	}
	return lines, err
}

// explainStages returns the live data of the component.
func (c *Config) explainStages(ctx context.Context, first Component, in Input) (lines []string, err error) {
	r := c.newRun("")
	i, err := r.startComponent(ctx, first)
	if err != nil {
		return nil, err
	}

	watcher := i.env.Live.Watch(1)
	defer watcher.Close()
	r.afterLine = func() {
		traces, _ := watcher.Take()
		for _, trace := range traces {
			lines = append(append(lines, splitLines(trace)...), "")
		}
	}

	_, err = r.processInput(ctx, first, in)
	r.afterLine()
	return lines, err
}

func explainRules(c Component, in Input) (lines []string, err error) {
	sets := []telemetry.Labels{in.Labels}
	switch c.Kind.Data {
	case live.Metrics:
		var samples []sample
		samples, err = parsePage(in)
		sets = nil
		for _, s := range samples {
			sets = append(sets, s.labels)
		}
	case live.Targets, live.Profiles:
		sets, err = parseLabelSets(in)
	}

	list := rules.Of(c.Arguments, "rule")
	for _, before := range sets {
		lines = append(lines, before.String())
		steps, _, trialErr := rules.Apply(before, list)
		for i, step := range steps {
			lines = append(lines, fmt.Sprintf("  %d %s: %s", i+1, step.Rule, describeRule(before, step)))
			before = step.Labels
		}
		if trialErr != nil {
			lines = append(lines, "  "+trialErr.Error())
		}
		lines = append(lines, "")
	}
	return lines, err
}

func describeRule(before telemetry.Labels, step status.Rule) string {
	switch {
	case !step.Kept && step.Miss != "":
		return "dropped: " + step.Miss
	case !step.Kept:
		return "dropped"
	case step.Miss != "" && labels.Equal(status.HideLabels(before), step.Labels):
		return step.Miss
	}
	return describeChange(listPairs(status.HideLabels(before)), listPairs(step.Labels))
}

func listPairs(lset telemetry.Labels) (pairs []string) {
	lset.Range(func(l labels.Label) { pairs = append(pairs, fmt.Sprintf("%s=%q", l.Name, l.Value)) })
	return pairs
}

// describeChange lists the fields that were removed and added.
func describeChange(before, after []string) string {
	var changes []string
	for _, line := range Diff(before, after) {
		if line[0] != ' ' {
			changes = append(changes, line[:1]+line[2:])
		}
	}
	return cmp.Or(strings.Join(changes, " "), "no change")
}

// Diff returns the lines of both lists, prefixed with "- ", "+ " or two spaces. Unchanged lines
// appear only near a change.
func Diff(before, after []string) (lines []string) {
	add := func(prefix string, list []string) {
		for _, line := range list {
			lines = append(lines, prefix+line)
		}
	}

	for _, op := range slices.Concat(difflib.NewMatcher(before, after).GetGroupedOpCodes(2)...) {
		if op.Tag == 'e' {
			add("  ", before[op.I1:op.I2])
			continue
		}
		add("- ", before[op.I1:op.I2])
		add("+ ", after[op.J1:op.J2])
	}
	return lines
}

// statementList matches the arguments that list OTTL statements, or conditions that drop.
var statementList = regexp.MustCompile(
	`^(\w+_statements\.statements|statements\.\w+|\w+_conditions\.conditions|(traces|metrics|logs)\.\w+)$`)

// keepStatements returns arguments with only the first n statements, and all statements.
func keepStatements(arguments any, n int) (_ any, all []string) {
	arguments = RewriteArguments(arguments, func(path string, value reflect.Value) reflect.Value {
		list := reflect.Indirect(value)
		if list.Kind() != reflect.Slice || !statementList.MatchString(path) {
			return value
		}

		edited := reflect.New(list.Type())
		for _, element := range list.Seq2() {
			all = append(all, element.String())
			if len(all) > n {
				element = reflect.ValueOf(disableStatement(element.String(), strings.Contains(path, "statements")))
			}
			edited.Elem().Set(reflect.Append(edited.Elem(), element))
		}

		if value.Kind() == reflect.Pointer {
			return edited
		}
		return edited.Elem()
	})
	return arguments, all
}

var whereClause = regexp.MustCompile(`^((?:[^"]|"(?:[^"\\]|\\.)*")*?\))\s*where\b((?s).*)$`)

// disableStatement makes a statement or condition never match. It keeps the paths, from which the
// library infers the context of the neighbouring statements.
func disableStatement(text string, isStatement bool) string {
	if !isStatement {
		return "false and (" + text + ")"
	}
	if m := whereClause.FindStringSubmatch(text); m != nil {
		return m[1] + " where false and (" + m[2] + ")"
	}
	return text + " where false"
}

var itemField = regexp.MustCompile(`(?:[^ "]|"(?:[^"\\]|\\.)*")+`)

// explainStatements runs the component with one more statement each time, since the library does
// not report single statements.
func (c *Config) explainStatements(ctx context.Context, first Component, in Input) (lines []string, err error) {
	_, statements := keepStatements(first.Arguments, 0)
	var before []string
	for n := range len(statements) + 1 {
		partial := first
		partial.Arguments, _ = keepStatements(first.Arguments, n)
		after, err := c.newRun("").processInput(ctx, partial, in)
		if err != nil {
			return nil, err
		}

		if n == 0 {
			lines = slices.Clone(after)
		} else {
			lines = append(lines, fmt.Sprintf("  %d %s", n, strings.Join(splitLines(statements[n-1]), " ")))
			lines = append(lines, compareItems(before, after)...)
		}
		before = after
	}
	return append(lines, ""), nil
}

// compareItems shows the changed fields of each item, or else the items that were removed and added.
func compareItems(before, after []string) (lines []string) {
	const indent = "      "
	if slices.Equal(before, after) {
		return []string{indent + "no change"}
	}

	last := len(after) - 1
	hasOtherCount := len(before) != len(after)
	hasNewError := !hasOtherCount && strings.HasPrefix(after[last], errorPrefix) && after[last] != before[last]
	if hasOtherCount || hasNewError {
		for _, line := range Diff(before, after) {
			if line[0] != ' ' {
				lines = append(lines, indent+line)
			}
		}
		return lines
	}

	for i := range before {
		if before[i] != after[i] {
			change := describeChange(itemField.FindAllString(before[i], -1), itemField.FindAllString(after[i], -1))
			lines = append(lines, fmt.Sprintf("%sitem %d: %s", indent, i+1, change))
		}
	}
	return lines
}
