package timestamps

import (
	"testing"
	"time"
)

// now is the current time in the tests.
var now = time.Date(2026, 7, 1, 10, 0, 0, 0, time.UTC)

func TestFormats(t *testing.T) {
	at := now
	f := func(format, location, text, want string) {
		t.Helper()
		format0, err := NewFormat(format, location)
		if err != nil {
			t.Fatal(err)
		}
		got := "none"
		if ns, ok := format0.Parse([]byte(text), at); ok {
			got = time.Unix(0, ns).UTC().Format(time.RFC3339Nano)
		}
		if got != want {
			t.Errorf("%s %s: %q gives %s; want %s", format, location, text, got, want)
		}
	}
	f("RFC3339", "", "2026-07-01T12:00:00Z", "2026-07-01T12:00:00Z")
	f("RFC3339", "", "2026-07-01T12:00:00.123456789+02:00", "2026-07-01T10:00:00.123456789Z")
	f("RFC1123", "Europe/Berlin", "Wed, 01 Jul 2026 12:00:00 UTC", "2026-07-01T12:00:00Z")
	f("Unix", "", "1562708916.000000123", "2019-07-09T21:48:36.000000123Z")
	f("Unix", "", "1562708916", "2019-07-09T21:48:36Z")
	f("Unix", "", "-1.5", "1969-12-31T23:59:58.5Z")
	f("Unix", "", "1.x", "none")
	f("UnixMs", "", "1562708916414", "2019-07-09T21:48:36.414Z")
	f("UnixUs", "", "1562708916414123", "2019-07-09T21:48:36.414123Z")
	f("UnixNs", "", "1766070000123456789", "2025-12-18T15:00:00.123456789Z")
	f("UnixMs", "", "9223372036854775807", "none")
	f("2006-01-02 15:04", "", "2026-07-01 12:00", "2026-07-01T12:00:00Z")
	f("2006-01-02 15:04", "Europe/Berlin", "2026-07-01 12:00", "2026-07-01T10:00:00Z")
	f("2006-01-02 15:04", "Europe/Berlin", "2026-03-29 02:30", "2026-03-29T01:30:00Z")
	f("2006-01-02 15:04", "Europe/Berlin", "2026-10-25 02:30", "2026-10-25T01:30:00Z")
	f("2006-01-02 15:04 -0700", "Europe/Berlin", "2026-07-01 12:00 +0000", "2026-07-01T12:00:00Z")
	setLocalZone(t, "Europe/Berlin")
	f("2006-01-02 15:04 MST", "", "2026-07-01 12:00 CEST", "2026-07-01T10:00:00Z")
	f("RFC1123", "", "Wed, 01 Jul 2026 12:00:00 CEST", "2026-07-01T10:00:00Z")
	f("ANSIC", "", "Wed Jul  1 12:00:00 2026", "2026-07-01T12:00:00Z")
	f("ANSIC", "Europe/Berlin", "Wed Jul  1 12:00:00 2026", "2026-07-01T10:00:00Z")
	setLocalZone(t, "UTC")
	f("2006-01-02 15:04 MST", "", "2026-07-01 12:00 CEST", "2026-07-01T10:00:00Z")
	f("2006-01-02 15:04:05", "", "2026-07-01 12:00:05.123", "2026-07-01T12:00:05.123Z")
	f("2006-01-02 15:04:05", "", "2026-07-01 12:00:05,5", "2026-07-01T12:00:05.5Z")
	f("ISO8601", "", "2026-07-01T12:00:00Z", "none")
	f("2006-01-02", "", "9999-01-01", "none")
	f("Jan _2 15:04:05", "", "Jun 30 12:00:00", "2026-06-30T12:00:00Z")
	f("Jan _2 15:04:05", "", "Dec 13 10:00:00", "2025-12-13T10:00:00Z")
	f("Jan _2 15:04:05", "Asia/Tokyo", "Aug  1 09:00:00", "2025-08-01T00:00:00Z")
	f("15:04:05", "", "23:59:00", "2026-06-30T23:59:00Z")
	f("15:04:05", "Asia/Tokyo", "19:30:00", "2026-07-01T10:30:00Z")
	at = time.Date(2026, 1, 1, 0, 10, 0, 0, time.UTC)
	f("Jan _2 15:04:05", "", "Dec 31 23:59:00", "2025-12-31T23:59:00Z")
	at = time.Date(2025, 12, 31, 23, 59, 0, 0, time.UTC)
	f("Jan _2 15:04:05", "", "Jan  1 00:01:00", "2026-01-01T00:01:00Z")
	f("Jan _2 15:04:05", "UTC", "Jan  1 00:09:00", "2026-01-01T00:09:00Z")
	f("Jan _2 15:04:05", "UTC", "Jan  1 00:09:01", "2025-12-31T23:59:00Z")
	f("Jan _2 15:04:05", "", "Jan  1 20:00:00", "2025-12-31T23:59:00Z")
	f("Jan _2 15:04:05", "Asia/Tokyo", "Jan  1 10:00:00", "2025-12-31T23:59:00Z")
	f("Jan _2 15:04:05", "UTC", "Jan  2 06:00:00", "2025-01-02T06:00:00Z")
}

// setLocalZone replaces the host's time zone until the end of the test.
func setLocalZone(t *testing.T, name string) {
	t.Helper()
	zone, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}

	before := time.Local
	time.Local = zone
	t.Cleanup(func() { time.Local = before })
}

func TestInvalidFormatsAreRejected(t *testing.T) {
	if _, err := NewFormat("", ""); err == nil {
		t.Error("an empty format is accepted")
	}
	if _, err := NewFormat("RFC3339", "Mars/Base"); err == nil {
		t.Error("Mars is accepted")
	}
	coarse := func(format string, want bool) {
		t.Helper()
		if f, err := NewFormat(format, ""); err != nil || f.Coarse() != want {
			t.Errorf("%s: coarse %v, %v", format, !want, err)
		}
	}
	coarse("ISO8601", true)
	coarse("RFC3339", false)
	coarse("UnixMs", false)
	coarse("15:04", false)
}

// The fast path agrees with package time.
func FuzzRFC3339MatchesPackageTime(f *testing.F) {
	for _, text := range []string{
		"2026-07-01T12:00:00Z", "2024-02-29T23:59:59.999999999+14:00", "2023-02-29T00:00:00Z", "2026-12-31T00:00:00.1-00:30", "2026-00-01T00:00:00Z",
		"2026-04-31T00:00:00Z", "2026-01-01T24:00:00Z", "2026-01-01T00:00:00.Z", "2026-01-01T00:00:00.1234567891234Z", "1969-12-31T23:59:59.5Z", "2026-01-01T00:00:60Z",
		"2026-08-31T00:00:00Z", "2026-09-31T00:00:00Z", "1970-01-01T00:00:00Z", "2000-03-01T00:00:00Z", "9999-01-01T00:00:00Z", "2026-01-01T00:00:00+24:00",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		want, err := time.Parse(time.RFC3339Nano, text)
		ns, ok := RFC3339([]byte(text))
		if ok != (err == nil && want.Year() > 1677 && want.Year() < 2262) {
			t.Fatalf("%q: read %v; want %v, %v", text, ok, want, err)
		}
		if ok && ns != want.UnixNano() {
			t.Errorf("%q: %d; want %d", text, ns, want.UnixNano())
		}
	})
}

func BenchmarkRFC3339(b *testing.B) {
	text := []byte("2026-07-01T12:00:00.123456789Z")
	for b.Loop() {
		RFC3339(text)
	}
}
