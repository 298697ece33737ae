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
	var p groupPool
	burst := func() {
		var list []*recordGroup
		for range 40 {
			list = append(list, p.acquire(1000))
		}
		for _, g := range list {
			p.release(g)
		}
	}
	f := func(want int) {
		t.Helper()
		p.freeIdle()
		if len(p.spare) != want {
			t.Errorf("%d buffers are kept; want %d", len(p.spare), want)
		}
	}
	burst()
	f(40)
	burst()
	f(40)
	f(idlePoolSize)
	f(idlePoolSize)
}

// The buffers of a backlog have many sizes, so few of them would be reused.
func TestSpareBuffersAreBoundedInBytes(t *testing.T) {
	var p groupPool
	for i := range maxPoolSize {
		p.release(p.acquire((i + 1) * bufferQuantum))
	}

	if bytes := p.sumSpareBytes(); bytes == 0 || bytes > maxSpareBytes {
		t.Errorf("the pool keeps %d bytes", bytes)
	}
}
