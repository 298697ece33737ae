package pipeline

import (
	"fmt"
	"testing"

	"github.com/divvy-collector/divvy/internal/telemetry/redact"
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
