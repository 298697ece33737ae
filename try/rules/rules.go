// Package rules applies relabelling rules to labels step by step. Users enter the rules as blocks
// of the configuration language or as a Prometheus YAML list.
//
//	Parse   text -> rules           Of     arguments of a component -> rules
//	Labels  text -> labels          Apply  labels, rules -> labels after each rule
//
// All functions are pure. Rules behave as they do in components.
//
// Invariant: user input is never evaluated: it may contain only literals.
package rules

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Rule is one relabelling rule with the arguments of the block "rule".
type Rule struct {
	SourceLabels []string `alloy:"source_labels,attr,optional"`
	Separator    string   `alloy:"separator,attr,optional"`
	Regex        string   `alloy:"regex,attr,optional"`
	Modulus      uint64   `alloy:"modulus,attr,optional"`
	TargetLabel  string   `alloy:"target_label,attr,optional"`
	Replacement  string   `alloy:"replacement,attr,optional"`
	Action       string   `alloy:"action,attr,optional"`
}

// SetToDefault sets the defaults, which copy the source labels.
func (r *Rule) SetToDefault() {
	*r = Rule{Separator: ";", Regex: "(.*)", Replacement: "$1", Action: string(relabel.Replace)}
}

// actions lists the valid relabelling actions.
var actions = []relabel.Action{
	relabel.Replace, relabel.Keep, relabel.Drop, relabel.KeepEqual, relabel.DropEqual,
	relabel.HashMod, relabel.LabelMap, relabel.LabelDrop, relabel.LabelKeep,
	relabel.Lowercase, relabel.Uppercase,
}

// Compile validates r and converts it to a Prometheus relabel.Config.
func (r *Rule) Compile() (*relabel.Config, error) {
	c := &relabel.Config{
		Separator:            r.Separator,
		Regex:                relabel.DefaultRelabelConfig.Regex,
		Modulus:              r.Modulus,
		TargetLabel:          r.TargetLabel,
		Replacement:          r.Replacement,
		Action:               relabel.Action(strings.ToLower(r.Action)),
		NameValidationScheme: model.UTF8Validation,
	}

	if !slices.Contains(actions, c.Action) {
		return nil, fmt.Errorf("unknown action %q: use one of %s", r.Action, joinActions(actions))
	}
	if r.Modulus > math.MaxInt64 { // the language lets a negative number wrap around
		return nil, errors.New("modulus must not be negative")
	}

	if r.Regex != c.Regex.String() { // package relabel recognises the default regex by its pointer
		var err error
		if c.Regex, err = relabel.NewRegexp(r.Regex); err != nil {
			return nil, fmt.Errorf("compile regex: %w", err)
		}
	}

	for _, name := range r.SourceLabels {
		c.SourceLabels = append(c.SourceLabels, model.LabelName(name))
	}
	return c, c.Validate(model.UTF8Validation)
}

func joinActions(list []relabel.Action) string {
	text := make([]string, len(list))
	for i, a := range list {
		text[i] = string(a)
	}
	return strings.Join(text, ", ")
}

// nonDefaultArguments returns the names and values of r that are not the defaults.
func (r *Rule) nonDefaultArguments() (list [][2]string) {
	var defaults Rule
	defaults.SetToDefault()

	v, d := reflect.ValueOf(r).Elem(), reflect.ValueOf(defaults)
	for i := range v.NumField() {
		isNilList := v.Field(i).Kind() == reflect.Slice && v.Field(i).IsZero()
		if isNilList || reflect.DeepEqual(v.Field(i).Interface(), d.Field(i).Interface()) {
			continue
		}

		name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("alloy"), ",")
		var text string
		switch value := v.Field(i).Interface().(type) {
		case []string:
			quoted := make([]string, len(value))
			for j, s := range value {
				quoted[j] = strconv.Quote(s)
			}
			text = "[" + strings.Join(quoted, ", ") + "]"
		case string:
			if name == "replacement" && r.TargetLabel != "" && !strings.HasPrefix(value, "$") {
				value = status.HideLabels(labels.FromStrings(r.TargetLabel, value)).Get(r.TargetLabel)
			}
			text = strconv.Quote(value)
		case uint64:
			text = strconv.FormatUint(value, 10)
		}
		list = append(list, [2]string{name, text})
	}
	return list
}

