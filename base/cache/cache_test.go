package cache

import (
	"fmt"
	"testing"
)

func TestCacheIsBoundedAndKeepsUsedEntries(t *testing.T) {
	f := func(bytes, wantMax int) {
		t.Helper()
		c := New[string, int](100, 10_000)
		evicted := 0
		c.OnEvict = func(string) { evicted++ }
		c.Put("used", 7, 1)
		for i := range 1000 {
			c.Put(fmt.Sprint(i), i, bytes)
			if v, ok := GetBytes(c, []byte("used")); !ok || v != 7 {
				t.Fatalf("entries of %d bytes: the used one is gone after %d others", bytes, i)
			}
			if c.Len() > wantMax {
				t.Fatalf("%d entries of %d bytes; want at most %d", c.Len(), bytes, wantMax)
			}
		}
		if evicted+c.Len() != 1001 {
			t.Errorf("entries of %d bytes: %d are evicted and %d kept, of 1001", bytes, evicted, c.Len())
		}
		if _, ok := c.Get("0"); ok {
			t.Errorf("entries of %d bytes: the first one is still there", bytes)
		}
	}
	f(1, 100)
	f(1000, 12)
}
