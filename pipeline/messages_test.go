package pipeline

import (
	"maps"
	"testing"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A replyingInstance records each message and sends a reply to the configured node.
type replyingInstance struct{ fakeInstance[textValue] }

func (i *replyingInstance) ReceiveMessage(from string, message []byte) {
	i.rec.record("%s received from %s: %s", i.env.ID, from, message)
	i.env.SendMessage(i.args.Value, []byte("thanks"))
}

func TestMessagesReachComponentWithSameID(t *testing.T) {
	rec := newRecorder()
	cfg := newTestConfig(rec, nil)
	cfg.Kinds = append(cfg.Kinds, component.Of[textValue, component.None]("test.correspondent",
		func(env component.Env, args textValue) (component.Instance[textValue], error) {
			return &replyingInstance{fakeInstance[textValue]{rec: rec, env: env, args: args, check: acceptAll[textValue]}}, nil
		}))
	f := func(config, id, want string) {
		t.Helper()
		p := New(cfg)
		p.ReceiveMessage(id, "early", nil)
		if err := p.Load(mainSource(config)); err != nil {
			t.Fatal(err)
		}
		rec.drainEvents()
		p.ReceiveMessage(id, "peer", []byte("hello"))
		if got := rec.drainEvents(); got != want {
			t.Errorf("%q at %s gives\n%swant\n%s", config, id, got, want)
		}
	}
	const config = `declare "m" {
		test.correspondent "in" { value = "node" }
	}
	m "a" { }
	test.source "s" { forward_to = [] }`
	const received = "m.a/test.correspondent.in received from peer: hello\n"
	f(config, "m.a/test.correspondent.in", received) // the reply is dropped
	cfg.SendMessage = func(node, component string, message []byte) {
		rec.record("%s sends to %s: %s", component, node, message)
	}
	f(config, "m.a/test.correspondent.in", received+"m.a/test.correspondent.in sends to node: thanks\n")
	f(config, "test.source.s", "")
	f(config, "test.correspondent.in", "")
}

// labelArguments are arguments that add a label.
type labelArguments struct {
	Label string `alloy:"label,attr"`
}

func (a labelArguments) Stamps() map[string]string { return map[string]string{a.Label: "x"} }

// The result covers all modules, is filtered by data type, and reflects the latest arguments.
func TestAddedLabelsAreListed(t *testing.T) {
	cfg := newTestConfig(newRecorder(), nil)
	kind := component.Of[labelArguments, component.None]("test.stamp", func(env component.Env, args labelArguments) (component.Instance[labelArguments], error) {
		return &fakeInstance[labelArguments]{rec: newRecorder(), env: env, args: args, check: acceptAll[labelArguments]}, nil
	})
	cfg.Kinds = append(cfg.Kinds, kind.Shows(live.Metrics))
	p := New(cfg)
	f := func(config, data string, want map[string]string) {
		t.Helper()
		if err := p.Load(mainSource(config)); err != nil {
			t.Fatal(err)
		}
		if got := p.store.listAddedLabels(data); !maps.Equal(got, want) {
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
