package redact

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"html"
	"iter"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
)

// maxEncodedLength is the length up to which a secret is also searched for in base64. Longer
// secrets are documents, whose credentials are matched separately.
const maxEncodedLength = 4096

// A matcher finds all spellings of many secrets in one pass over a text. It is immutable.
type matcher struct {
	patterns []string        // sorted
	isWord   map[string]bool // the patterns that do not match at the start of a longer word
	starts   [1 << 10]uint64 // a bit for the hash of the first four bytes of each pattern
}

func newMatcher(secrets iter.Seq[string]) *matcher {
	m := &matcher{isWord: map[string]bool{}}
	for secret := range secrets {
		for _, form := range listEscapedForms(listSpellings(secret)) {
			m.isWord[form] = len(form) <= wordLength
		}
		for _, form := range listEscapedForms(append(listBase64(secret), listParts(secret)...)) {
			m.isWord[form] = false
		}
	}

	m.patterns = slices.Sorted(maps.Keys(m.isWord))
	for _, pattern := range m.patterns {
		h := hashStart([]byte(pattern[:4]))
		m.starts[h/64] |= 1 << (h % 64)
	}
	return m
}

func hashStart(text []byte) uint32 { return binary.LittleEndian.Uint32(text) * 2654435761 >> 16 }

// listSpellings returns the spellings of a secret in requests and in quoted text.
func listSpellings(secret string) []string {
	userinfo := strings.TrimPrefix(url.UserPassword("", secret).String(), ":")
	path := (&url.URL{Path: secret}).EscapedPath()
	return []string{
		secret, quote(secret), quoteJSON(secret), quote(quoteJSON(secret)),
		url.QueryEscape(secret), url.PathEscape(secret), path, userinfo,
	}
}

// listBase64 returns the characters that a secret determines in base64, for each of the three
// offsets that it can have in the encoded text. In basic authentication, it follows the user's name.
func listBase64(secret string) (forms []string) {
	if len(secret) > maxEncodedLength {
		return nil
	}

	for offset := range 3 {
		first := (offset*8 + 5) / 6
		end := (offset + len(secret)) * 8 / 6
		for _, encoding := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
			forms = append(forms, encoding.EncodeToString(append(make([]byte, offset), secret...))[first:end])
		}
	}
	return forms
}

// longToken matches a secret such as a JWT, whose parts do not occur in ordinary text.
var longToken = regexp.MustCompile(`^\w[\w.~+/=-]{31,}$`)

// listParts returns overlapping parts of a long token. They mask the remainder of the token in a
// truncated error message, except for up to seven bytes at each cut.
func listParts(secret string) (parts []string) {
	const size = 16
	if len(secret) > maxFileBytes || !longToken.MatchString(secret) {
		return nil
	}

	for i := 0; i+size < len(secret); i += size / 2 {
		parts = append(parts, secret[i:i+size])
	}
	return append(parts, secret[len(secret)-size:])
}

// listEscapedForms returns the spellings as they are, and as they are inside logfmt, JSON and HTML.
func listEscapedForms(spellings []string) (forms []string) {
	slices.Sort(spellings)
	for _, s := range slices.Compact(spellings) {
		asHTML := html.EscapeString(s)
		forms = append(forms, s, quote(s), quoteJSON(s), asHTML, strings.ReplaceAll(asHTML, "+", "&#43;"))
	}
	return forms
}

func quote(s string) string {
	quoted := strconv.Quote(s)
	return quoted[1 : len(quoted)-1]
}

func quoteJSON(s string) string {
	quoted, _ := json.Marshal(s) // a string cannot fail
	return string(quoted[1 : len(quoted)-1])
}

// maskPatterns masks the patterns in text; overlapping ones get one mask. It copies text only if a
// pattern occurs.
func (m *matcher) maskPatterns(text []byte) []byte {
	if len(m.patterns) == 0 {
		return text
	}

	var out []byte
	done := 0 // text[:done] is in out
	for i := 0; i+minLength <= len(text); i++ {
		if h := hashStart(text[i:]); m.starts[h/64]&(1<<(h%64)) == 0 {
			continue
		}
		if n := m.matchLongest(text[i:]); n > 0 {
			if i >= done {
				out = append(out, text[done:i]...)
				out = append(out, mask...)
			}
			done = max(done, i+n)
		}
	}

	if out == nil {
		return text
	}
	return append(out, text[done:]...)
}

// matchLongest returns the length of the longest pattern at the start of text, or 0.
func (m *matcher) matchLongest(text []byte) int {
	for rest := text; len(rest) >= minLength; {
		// The last pattern that does not sort after rest shares the longest prefix with it.
		i := sort.Search(len(m.patterns), func(i int) bool { return m.patterns[i] > string(rest) })
		if i == 0 {
			break
		}

		pattern := m.patterns[i-1]
		n := 0
		for n < min(len(pattern), len(rest)) && pattern[n] == rest[n] {
			n++
		}

		if n == len(pattern) {
			if !m.isWord[pattern] || n == len(text) || !isLetter(text[n]) {
				return n
			}
			n--
		}
		rest = rest[:n]
	}
	return 0
}

func isLetter(c byte) bool {
	isLower := 'a' <= c && c <= 'z'
	isUpper := 'A' <= c && c <= 'Z'
	return isLower || isUpper
}
