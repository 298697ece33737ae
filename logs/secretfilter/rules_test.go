package secretfilter

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func neverExpired() bool { return false }

func loadDefaultRules(t testing.TB) *RuleSet {
	t.Helper()
	s, err := DefaultRules()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// findSecrets returns the findings as "rule: secret".
func findSecrets(s *RuleSet, text string) string {
	list, _ := s.Find(nil, []byte(text), neverExpired)
	var out []string
	for _, f := range list {
		out = append(out, f.Rule+": "+text[f.From:f.To])
	}
	return strings.Join(out, ", ")
}

// The secrets are concatenated so that scanners do not report this file as a leak.
const (
	awsKey      = "AKIA" + "Z5QWERTYUIOP2345"
	githubToken = "ghp_" + "aB3dE5gH7jK9mN1pQ3sT5vW7yZ9bC1dE3fG5"
	random      = "q8Zr2Lx7" + "Vn4Tk9Wm1Pc6"
)

func TestSecretsAreFound(t *testing.T) {
	s := loadDefaultRules(t)
	f := func(text, want string) {
		t.Helper()
		if got := findSecrets(s, text); got != want {
			t.Errorf("%q has %q; want %q", text, got, want)
		}
	}
	f("GET /healthz 200", "")
	f("user "+awsKey+" logs in", "aws-access-token: "+awsKey)
	f("AKIAIOSFODNN7EXAMPLE", "") // the allowlist has it
	f("token="+githubToken+" again "+githubToken, "github-pat: "+githubToken+", github-pat: "+githubToken)
	f(`{"api_key":"`+random+`"}`, "generic-api-key: "+random)
	f(`{"api_key":"aaaaaaaaaaaaaaaaaaaa"}`, "") // no entropy
	f(`the secret: password_placeholder_text`, "")
	f("jwt ey"+"JhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.ey"+"JzdWIiOiIxMjM0NTY3ODkwIiwibmFtZSI6IkpvaG4ifQ.SflKxwRJSMeKKF2QT4fwpMeJf36POk6yJV_adQssw5c end",
		"jwt: ey"+"JhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.ey"+"JzdWIiOiIxMjM0NTY3ODkwIiwibmFtZSI6IkpvaG4ifQ.SflKxwRJSMeKKF2QT4fwpMeJf36POk6yJV_adQssw5c")
	f("x -----BEGIN RSA PRIVATE"+" KEY-----\n"+strings.Repeat("MIIEpAIBAAKC", 10)+"\n-----END RSA PRIVATE KEY----- y",
		"private-key: -----BEGIN RSA PRIVATE"+" KEY-----\n"+strings.Repeat("MIIEpAIBAAKC", 10)+"\n-----END RSA PRIVATE KEY-----")
}

// A file may extend the rules, change and disable them.
func TestRulesOfAFile(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		t.Helper()
		name = filepath.Join(dir, name)
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	own := `
[[rules]]
id = "own"
regex = '''tok_([0-9a-z]{8})'''
keywords = ["TOK_"]
`
	f := func(text, line, want string) {
		t.Helper()
		s, err := ReadRules(write("rules.toml", text))
		if err != nil {
			t.Error(err)
		} else if got := findSecrets(s, line); got != want {
			t.Errorf("%s\nfinds %q; want %q", text, got, want)
		}
	}
	line := "Tok_12 tok_12345678 " + awsKey + ` api_key="` + random + `"`
	f(own, line, "own: 12345678")
	f("[extend]\nuseDefault = true\n"+own, line, "own: 12345678, aws-access-token: "+awsKey+", generic-api-key: "+random)
	f("[extend]\nuseDefault = true\ndisabledRules = [\"aws-access-token\"]\n"+own, line, "own: 12345678, generic-api-key: "+random)
	f("[extend]\nuseDefault = true\n[[rules]]\nid = \"generic-api-key\"\nentropy = 7.5", line, "aws-access-token: "+awsKey)
	f("[extend]\nuseDefault = true\n[[rules]]\nid = \"generic-api-key\"\n[[rules.allowlists]]\nregexTarget = \"match\"\nregexes = [\"api_key\"]", line, "aws-access-token: "+awsKey)
	f(own+"[[rules.allowlists]]\ncondition = \"AND\"\nregexTarget = \"line\"\nregexes = [\"^Tok\"]\nstopwords = [\"345\"]", line, "")
	f(own+"[[rules.allowlists]]\ncondition = \"AND\"\nregexes = [\"1\"]\npaths = [\"x\"]", line, "own: 12345678")
	f(own+"[[allowlists]]\ntargetRules = [\"own\"]\nregexes = [\"1\"]", line, "")
	f(own+"[allowlist]\nregexes = [\"1\"]", line, "")
	f("[extend]\npath = \""+write("base.toml", own)+"\"\n[[rules]]\nid = \"own\"\nsecretGroup = 1", line, "own: 12345678")
	f("[[rules]]\nid = \"all\"\nregex = \"[0-9]{8}\"", line, "all: 12345678")

	checkError := func(text, want string) {
		t.Helper()
		if _, err := ReadRules(write("rules.toml", text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngives %v; want %q", text, err, want)
		}
	}
	checkError("", "there are no rules")
	checkError("[[rules", "toml")
	checkError("[[rules]]\nid = \"a\"\nregex = \"(\"", "missing closing )")
	checkError("[[rules]]\nid = \"a\"\nregex = \"x\"\nsecretGroup = 2", "regex has 0 groups")
	checkError("[[rules]]\nregex = \"x\"", "id is empty")
	checkError(own+"[[allowlists]]\ntargetRules = [\"b\"]\nregexes = [\"1\"]", "not a rule")
	checkError(own+"[[rules.allowlists]]\n", "give it regexes or stopwords")
	checkError(own+"[[rules.allowlists]]\nregexes = [\"1\"]\nregexTarget = \"x\"", "unknown")
	checkError("[extend]\nuseDefault = true\npath = \"x\"", "use one of them")
	if _, err := ReadRules(filepath.Join(dir, "none")); err == nil {
		t.Error("a file that is missing is read")
	}
}

// Words are found wherever they are, in either case, also inside each other.
func TestWords(t *testing.T) {
	list := []string{"she", "He", "hers", "his", "s"}
	w := newWordMatcher(list, []int{0, 1, 2, 3, 70})
	f := func(text, want string) {
		t.Helper()
		bits := make([]uint64, 2)
		w.findMatches([]byte(text), bits)
		if got := fmt.Sprintf("%b %b", bits[0], bits[1]); got != want {
			t.Errorf("%s: %s; want %s", text, got, want)
		}
	}
	f("ushERs", "111 1000000")
	f("x", "0 0")
	f("hi he", "10 0")
	f("hhis", "1000 1000000")
}

// The automaton finds the words that a search for each of them finds.
func FuzzWords(f *testing.F) {
	f.Add("she he hers his", "ushers")
	f.Add("aa aab b ab", "aaab")
	f.Fuzz(func(t *testing.T, list, text string) {
		all := strings.Fields(strings.ToValidUTF8(list, ""))
		if len(all) > 64 || len(list) > 1000 {
			return
		}
		for _, c := range list + text {
			if c >= 128 {
				return
			}
		}
		ids := make([]int, len(all))
		want := uint64(0)
		for i, word := range all {
			ids[i] = i
			if strings.Contains(strings.ToLower(text), strings.ToLower(word)) {
				want |= 1 << i
			}
		}
		var got [1]uint64
		newWordMatcher(all, ids).findMatches([]byte(text), got[:])
		if got[0] != want {
			t.Errorf("%q in %q: %b; want %b", all, text, got[0], want)
		}
	})
}

// A line of 130 KB with keywords of many rules does not stall the pipeline: regular expressions,
// which take a microsecond per byte, scan only a small part of it.
func TestRegexpsSkipMostOfLongLines(t *testing.T) {
	s := loadDefaultRules(t)
	line := []byte(strings.Repeat(typicalLine+" they ask s.o. sk-1 sg.x okta token, jira linear: key=abc ", 500))
	found := make([]uint64, len(s.always))
	s.keywords.findMatches(line, found)
	rules, scanned := 0, 0
	for i, r := range s.rules {
		if found[i/64]&(1<<(i%64)) != 0 {
			rules++
			for _, span := range r.expr().scout.Spans(nil, line) {
				scanned += span.To - span.From
			}
		}
	}
	if rules < 8 || scanned > len(line)/10 {
		t.Errorf("%d rules scan %d of %d bytes", rules, scanned, len(line))
	}
}

const typicalLine = `{"ts":"2026-12-18T15:04:05.123Z","level":"info","msg":"request","access":"granted","path":"/api/v1/keys","user":"anna","duration":12.5,"status":200,"trace_id":"00000000000f2b51","host":"shop-7d9f"}`

func BenchmarkUsualLine(b *testing.B) {
	s := loadDefaultRules(b)
	b.SetBytes(int64(len(typicalLine)))
	for b.Loop() {
		if list, _ := s.Find(nil, []byte(typicalLine), neverExpired); len(list) > 0 {
			b.Fatal(list)
		}
	}
}

func BenchmarkLineWithoutKeywords(b *testing.B) {
	s := loadDefaultRules(b)
	line := []byte(`10.0.0.7 - - [18/Dec/2026:15:04:05 +0000] "GET /cart/12 HTTP/1.1" 200 512 "-" "Mozilla/5.0 (X11; Linux x86_64)" 0.012`)
	b.SetBytes(int64(len(line)))
	for b.Loop() {
		s.Find(nil, line, neverExpired)
	}
}

// BenchmarkLongLine is 130 KB in which most rules have a keyword.
func BenchmarkLongLine(b *testing.B) {
	s := loadDefaultRules(b)
	line := []byte(strings.Repeat(typicalLine+" they ask s.o. sk-1 sg.x okta token, jira linear: key=abc ", 500))
	b.SetBytes(int64(len(line)))
	for b.Loop() {
		s.Find(nil, line, neverExpired)
	}
}
