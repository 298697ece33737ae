package accounting

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
)

// Steps are the accounts of one version of a component's stages or rules. After they have been
// replaced, they still count for the total. Nil Steps count nothing.
type Steps struct {
	ledger   *Ledger
	total    *account
	accounts []*account
}

// SetSteps replaces all steps by new ones with the given names.
func (l *Ledger) SetSteps(unit Unit, names []string) *Steps {
	if l == nil {
		return nil
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	s := &Steps{ledger: l, total: l.openAccountLocked("", unit)}
	for _, name := range names {
		s.accounts = append(s.accounts, &account{step: name, unit: unit, opened: time.Now()})
	}
	l.steps = slices.Clone(s.accounts)
	return s
}

// SetRules is like SetSteps for relabelling rules.
func (l *Ledger) SetRules(unit Unit, rules []*relabel.Config) *Steps {
	s := l.SetSteps(unit, NameRules(rules))
	if s == nil {
		return nil
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	for i, r := range rules {
		s.accounts[i].isExplicit = isExplicitDrop(r)
	}
	return s
}

// isExplicitDrop reports whether a rule drops only the values that it spells out. A wildcard, or a match of
// a missing label, may drop more than its author expects.
func isExplicitDrop(r *relabel.Config) bool {
	return r.Action == relabel.Drop && !strings.ContainsAny(r.Regex.String(), "*+") && !r.Regex.MatchString("")
}

// RemoveSteps removes all steps.
func (l *Ledger) RemoveSteps() {
	if l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.steps = nil
	}
}

// Add adds counts to the total and to each step.
func (s *Steps) Add(total Counts, steps []Counts) {
	if s == nil {
		return
	}

	s.ledger.mu.Lock()
	defer s.ledger.mu.Unlock()

	s.ledger.addLocked(s.total, total)
	for i, c := range steps {
		s.accounts[i].add(c)
	}
}

// SetFailure replaces the last failure of a step.
func (s *Steps) SetFailure(step int, f Failure) {
	if s != nil {
		s.ledger.mu.Lock()
		defer s.ledger.mu.Unlock()
		s.accounts[step].setFailure(f)
	}
}

// AddDropped counts n items that have passed the rules before the given one, which has dropped
// them. With a negative rule they count only for the total.
func (s *Steps) AddDropped(rule, n int) {
	if s == nil || n == 0 {
		return
	}

	s.ledger.mu.Lock()
	defer s.ledger.mu.Unlock()

	s.total.added.Dropped += int64(n)
	if rule < 0 {
		return
	}

	for _, a := range s.accounts[:rule] {
		a.added.Out += int64(n)
	}
	s.accounts[rule].added.Dropped += int64(n)
}

// AddForwarded counts n items that have passed all rules, and for which the next component has
// returned err.
func (s *Steps) AddForwarded(n int, err error) {
	if s == nil {
		return
	}

	s.ledger.AddForwarded(s.total.unit, n, err)

	s.ledger.mu.Lock()
	defer s.ledger.mu.Unlock()

	for _, a := range s.accounts {
		a.added.Out += int64(n)
	}
}

// NameRules returns the names of the steps for relabeling rules, such as "rule 2 (drop job)".
func NameRules(rules []*relabel.Config) []string {
	names := make([]string, len(rules))
	for i, r := range rules {
		subject := r.TargetLabel
		if r.Action == relabel.Keep || r.Action == relabel.Drop {
			subject = r.SourceLabels.String()
		}
		names[i] = fmt.Sprintf("rule %d (%s)", i+1, strings.TrimSpace(string(r.Action)+" "+subject))
	}
	return names
}

// ApplyRules applies rules to b. It returns the index of the rule that drops the item, or of the
// last rule, which is -1 if there are none.
func ApplyRules(b *labels.Builder, rules []*relabel.Config) (last int, keep bool) {
	for i, r := range rules {
		if !relabel.ProcessBuilder(b, r) {
			return i, false
		}
	}
	return len(rules) - 1, true
}
