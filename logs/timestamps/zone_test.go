package timestamps

import (
	"testing"
	"time"
)

func TestZoneNameIsResolvedOrRejected(t *testing.T) {
	now := time.Date(2026, 7, 1, 12, 0, 30, 0, time.UTC)
	f := func(layout, location, text, want string) {
		t.Helper()
		format, err := NewFormat(layout, location)
		if err != nil {
			t.Fatal(err)
		}

		got := "rejected"
		if ns, ok := format.Parse([]byte(text), now); ok {
			got = time.Unix(0, ns).UTC().Format("2006-01-02 15:04")
		}
		if got != want {
			t.Errorf("%q is %s, want %s", text, got, want)
		}
	}

	const layout = "2006-01-02 15:04 MST"
	f(layout, "UTC", "2026-06-01 14:00 CEST", "2026-06-01 12:00")
	f(layout, "Asia/Tokyo", "2026-06-01 14:00 CEST", "2026-06-01 12:00")
	f(layout, "", "2026-06-01 21:00 JST", "2026-06-01 12:00")
	f(layout, "UTC", "2026-06-01 15:00 +03", "2026-06-01 12:00")
	f(layout, "UTC", "2026-06-01 07:00 GMT-5", "2026-06-01 12:00")
	f(layout, "Asia/Tokyo", "2026-06-01 12:00 GMT", "2026-06-01 12:00")
	f(layout, "Asia/Tokyo", "2026-06-01 12:00 UTC", "2026-06-01 12:00")
	f(layout, "UTC", "2026-07-01 20:00 CST", "2026-07-01 12:00")
	f(layout, "UTC", "2026-07-01 06:00 CST", "2026-07-01 12:00")
	f(layout, "UTC", "2026-06-01 20:00 CST", "rejected")
	f(layout, "Asia/Shanghai", "2026-06-01 20:00 CST", "2026-06-01 12:00")
	f(layout, "UTC", "2026-07-01 12:00 XYZT", "rejected")
	f("2006-01-02 15:04 -0700 MST", "UTC", "2026-06-01 13:00 +0100 XYZT", "2026-06-01 12:00")
	f("UnixDate", "Asia/Shanghai", "Mon Jun  1 20:00:00 CST 2026", "2026-06-01 12:00")
	f("RFC1123", "", "Mon, 01 Jun 2026 14:00:00 CEST", "2026-06-01 12:00")
	f("Jan 2 15:04 MST", "UTC", "Jul 1 20:00 CST", "2026-07-01 12:00")
	f("Jan 2 15:04 MST", "UTC", "Jan 1 00:30 CET", "2025-12-31 23:30")
	f("15:04 MST", "UTC", "21:00 JST", "2026-07-01 12:00")
}
