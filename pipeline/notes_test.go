package pipeline

import (
	"maps"
	"testing"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A correspondent tells the node that it is configured to, and notes what it is
// told.
type correspondent struct{ fake[text] }

func (c *correspondent) ReceiveMessage(from string, note []byte) {
	c.rec.note("%s was told by %s: %s", c.env.ID, from, note)
	c.env.SendMessage(c.args.Value, []byte("thanks"))
}

func TestNotesReachTheComponentOfTheSameID(t *testing.T) {
	rec := newRecorder()
	cfg := storyConfig(rec, nil)
	cfg.Kinds = append(cfg.Kinds, component.Of[text, component.None]("test.correspondent",
		func(env component.Env, args text) (component.Instance[text], error) {
			return &correspondent{fake[text]{rec: rec, env: env, args: args, check: accept[text]}}, nil
		}))
	f := func(config, id, want string) {
		t.Helper()
		p := New(cfg)
		p.ReceiveMessage(id, "early", nil)
		if err := p.Load(main(config)); err != nil {
			t.Fatal(err)
		}
		rec.take()
		p.ReceiveMessage(id, "peer", []byte("hello"))
		if got := rec.take(); got != want {
			t.Errorf("%q at %s gives\n%swant\n%s", config, id, got, want)
		}
	}
	const config = `declare "m" {
		test.correspondent "in" { value = "node" }
	}
	m "a" { }
	test.source "s" { forward_to = [] }`
	const told = "m.a/test.correspondent.in was told by peer: hello\n"
	f(config, "m.a/test.correspondent.in", told) // and its thanks go nowhere
	cfg.SendMessage = func(node, component string, note []byte) { rec.note("%s tells %s: %s", component, node, note) }
	f(config, "m.a/test.correspondent.in", told+"m.a/test.correspondent.in tells node: thanks\n")
	f(config, "test.source.s", "")
	f(config, "test.correspondent.in", "")
}

// stamped are arguments that add a label.
type stamped struct {
	Label string `alloy:"label,attr"`
}

func (s stamped) Stamps() map[string]string { return map[string]string{s.Label: "x"} }

// A component learns which labels others add to the data that it is about, in any module,
// and with their newest arguments.
func TestLabelsThatComponentsAddAreKnown(t *testing.T) {
	cfg := storyConfig(newRecorder(), nil)
	kind := component.Of[stamped, component.None]("test.stamp", func(env component.Env, args stamped) (component.Instance[stamped], error) {
		return &fake[stamped]{rec: newRecorder(), env: env, args: args, check: accept[stamped]}, nil
	})
	cfg.Kinds = append(cfg.Kinds, kind.Shows(live.Metrics))
	p := New(cfg)
	f := func(config, data string, want map[string]string) {
		t.Helper()
		if err := p.Load(main(config)); err != nil {
			t.Fatal(err)
		}
		if got := p.stamps(data); !maps.Equal(got, want) {
			t.Errorf("%s: %v", config, got)
		}
	}
	const config = `declare "m" {
		test.stamp "in" { label = "cluster" }
	}
	m "a" { }
	test.stamp "b" { label = "region" }`
	f(config, live.Metrics, map[string]string{"cluster": "m.a/test.stamp.in", "region": "test.stamp.b"})
	f(config, live.Logs, nil)
	f(`test.stamp "b" { label = "zone" }`, live.Metrics, map[string]string{"zone": "test.stamp.b"})
}
