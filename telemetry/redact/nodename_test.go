package redact

import "testing"

func TestNodeNameInAHeaderIsNotMasked(t *testing.T) {
	type arguments struct {
		Headers map[string]string `alloy:"headers,attr"`
	}
	s := NewSet()
	s.SetNodeName("eu-west-node1")
	s.Add("a", arguments{map[string]string{"X-Node": "eu-west-node1", "X-Zone": "eu-west", "X-Key": "eu-west-node1-7f3a"}})
	if got, want := string(s.Mask([]byte("eu-west-node1 sent eu-west-node1-7f3a"))), "eu-west-node1 sent (redacted)"; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}
