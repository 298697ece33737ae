package redact

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html/template"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax/alloytypes"
)

type arguments struct {
	URL      string                               `alloy:"url,attr"`
	Password *alloytypes.Secret                   `alloy:"password,attr"`
	Config   alloytypes.OptionalSecret            `alloy:"config,attr"`
	Headers  map[string]string                    `alloy:"headers,attr"`
	Others   map[string]alloytypes.OptionalSecret `alloy:"more_headers,attr"`
	Params   map[string][]string                  `alloy:"params,attr"`
	Blocks   []arguments                          `alloy:"block,block"`
	File     string                               `alloy:"bearer_token_file,attr"`
	untagged alloytypes.Secret
}

type rule struct {
	TargetLabel string `alloy:"target_label,attr"`
	Replacement string `alloy:"replacement,attr"`
}

func TestReplacementForASecretLabelIsMasked(t *testing.T) {
	f := func(r rule, text, want string) {
		t.Helper()
		s := NewSet()
		s.Add("discovery.relabel.a", []*rule{&r})
		if got := string(s.Mask([]byte(text))); got != strings.ReplaceAll(want, "*", mask) {
			t.Errorf("got %q; want %q", got, want)
		}
	}
	f(rule{"__param_token", "hushone"}, "hushone", "*")
	f(rule{"__param_accessToken", "Bearer hush-1"}, "hush-1", "*")
	f(rule{"__tmp_password", "${1}hush-1"}, "${1}hush-1 ahush-1", "* a*")
	f(rule{"__param_sig", "a$$hush-1"}, "a$$hush-1 a$hush-1", "* *")
	f(rule{"__param_token", "${1}:${2}"}, "${1}:${2}", "${1}:${2}")
	f(rule{"__param_module", "http_2xx"}, "http_2xx", "http_2xx")
	f(rule{"token_type", "refresh-1"}, "refresh-1", "refresh-1")
}

func withPassword(text string) arguments { return arguments{Password: new(alloytypes.Secret(text))} }

func TestCredentialsAreFoundInsideValues(t *testing.T) {
	f := func(a arguments, text, want string) {
		t.Helper()
		s := NewSet()
		s.Add("prometheus.exporter.postgres.shop", arguments{Blocks: []arguments{a}})
		if got := string(s.Mask([]byte(text))); got != strings.ReplaceAll(want, "*", mask) {
			t.Errorf("got %q; want %q", got, want)
		}
	}
	f(withPassword("postgresql://monitor:hush%21one@db/x?sslpassword=hushtwo"), "monitor hush!one hushtwo", "monitor * *")
	f(withPassword("host=db password='hush one' sslpassword=hushtwo"), "db hush one hushtwo", "db * *")
	f(withPassword("host=db password=hush&one;two user=monitor"), "hush&one;two monitor", "* monitor")
	f(arguments{URL: "http://host/?token=hush%2Bone"}, "hush+one target=%3Ftoken%3Dhush%252Bone", "* target=%3Ftoken%3D*")
	f(withPassword("server=db;PWD=hushone;x=y"), "hushone", "*")
	f(withPassword("root:hush@one@tcp(db:3306)/"), "root hush@one", "root *")
	f(withPassword("Bearer hushone\n"), "hushone", "*")
	f(arguments{Config: alloytypes.OptionalSecret{Value: "a: {password: hushone}\nb:\n  community: \"hush two\"\n"}}, "hushone, hush two", "*, *")
	f(arguments{URL: "https://hushone@git/x.git?token=hushtwo&branch=master"}, "hushone hushtwo master", "* * master")
	f(arguments{URL: "ssh://gituser@host/x"}, "gituser", "gituser")
	f(arguments{URL: "http://host:8080/a@example"}, "8080/a", "8080/a")
	f(arguments{Headers: map[string]string{"X-Auth": "hushone", "X-Scope-OrgID": "team-a"}}, "hushone team-a", "* team-a")
	f(arguments{Others: map[string]alloytypes.OptionalSecret{"X-Team": {Value: "hushone"}, "Accept": {Value: "text/plain"}}}, "hushone text/plain", "* text/plain")
	f(arguments{Params: map[string][]string{"api_key": {"hushone"}, "module": {"http_2xx"}}}, "hushone http_2xx", "* http_2xx")
	f(arguments{Headers: map[string]string{"Referer": "http://monitor:hushone@host/"}}, "monitor hushone", "monitor *")
	f(arguments{untagged: "hushone"}, "hushone", "hushone")

	// The mask would reveal these, and spoil the text around them.
	f(withPassword("postgres"), "prometheus.exporter.postgres.shop", "prometheus.exporter.postgres.shop")
	f(withPassword("secret"), "(secret)", "(secret)")
	f(withPassword("abc"), "abc", "abc")
	f(withPassword("admin"), "administrator admin", "administrator *")
}

