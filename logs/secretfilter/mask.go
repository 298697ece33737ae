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
)

// A redaction replaces a range of a line.
type redaction struct {
	from, to    int
	replacement string
}

// redactLine returns line with its secrets replaced. The result is a slice of w.mem.
func (w *workspace) redactLine(cfg *Config, line []byte) []byte {
	w.redactions = w.redactions[:0]
	seen := map[string]bool{}
	for _, f := range w.found {
		secret := string(line[f.From:f.To])
		if seen[secret] {
			continue
		}
		seen[secret] = true

		replacement := maskSecret(cfg, f.Rule, secret)
		for at := 0; ; at += len(secret) {
			i := bytes.Index(line[at:], []byte(secret))
			if i < 0 {
				break
			}
			at += i
			w.redactions = append(w.redactions, redaction{at, at + len(secret), replacement})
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
