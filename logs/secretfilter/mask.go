package secretfilter

import (
	"bytes"
	"cmp"
	"crypto/sha1"
	"encoding/hex"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

// A secret is a text that a rule has found.
type secret struct{ rule, text string }

// searchText adds the secrets that end after the offset from to w.secrets. It returns false after a timeout.
func (w *workspace) searchText(rules *RuleSet, text []byte, from int, isExpired func() bool) (inTime bool) {
	w.found, inTime = rules.Find(w.found[:0], text, isExpired)
	for _, f := range w.found {
		if start := max(f.From, from); start < f.To {
			w.secrets = append(w.secrets, secret{f.Rule, string(text[start:f.To])})
		}
	}
	return inTime
}

// searchLabels is like searchText for the values of lset. It searches name=value, because many rules
// recognise a secret by the word before it.
func (w *workspace) searchLabels(rules *RuleSet, lset telemetry.Labels, isExpired func() bool) (inTime bool) {
	inTime = true
	lset.Range(func(l labels.Label) {
		if inTime && l.Name != logs.LabelTenant {
			w.pair = append(w.pair[:0], l.Name...)
			w.pair = append(w.pair, '=')
			w.pair = append(w.pair, l.Value...)
			inTime = w.searchText(rules, w.pair, len(l.Name)+1, isExpired)
		}
	})
	return inTime
}

// redactLabels returns lset with w.secrets replaced. The tenant stays, or the line would go to another one.
func (w *workspace) redactLabels(cfg *Config, lset telemetry.Labels) telemetry.Labels {
	b := labels.NewScratchBuilder(lset.Len())
	lset.Range(func(l labels.Label) {
		if l.Name != logs.LabelTenant {
			l.Value = telemetry.Text(string(w.redactText(cfg, []byte(l.Value))))
		}
		b.Add(l.Name, l.Value)
	})
	return b.Labels()
}

// A redaction replaces a range of a line.
type redaction struct {
	from, to    int
	replacement string
}

// redactText returns line with w.secrets replaced. The result is a slice of w.mem.
func (w *workspace) redactText(cfg *Config, line []byte) []byte {
	w.redactions = w.redactions[:0]
	seen := map[string]bool{}
	for _, s := range w.secrets {
		if seen[s.text] || !bytes.Contains(line, []byte(s.text)) {
			continue
		}
		seen[s.text] = true

		replacement := maskSecret(cfg, s.rule, s.text)
		for at := 0; ; at += len(s.text) {
			i := bytes.Index(line[at:], []byte(s.text))
			if i < 0 {
				break
			}
			at += i
			w.redactions = append(w.redactions, redaction{at, at + len(s.text), replacement})
		}
	}

	// Among ranges with the same start, the longest wins. A range that overlaps an earlier one is
	// removed without a second replacement.
	slices.SortFunc(w.redactions, func(a, b redaction) int {
		return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(b.to, a.to))
	})

	start := len(w.mem)
	done := 0
	for _, c := range w.redactions {
		if c.from >= done {
			w.mem = append(w.mem, line[done:c.from]...)
			w.mem = append(w.mem, c.replacement...)
		}
		done = max(done, c.to)
	}
	w.mem = append(w.mem, line[done:]...)
	return w.mem[start:len(w.mem):len(w.mem)]
}

// maskSecret returns the replacement for a secret:
//
//	<$SECRET_NAME:$SECRET_HASH>   the name of the rule and the SHA-1 of the secret, as in Alloy
//	80 percent                    the first fifth of it, and "..."
//	100 percent                   "REDACTED"
func maskSecret(cfg *Config, rule, secret string) string {
	switch {
	case cfg.With != "":
		hash := ""
		if strings.Contains(cfg.With, "$SECRET_HASH") {
			sum := sha1.Sum([]byte(secret))
			hash = hex.EncodeToString(sum[:])
		}
		return strings.NewReplacer("$SECRET_NAME", rule, "$SECRET_HASH", hash).Replace(cfg.With)
	case cfg.Percent >= 100:
		return "REDACTED"
	}

	shown := int(math.RoundToEven(float64(len(secret)*(100-cfg.Percent)) / 100))
	for shown > 0 && shown < len(secret) && !utf8.RuneStart(secret[shown]) {
		shown--
	}
	return secret[:shown] + "..."
}