func TestSecretIsMaskedInEveryEscape(t *testing.T) {
	const secret = "hush \"a\\b\"+<c>&'d'/é\nhush"
	s := NewSet()
	s.Add("a", withPassword(secret))
	asJSON, _ := json.Marshal(secret)
	for _, text := range []string{secret, fmt.Sprintf("%q", secret), url.QueryEscape(secret), url.UserPassword("u", secret).String(), string(asJSON), fmt.Sprintf("%q", asJSON)} {
		var out bytes.Buffer
		slog.New(slog.NewTextHandler(&out, nil)).Info(text)
		slog.New(slog.NewJSONHandler(&out, nil)).Info(text)
		json.NewEncoder(&out).Encode(text)
		template.Must(template.New("").Parse(`<p title="{{.}}">{{.}}`)).Execute(&out, text)
		if got := string(s.Mask(out.Bytes())); strings.Contains(got, "hush") || strings.Count(got, mask) != 5 {
			t.Errorf("%q gives\n%s", text, got)
		}
	}
}

func TestSecretIsMaskedInBase64(t *testing.T) {
	for _, secret := range []string{"hush>>>???", "hush>>>???1", "hush>>>???12"} {
		s := NewSet()
		s.Add("a", withPassword(secret))
		for _, user := range []string{"", "a:", "ab:", "abc:"} {
			for _, encoding := range []*base64.Encoding{base64.StdEncoding, base64.RawURLEncoding} {
				text := encoding.EncodeToString([]byte(user + secret + "tail"))
				before, after, found := strings.Cut(string(s.Mask([]byte(text))), mask)
				if masked := len(text) - len(before) - len(after); !found || masked < len(secret)*8/6-1 {
					t.Errorf("%q gives %q and %q", text, before, after)
				}
			}
		}
	}
}

// The matcher masks exactly the bytes that are part of any occurrence of a secret.
func TestMaskCoversOverlappingSecrets(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	digits := func(n int) (text string) {
		for range n {
			text += fmt.Sprint(r.IntN(2))
		}
		return text
	}
	for range 500 {
		s, text := NewSet(), digits(60)
		want := []byte(text)
		for i := range 1 + r.IntN(8) {
			secret := digits(minLength + r.IntN(5))
			s.Add(fmt.Sprint(i), withPassword(secret))
			for at := range text {
				if strings.HasPrefix(text[at:], secret) {
					copy(want[at:], strings.Repeat("*", len(secret)))
				}
			}
		}
		got, runs := strings.ReplaceAll(string(s.Mask([]byte(text))), mask, "*"), regexp.MustCompile(`\*+`)
		if runs.ReplaceAllString(got, "*") != runs.ReplaceAllString(string(want), "*") {
			t.Fatalf("%s gives %s; want %s", text, got, want)
		}
	}
}

func TestOldSecretsStayForAWhile(t *testing.T) {
	s := NewSet()
	for i := range maxVersions + 1 {
		s.Add("a", withPassword(fmt.Sprint("hush", i)))
		s.Add("a", withPassword(fmt.Sprint("hush", i)))
	}
	if got := string(s.Mask([]byte("hush0 hush1 hush8"))); got != "hush0 "+mask+" "+mask {
		t.Errorf("got %q", got)
	}
	s.Retain(func(string) bool { return false })
	if string(s.Mask([]byte("hush8"))) != "hush8" {
		t.Error("the secret of a removed component is still known")
	}
}

func TestCredentialFilesAreMaskedAfterRotation(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	write := func(content string) {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s := NewSet()
	f := func(want string) {
		t.Helper()
		if got := string(s.Mask([]byte("hushone hushthree " + path))); got != want+" "+path {
			t.Errorf("got %q; want %q", got, want)
		}
	}
	s.Add("a", arguments{File: path})
	f("hushone hushthree")
	write("hushone\n")
	f(mask + " hushthree")
	write("hushthree")
	f(mask + " " + mask)
	s.Retain(func(string) bool { return false })
	f("hushone hushthree")
}

func TestShortenedTokenIsMasked(t *testing.T) {
	r, random := rand.NewChaCha8([32]byte{}), make([]byte, 1200)
	r.Read(random)
	token := "eyJ" + base64.RawStdEncoding.EncodeToString(random)
	s := NewSet()
	s.Add("a", withPassword(token))
	text := "rejected " + token[:403] + " … " + token[1000:]
	for _, text := range []string{text, strings.ReplaceAll(text, "+", "&#43;")} {
		if got, want := string(s.Mask([]byte(text))), "rejected "+mask+token[400:403]+" … "+mask; got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
}
