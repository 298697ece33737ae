package secretfilter

import (
	_ "embed"
	"errors"
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/divvy-collector/divvy/base/charset"
)

// embedded are the rules of gitleaks v8.30.1: see gitleaks.LICENSE.
//
//go:embed gitleaks.toml
var embedded string

// A configFile is the subset of a gitleaks configuration that divvy reads. Settings for files and
// commits do not apply to log lines.
type configFile struct {
	Extend struct {
		UseDefault    bool
		Path          string
		DisabledRules []string
	}
	Rules      []ruleBlock
	AllowList  *allowBlock // the deprecated form of Allowlists
	Allowlists []allowBlock
}

type ruleBlock struct {
	ID          string
	Regex       string
	Path        string // restricts the rule to files
	SecretGroup int
	Entropy     float64
	Keywords    []string
	SkipReport  bool        // the rule only supports other rules
	AllowList   *allowBlock // the deprecated form of Allowlists
	Allowlists  []allowBlock
}

type allowBlock struct {
	TargetRules []string // the rules that a global allowlist applies to; empty: all
	Condition   string
	Commits     []string
	Paths       []string
	RegexTarget string
	Regexes     []string
	StopWords   []string
}

// DefaultRules returns gitleaks' own rules.
func DefaultRules() (*RuleSet, error) {
	f, err := parse(embedded)
	if err != nil {
		return nil, err
	}
	return newSet(f)
}

// ReadRules returns the rules of a file.
func ReadRules(name string) (*RuleSet, error) {
	f, err := readConfig(name, 0)
	if err != nil {
		return nil, err
	}
	if err := f.validate(); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return newSet(f)
}

// maxExtendDepth limits the chain of files that extend each other.
const maxExtendDepth = 2

// readConfig reads a file and the files that it extends.
func readConfig(name string, depth int) (*configFile, error) {
	text, err := charset.ReadStream(name)
	if err != nil {
		return nil, fmt.Errorf("read rules: %w", err)
	}
	f, err := parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}

	var base *configFile
	switch {
	case f.Extend.UseDefault && f.Extend.Path != "":
		return nil, fmt.Errorf("%s: extend has useDefault and path; use one of them", name)
	case depth == maxExtendDepth:
		return f, nil
	case f.Extend.UseDefault:
		base, err = parse(embedded)
	case f.Extend.Path != "":
		base, err = readConfig(f.Extend.Path, depth+1)
	default:
		return f, nil
	}
	if err != nil {
		return nil, err
	}

	f.mergeBase(base)
	return f, nil
}

// parse parses a configuration and converts its deprecated fields.
func parse(text string) (*configFile, error) {
	f := &configFile{}
	if _, err := toml.Decode(text, f); err != nil {
		return nil, err
	}

	if f.AllowList != nil {
		f.Allowlists = append(f.Allowlists, *f.AllowList)
	}
	for i := range f.Rules {
		if r := &f.Rules[i]; r.AllowList != nil {
			r.Allowlists = append(r.Allowlists, *r.AllowList)
		}
	}
	return f, nil
}

// mergeBase adds the rules of base. A rule of f with the same ID overrides or extends the fields of
// the base rule.
func (f *configFile) mergeBase(base *configFile) {
	for _, r := range base.Rules {
		if slices.Contains(f.Extend.DisabledRules, r.ID) {
			continue
		}

		i := slices.IndexFunc(f.Rules, func(own ruleBlock) bool { return own.ID == r.ID })
		if i < 0 {
			f.Rules = append(f.Rules, r)
			continue
		}

		own := &f.Rules[i]
		own.Regex = orDefault(own.Regex, r.Regex)
		own.Path = orDefault(own.Path, r.Path)
		own.Entropy = orDefault(own.Entropy, r.Entropy)
		own.SecretGroup = orDefault(own.SecretGroup, r.SecretGroup)
		own.Keywords = slices.Concat(r.Keywords, own.Keywords)
		own.Allowlists = slices.Concat(r.Allowlists, own.Allowlists)
	}

	f.Allowlists = slices.Concat(f.Allowlists, base.Allowlists)
}

// orDefault returns a, or b if a is zero.
func orDefault[T comparable](a, b T) T {
	var zero T
	if a != zero {
		return a
	}
	return b
}

func (f *configFile) validate() error {
	if len(f.Rules) == 0 {
		return errors.New("there are no rules; add some, or [extend] with useDefault = true")
	}

	known := map[string]bool{}
	letters := 0
	for _, r := range f.Rules {
		known[r.ID] = true
		for _, word := range r.Keywords {
			letters += len(word)
		}
		if letters > maxWordBytes {
			return fmt.Errorf("keywords have more than %d letters together", maxWordBytes)
		}
		if err := r.validate(); err != nil {
			return fmt.Errorf("rule %q: %w", r.ID, err)
		}
	}

	for _, a := range f.Allowlists {
		if err := a.validate(); err != nil {
			return fmt.Errorf("allowlists: %w", err)
		}
		for _, id := range a.TargetRules {
			if !known[id] {
				return fmt.Errorf("allowlists: targetRules names %q, which is not a rule", id)
			}
		}
	}
	return nil
}

func (r *ruleBlock) validate() error {
	if r.ID == "" {
		return errors.New("id is empty")
	}
	if r.Regex == "" && r.Path == "" {
		return errors.New("regex is empty")
	}

	tree, err := syntax.Parse(r.Regex, syntax.Perl)
	if err != nil {
		return err
	}
	if r.SecretGroup < 0 || r.SecretGroup > tree.MaxCap() {
		return fmt.Errorf("secretGroup is %d, but regex has %d groups", r.SecretGroup, tree.MaxCap())
	}

	for _, a := range r.Allowlists {
		if err := a.validate(); err != nil {
			return fmt.Errorf("allowlists: %w", err)
		}
	}
	return nil
}

// maxWordBytes limits the total length of the words in a wordMatcher, whose states have 16 bits.
const maxWordBytes = 1<<16 - 2

func (a *allowBlock) validate() error {
	if len(strings.Join(a.StopWords, "")) > maxWordBytes {
		return fmt.Errorf("stopwords have more than %d letters together", maxWordBytes)
	}
	if len(a.Commits)+len(a.Paths)+len(a.Regexes)+len(a.StopWords) == 0 {
		return errors.New("an allowlist is empty: give it regexes or stopwords")
	}
	if !slices.Contains([]string{"", "OR", "||", "AND", "&&"}, strings.ToUpper(a.Condition)) {
		return fmt.Errorf("condition %q is unknown: use OR or AND", a.Condition)
	}
	if !slices.Contains([]string{"", "secret", "match", "line"}, a.RegexTarget) {
		return fmt.Errorf("regexTarget %q is unknown: use secret, match or line", a.RegexTarget)
	}

	for _, expr := range a.Regexes {
		if _, err := syntax.Parse(expr, syntax.Perl); err != nil {
			return err
		}
	}
	return nil
}
