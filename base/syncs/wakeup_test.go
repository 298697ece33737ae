package syncs

import "testing"

func TestNotifyMergesPendingSignals(t *testing.T) {
	c := make(chan struct{}, 1)
	Notify(c)
	Notify(c)

	if len(c) != 1 {
		t.Errorf("%d signals are pending, want 1", len(c))
	}
}

func TestIsClosed(t *testing.T) {
	c := make(chan struct{})
	if IsClosed(c) || IsClosed(nil) {
		t.Error("an open or a nil channel counts as closed")
	}

	close(c)
	if !IsClosed(c) {
		t.Error("a closed channel counts as open")
	}
}