// Line returns the rule on one line, omitting default values.
func (r *Rule) Line() string {
	var text strings.Builder
	text.WriteString(strings.ToLower(r.Action))
	for _, a := range r.nonDefaultArguments() {
		if a[0] != "action" {
			text.WriteString(" " + a[0] + "=" + a[1])
		}
	}
	return text.String()
}

// Text returns rules as blocks of the configuration language.
func Text(list []*Rule) string {
	var b strings.Builder
	for _, r := range list {
		b.WriteString("rule {\n")
		for _, a := range r.nonDefaultArguments() {
			fmt.Fprintf(&b, "  %-13s = %s\n", a[0], a[1])
		}
		b.WriteString("}\n")
	}
	return b.String()
}

// Of returns the rules in the blocks called name in arguments, a struct with alloy tags.
func Of(arguments any, name string) (list []*Rule) {
	field := Field(arguments, name)
	if field.Kind() != reflect.Slice {
		return nil
	}

	for i := range field.Len() {
		from := reflect.Indirect(field.Index(i))
		to := new(Rule)
		into := reflect.ValueOf(to).Elem()
		for j := range into.NumField() {
			tag, _, _ := strings.Cut(into.Type().Field(j).Tag.Get("alloy"), ",")
			if f := Field(from.Interface(), tag); f.IsValid() && f.CanConvert(into.Field(j).Type()) {
				into.Field(j).Set(f.Convert(into.Field(j).Type()))
			}
		}
		list = append(list, to)
	}
	return list
}

// Field returns the field of v, a struct or a pointer to one, that the
// configuration language calls name; the zero Value if there is none.
func Field(v any, name string) reflect.Value {
	value := reflect.Indirect(reflect.ValueOf(v))
	if value.Kind() != reflect.Struct {
		return reflect.Value{}
	}

	for i := range value.NumField() {
		tag, _, _ := strings.Cut(value.Type().Field(i).Tag.Get("alloy"), ",")
		if tag == name && value.Field(i).CanInterface() {
			return value.Field(i)
		}
	}
	return reflect.Value{}
}

// A trial ends at these sizes, because a rule can multiply the length of the labels, and the page
// shows them after each rule.
const (
	maxTrialBytes = 128 << 10 // of the labels after all rules together
	maxRuleBytes  = 4 << 20   // that one rule may produce at worst
)

// isTooLarge reports whether applying r to labels of the given size may exceed a limit.
func (r *Rule) isTooLarge(size, total int) bool {
	source := size + max(0, len(r.SourceLabels)-1)*(size+len(r.Separator))
	return total > maxTrialBytes || source*(1+strings.Count(r.Replacement+r.TargetLabel, "$")) > maxRuleBytes
}

// Apply returns the labels after each rule, stopping at a rule that drops them.
func Apply(before telemetry.Labels, list []*Rule) (steps []status.Rule, after telemetry.Labels) {
	b := labels.NewBuilder(before)
	size := int(before.ByteSize())
	total := 0
	for _, r := range list {
		if r.isTooLarge(size, total) {
			text := r.Line() + ": not tried, because the labels have become too large to show"
			return append(steps, status.Rule{Rule: text}), labels.EmptyLabels()
		}

		c, err := r.Compile()
		if err != nil {
			text := r.Line() + ": " + err.Error()
			steps = append(steps, status.Rule{Rule: text, Labels: status.HideLabels(b.Labels()), Kept: true})
			total += size
			continue
		}

		miss := explainMiss(c, b.Labels())
		if !relabel.ProcessBuilder(b, c) {
			return append(steps, status.Rule{Rule: r.Line(), Miss: miss}), labels.EmptyLabels()
		}

		lset := b.Labels()
		size = int(lset.ByteSize())
		total += size
		if total > maxTrialBytes {
			text := r.Line() + ": the labels have become too large to show"
			return append(steps, status.Rule{Rule: text}), labels.EmptyLabels()
		}

		b.Reset(lset)
		steps = append(steps, status.Rule{Rule: r.Line(), Labels: status.HideLabels(lset), Kept: true, Miss: miss})
	}
	return steps, b.Labels()
}
