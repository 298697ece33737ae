package process

import "testing"

func TestMatchTurnsTheCurrentLabelsIntoValues(t *testing.T) {
	team := StaticLabels{Values: map[string]string{"team": "payments"}}
	output := func(selector string) Match {
		return Match{Selector: selector, Action: "keep", Stages: []Stage{Output{Source: "team"}}}
	}

	newChecker(t, team, output(`{a="b"}`))(`{team="payments"} payments`, "x")
	newChecker(t, extractJSON("team"), team, output(`{a="b"}`))(`{team="payments"} payments`, `{"team":"shop"}`)
	newChecker(t, extractJSON("team"), team, output(`{a="c"}`), Output{Source: "team"})(`{team="payments"} shop`, `{"team":"shop"}`)
}

func TestPackPrefersAValueToALabel(t *testing.T) {
	upper := Replace{Source: "a", Expression: "(b)", Replace: "B"}
	newChecker(t, upper, Pack{Labels: []string{"a"}})(`-a {"a":"B","_entry":"x"}`, "x")
}

func TestReplaceExtractsAllGroupsOfTheFirstMatch(t *testing.T) {
	nested := Replace{Expression: `(?P<pair>\w=(?P<n>\d))`, Replace: "<{{ .Value }}>"}
	newChecker(t, nested, asLabels("pair", "n"))(`{n="<1>", pair="<x=1>"} <x=1> <y=2>`, "x=1 y=2")
}

func TestPackKeepsALabelWhoseValueIsNull(t *testing.T) {
	newChecker(t, extractJSON("a"), Pack{Labels: []string{"a"}})(`{"_entry":"{}"}`, `{}`)
}

func TestJSONRegexSetsOnlyTheFieldsOfTheLine(t *testing.T) {
	newChecker(t, JSON{Regex: "a"}, Output{Source: "a"})(`b`, `{"c":1}`)
	newChecker(t, JSON{Regex: "level"}, Drop{Source: "level"})(`{"c":1}`, `{"c":1}`, `{"level":1}`)
}

func TestLuhnKeepsTheLineOfANumberThatIsNoCard(t *testing.T) {
	f := newChecker(t, extractJSON("n"), Luhn{Source: "n", MinLength: 13, Replacement: "x"})
	f(`{"n":7}`, `{"n":7}`)
	f(`x`, `{"n":4111111111111111}`)
}

func TestDroppingMetadataKeepsEmptyValues(t *testing.T) {
	stages := []Stage{
		extractJSON("x", "y"),
		StructuredMetadata{Values: map[string]string{"x": "", "y": ""}},
		StructuredMetadataDrop{Values: []string{"y"}},
	}
	if got := runStages(t, stages, `{"x":"","y":"1"}`)[0].Meta.String(); got != `{x=""}` {
		t.Errorf("got %s", got)
	}
}
