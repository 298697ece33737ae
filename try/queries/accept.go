package queries

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// An Acceptance is a user's decision that the result of a query may change. It names the query by its place
// and text, so it ends when someone edits the query, but not when its dashboard moves.
type Acceptance struct {
	File  string `yaml:"file,omitempty"` // only for text that is not understood
	Place string `yaml:"place,omitempty"`
	Query string `yaml:"query,omitempty"`

	Without []string `yaml:"without,flow,omitempty"` // the labels that its series may lose
	Drop    bool     `yaml:"drop,omitempty"`         // its series may change in any way, or end
}

// NewAcceptance returns the Acceptance of a finding about the removal of some labels, or else about a drop.
func NewAcceptance(f Finding, without []string) Acceptance {
	a := Acceptance{Place: f.Place, Query: joinFields(f.Query), Without: without, Drop: len(without) == 0}
	if f.Query == "" {
		a.File = f.File
	}
	return a
}

func joinFields(text string) string { return strings.Join(strings.Fields(text), " ") }

func (a Acceptance) String() string { return joinPlaces(a.File, a.Place) }

// ReadAcceptances reads a list in YAML.
func ReadAcceptances(content io.Reader) (all []Acceptance, err error) {
	decoder := yaml.NewDecoder(content)
	decoder.KnownFields(true)
	for err == nil {
		var list []Acceptance
		err = decoder.Decode(&list)
		all = append(all, list...)
	}
	if !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s; write a list of entries with place, query, and without or drop", describeYAMLError(err))
	}

	for i, a := range all {
		switch {
		case a.Query == "" && a.File == "":
			return nil, fmt.Errorf("entry %d has no query; copy it from the finding", i+1)
		case a.Drop == (len(a.Without) > 0):
			return nil, fmt.Errorf("entry %d needs either without: [LABEL, ...] or drop: true", i+1)
		}
	}
	return all, nil
}

// describeYAMLError returns an error of the decoder on one line, without the names of Go types.
func describeYAMLError(err error) string {
	return strings.NewReplacer(
		"yaml: unmarshal errors: ", "",
		"cannot unmarshal !!map", "found a mapping",
		"cannot unmarshal !!seq", "found a list",
		"cannot unmarshal !!str", "found the text",
		"cannot unmarshal !!", "found the ",
		"into []queries.Acceptance", "instead of a list",
		"into queries.Acceptance", "instead of an entry",
		"into []string", "instead of a list",
		"into string", "instead of text",
		"into bool", "instead of true or false",
		"not found in type queries.Acceptance", "is unknown",
		" in type queries.Acceptance", "",
	).Replace(joinFields(err.Error()))
}

// FormatAcceptances returns the text that ReadAcceptances reads.
func FormatAcceptances(list []Acceptance) string {
	text, err := yaml.Marshal(list)
	if err != nil {
		panic("BUG: encode acceptances: " + err.Error())
	}
	return string(text)
}

// Accept applies acceptances to all later checks, and returns those that name no query.
func (s *Set) Accept(list []Acceptance) (unmatched []Acceptance) {
	for _, a := range list {
		isMatched := false
		for _, q := range s.loadIndex().entries {
			if a.names(q) {
				q.acceptances = append(q.acceptances, a)
				isMatched = true
			}
		}

		if !isMatched {
			unmatched = append(unmatched, a)
		}
	}
	return unmatched
}

func (a Acceptance) names(q entry) bool {
	if a.Place != q.place || (a.File != "" && a.File != q.file.Path) {
		return false
	}
	if joinFields(a.Query) == joinFields(q.text) {
		return true
	}

	// A ruler returns its rules in a layout of its own.
	accepted, err := parseBounded(a.Query)
	return err == nil && q.tree != nil && accepted.String() == q.tree.String()
}

// accepts reports whether the user has accepted an effect for the query.
func (q *query) accepts(e Effect) bool {
	return slices.ContainsFunc(q.acceptances, func(a Acceptance) bool {
		return a.Drop || (len(e.labels) > 0 && len(subtract(e.labels, a.Without)) == 0)
	})
}
