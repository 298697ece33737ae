package queue

import "testing"

// A buffer is large enough for the requested size, and not much larger.
func TestBuffersFit(t *testing.T) {
	for n := 1; n < 16*bufferQuantum; n += 97 {
		got := roundUpCapacity(n)
		if got < n || got > max(2*n, minBufferBytes) {
			t.Fatalf("%d bytes get a buffer of %d", n, got)
		}
	}
}

// The buffers of a burst are reused while it lasts and freed afterwards.
func TestIdleBuffersAreFreed(t *testing.T) {
	l := &Log{}
	burst := func() {
		var list []*recordGroup
		for range 40 {
			list = append(list, l.fetchGroup(1000))
		}
		for _, g := range list {
			l.drop(g)
		}
	}
	f := func(want int) {
		t.Helper()
		if l.shed(); len(l.spare) != want {
			t.Errorf("%d buffers are kept; want %d", len(l.spare), want)
		}
	}
	burst()
	f(40)
	burst()
	f(40)
	f(idlePoolSize)
	f(idlePoolSize)
}
