package ui

import (
	"slices"
	"testing"

	"github.com/divvy-collector/divvy/pipeline"
)

// A receiver is a capsule like the ones that components export.
type receiver struct{ sink *int }

func (receiver) AlloyCapsule() {}

// An address is a capsule that the encoder prints.
type address struct{ host string }

func (address) AlloyCapsule()         {}
func (address) ConvertInto(any) error { return nil }

// Receivers in arguments are named as in the configuration, and link to the exporting component.
func TestReceiversHaveNames(t *testing.T) {
	type exports struct {
		Receiver receiver `alloy:"receiver,attr"`
	}
	type arguments struct {
		ForwardTo []receiver `alloy:"forward_to,attr"`
		Text      string     `alloy:"text,attr"`
		Targets   []address  `alloy:"targets,attr"`
	}
	store, other := receiver{new(int)}, receiver{new(int)}
	all := []pipeline.ComponentState{
		{ID: "box/relabel.in", LocalID: "relabel.in", ModuleID: "box", Exports: exports{other}, Arguments: map[string]any{"to": []any{store}}},
		{ID: "box", LocalID: "box", Exports: map[string]any{"receiver": other}, Arguments: map[string]any{"to": []receiver{store}}},
		{ID: "write.store", LocalID: "write.store", Exports: &exports{store}},
		{ID: "discovery.a", LocalID: "discovery.a", Exports: map[string]any{"targets": []address{{"a"}}}},
		{ID: "scrape.a", LocalID: "scrape.a", ReferencesTo: []string{"box"}, Arguments: arguments{ForwardTo: []receiver{other, store, {}, {new(int)}}, Targets: []address{{"a"}}}},
	}
	by := indexExports(all)
	f := func(c pipeline.ComponentState, name string, want ...capsuleRef) {
		t.Helper()
		if got := argumentCapsules(c, by)[name]; !slices.Equal(got, want) {
			t.Errorf("%s of %s: %v; want %v", name, c.ID, got, want)
		}
	}
	f(all[4], "forward_to", capsuleRef{"box", "box.receiver"}, capsuleRef{"write.store", "write.store.receiver"})
	f(all[4], "text")
	f(all[4], "targets")
	f(all[0], "to", capsuleRef{"write.store", "write.store.receiver"})
	f(all[1], "to", capsuleRef{"write.store", "write.store.receiver"})
	if got := exportedCapsules(all[2])["receiver"]; !slices.Equal(got, []capsuleRef{{"", "write.store.receiver"}}) {
		t.Errorf("the store exports %v", got)
	}
}

func TestComponentTypesLinkToManual(t *testing.T) {
	f := func(kind, want string) {
		t.Helper()
		if got := manualPath(kind); got != want {
			t.Errorf("%s: %q; want %q", kind, got, want)
		}
	}
	f("prometheus.remote_write", "/docs/reference/prometheus.remote_write")
	f("remote.kubernetes.secret", "/docs/reference/remote.kubernetes.secret")
	f("till", "")
	f("mine.till", "")
}
