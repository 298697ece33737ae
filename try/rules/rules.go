// Package rules applies relabelling rules to labels step by step. Users enter the rules as blocks
// of the configuration language or as a Prometheus YAML list.
//
//	Parse   text -> rules           Of     arguments of a component -> rules
//	Labels  text -> labels          Apply  labels, rules -> labels after each rule
//
// All functions are pure.
//
// Invariant: rules are validated, converted and applied by the code that components use.
//
// Invariant: user input is never evaluated: it may contain only literals.
package rules

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/components/args"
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

// Compile validates and converts r with the code that components use.
func (r *Rule) Compile() (*relabel.Config, error) {
	rule := &args.Rule{
		SourceLabels: r.SourceLabels,
		Separator:    r.Separator,
		Modulus:      r.Modulus,
		TargetLabel:  r.TargetLabel,
		Replacement:  r.Replacement,
	}

	err := cmp.Or(rule.Action.UnmarshalText([]byte(r.Action)), rule.Regex.UnmarshalText([]byte(r.Regex)))
	if err != nil {
		return nil, err
	}
	if err := rule.Validate(); err != nil {
		return nil, err
	}
	return args.Rules([]*args.Rule{rule})[0], nil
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

var errTooLarge = errors.New("the labels have become too large to show")

// isTooLarge reports whether applying r to labels of the given size may exceed maxRuleBytes.
func (r *Rule) isTooLarge(size int) bool {
	source := size + max(0, len(r.SourceLabels)-1)*(size+len(r.Separator))
	return source*(1+strings.Count(r.Replacement+r.TargetLabel, "$")) > maxRuleBytes
}

// Apply returns the labels after each rule, with secrets masked, and the result, which is empty if a rule drops
// them. After an error the result is not known.
func Apply(before telemetry.Labels, list []*Rule) (steps []status.Rule, after telemetry.Labels, err error) {
	none := labels.EmptyLabels()
	b := labels.NewBuilder(before)
	lset := before
	total := 0
	for n, r := range list {
		c, err := r.Compile()
		if err != nil {
			return steps, none, fmt.Errorf("rule %d: %w", n+1, err)
		}
		if r.isTooLarge(int(lset.ByteSize())) {
			return steps, none, fmt.Errorf("rule %d: %w", n+1, errTooLarge)
		}

		miss := explainMiss(c, lset)
		if !relabel.ProcessBuilder(b, c) {
			return append(steps, status.Rule{Rule: r.Line(), Miss: miss}), none, nil
		}

		lset = ReadLabels(b)
		total += int(lset.ByteSize())
		if total > maxTrialBytes {
			return steps, none, fmt.Errorf("rule %d: %w", n+1, errTooLarge)
		}
		steps = append(steps, status.Rule{Rule: r.Line(), Labels: status.HideLabels(lset), Kept: true, Miss: miss})
	}
	return steps, b.Labels(), nil
}

// ReadLabels returns the labels in b. Unlike b.Labels, it keeps the order in which rules have added them, on
// which the result of a later labelmap depends.
func ReadLabels(b *labels.Builder) telemetry.Labels {
	var list []labels.Label
	b.Range(func(l labels.Label) { list = append(list, l) })
	return labels.New(list...)
}
