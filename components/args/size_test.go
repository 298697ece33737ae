package args

import "testing"

// Units are case-insensitive powers of 1024.
func TestSizes(t *testing.T) {
	f := func(text string, want int64) {
		t.Helper()
		var s Size
		if err := s.UnmarshalText([]byte(text)); (err != nil) != (want < 0) || (want >= 0 && int64(s) != want) {
			t.Errorf("%s is %d, %v; want %d", text, s, err, want)
		}
	}
	f("0", 0)
	f("8192", 8192)
	f("8KB", 8192)
	f("8kb", 8192)
	f("10MiB", 10<<20)
	f("1gib", 1<<30)
	f("1.5MB", 3<<19)
	f("9KiB784B", 10_000)
	f("", -1)
	f("KB", -1)
	f("-1", -1)
	f("8 KB", -1)
	f("9999999TB", -1)
}
