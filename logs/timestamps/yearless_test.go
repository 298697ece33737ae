package timestamps

import (
	"testing"
	"time"
)

func TestCompleteChoosesLatestPastYear(t *testing.T) {
	f := func(today, text, want string) {
		t.Helper()
		now, err := time.Parse(time.DateTime, today)
		if err != nil {
			t.Fatal(err)
		}
		date, err := time.Parse(time.Stamp, text)
		if err != nil {
			t.Fatal(err)
		}
		if got := CompleteYear(date, time.UTC, now).Format(time.DateTime); got != want {
			t.Errorf("%s on %s: got %s; want %s", text, today, got, want)
		}
	}
	f("2026-12-26 12:00:00", "Jun  9 12:00:00", "2026-06-09 12:00:00")
	f("2026-03-01 12:00:00", "Mar  3 12:00:00", "2025-03-03 12:00:00")
	f("2026-03-01 12:00:00", "Mar  2 02:00:00", "2026-03-02 02:00:00")
	f("2026-12-31 23:59:00", "Jan  1 00:01:00", "2027-01-01 00:01:00")
	f("2027-01-01 00:01:00", "Dec 31 23:59:00", "2026-12-31 23:59:00")
	f("2026-07-01 00:00:00", "Feb 29 10:00:00", "2024-02-29 10:00:00")
}
