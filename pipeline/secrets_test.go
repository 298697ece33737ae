package pipeline

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax"
	"github.com/grafana/alloy/syntax/vm"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/redact"
)

// A reload allocates about the same with and without a set of secrets.
func TestReloadDoesNotSearchUnchangedArgumentsForSecrets(t *testing.T) {
	const n = 100
	countAllocations := func(secrets *redact.Set) float64 {
		cfg, sources := newTestConfig(newRecorder(), nil), generatePairs(n)
		cfg.Secrets = secrets
		p := New(cfg)
		return testing.AllocsPerRun(1, func() { // the warm-up run is the first load
			if err := p.Load(sources); err != nil {
				t.Fatal(err)
			}
		})
	}
	if extra := countAllocations(redact.NewSet()) - countAllocations(nil); extra > 10*n {
		t.Errorf("the secrets cost %.0f allocations for %d unchanged components", extra, 2*n)
	}
}

// The set keeps only a few versions of a component's secrets, and rejected loads add to them.
func TestReloadRestoresSecretsAfterRejectedLoads(t *testing.T) {
	cfg := newTestConfig(newRecorder(), nil)
	cfg.Secrets = redact.NewSet()
	p := New(cfg)
	load := func(token, rest string) error {
		return p.Load(mainSource(fmt.Sprintf("test.source \"a\" {\n\ttoken = %q\n\tforward_to = []\n}\n%s", token, rest)))
	}
	if err := load("running-4711", ""); err != nil {
		t.Fatal(err)
	}
	for i := range 20 {
		if load(fmt.Sprint("rejected-", i), `test.sink "b" { refuse = true }`) == nil {
			t.Fatal("the load was accepted")
		}
	}
	if err := load("running-4711", ""); err != nil {
		t.Fatal(err)
	}
	if got := string(cfg.Secrets.Mask([]byte("running-4711"))); got != "(redacted)" {
		t.Errorf("the token is shown as %q", got)
	}
}

func TestNewExemptsTheNodeNameFromMasking(t *testing.T) {
	type arguments struct {
		Headers map[string]string `alloy:"headers,attr"`
	}
	cfg := Config{Secrets: redact.NewSet()}
	cfg.Env.Self = "node-1"
	New(cfg)
	cfg.Secrets.Add("a", arguments{map[string]string{"X-Node": "node-1", "X-Key": "key-7f3a"}})
	if got, want := string(cfg.Secrets.Mask([]byte("node-1 key-7f3a"))), "node-1 (redacted)"; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}

// showExpression returns the masked value of an expression, or its masked error. The expression may use
// SECRET, and DERIVED for a string that another component has computed from it.
func showExpression(secret, expr string) string {
	expr = strings.NewReplacer("SECRET", "test.secret.s.content", "DERIVED", "test.pass.p.value").Replace(expr)
	cfg := newTestConfig(newRecorder(), nil)
	cfg.Level = component.Experimental
	cfg.Secrets = redact.NewSet()

	p := New(cfg)
	err := p.Load(mainSource(fmt.Sprintf(`
		test.secret "s" { value = %q }
		test.pass "p" { value = string.format("%%s", test.secret.s.content) }
		declare "show" {
			argument "value" { }
		}
		show "x" { value = %s }`, secret, expr)))
	if err != nil {
		return "error: " + string(cfg.Secrets.Mask([]byte(err.Error())))
	}

	c, _ := p.Component("show.x")
	value := c.Arguments.(map[string]any)["value"]
	text, _ := syntax.MarshalValue(value)
	return strings.Join(strings.Fields(string(cfg.Secrets.Mask(text))), "")
}

func TestSecretLabelOfALiteralTargetIsMasked(t *testing.T) {
	got := showExpression("unused", `[{"__param_token" = "hush" + "-1", "__param_module" = "http_2xx"}, "hush-1"]`)
	if strings.Contains(got, "hush") || !strings.Contains(got, "http_2xx") {
		t.Errorf("the target is shown as %s", got)
	}
}

func TestNoFunctionRevealsASecret(t *testing.T) {
	tested := ""
	f := func(secret, expr, want string) {
		t.Helper()
		tested += " " + expr
		if got := showExpression(secret, expr); got != want {
			t.Errorf("%s is shown as %s; want %s", expr, got, want)
		}
	}

	const (
		secret = "Blue-Walrus/47110815"
		masked = `"(redacted)"`
	)
	for _, expr := range []string{
		`string.format("/%s/metrics", SECRET)`, `string.format("%x", SECRET)`, `format("%.9s", SECRET)`,
		`string.format("%X", [{a = [SECRET]}])`, `string.format("%x", test.secret.s)`,
		`string.format("%x", string.format("a%s", SECRET))`, `string.format("%x", "a" + DERIVED)`,
		`encoding.to_json({a = [{b = SECRET}]})`,
		`string.to_lower(DERIVED)`, `string.to_upper(DERIVED)`, `to_upper(DERIVED)`,
		`string.replace(DERIVED, "-", "")`, `string.join(string.split(DERIVED, "/"), "+")`,
		`string.trim(DERIVED, "B5")`, `string.trim_prefix(DERIVED, "B")`, `string.trim_suffix(DERIVED, "5")`,
		`string.trim_space(DERIVED)`, `file.path_join(DERIVED, "..")`,
		`encoding.to_base64(DERIVED)`, `encoding.to_URLbase64(DERIVED)`, `encoding.url_encode(DERIVED)`,
	} {
		f(secret, expr, masked)
	}

	f(secret, `string.join(string.split(DERIVED, ""), ".")`, masked)
	f("swordfish", `DERIVED`, masked)
	f(`{"a":["walrus-4711"]}`, `encoding.from_json(DERIVED).a[0]`, masked)
	f(`{"a":"walrus-4711"}`, `json_path(DERIVED, "$.a")[0]`, masked)
	f(`a: walrus-4711`, `encoding.from_yaml(DERIVED).a`, masked)
	f(`walrus%2D4711`, `encoding.url_decode(DERIVED)`, masked)
	f(`d2FscnVzLTQ3MTE=`, `string.trim_space(encoding.from_base64(DERIVED))`, masked)
	f(`d2FscnVzLTQ3MTE=`, `string.trim_space(encoding.from_URLbase64(DERIVED))`, masked)

	f(secret, `coalesce("", SECRET)`, `(secret)`)
	f(secret, `array.concat([], [SECRET])[0]`, `(secret)`)
	f(secret, `array.combine_maps([{k = 1}], [{k = 1, a = SECRET}], ["k"])[0].a`, `(secret)`)
	f(secret, `array.group_by([{k = "a", a = SECRET}], "k", true)[0].items[0].a`, `(secret)`)
	f(secret, `sys.env(DERIVED)`, `""`)
	f(secret, `convert.nonsensitive("walrus-4711")`, `"walrus-4711"`)
	f(secret, `string.to_upper("not secret")`, `"NOTSECRET"`)

	if got := showExpression("a: *walrus", `encoding.from_yaml(DERIVED)`); !strings.Contains(got, "reason is hidden") {
		t.Errorf("got %s; want an error without a part of the secret", got)
	}

	for _, namespace := range []string{"array", "convert", "encoding", "file", "string", "sys"} {
		functions, _ := vm.NewScope(nil).Lookup(namespace)
		for name := range functions.(map[string]any) {
			if !strings.Contains(tested, namespace+"."+name+"(") {
				t.Errorf("%s.%s has no case", namespace, name)
			}
		}
	}
}
