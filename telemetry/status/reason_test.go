package status

import "testing"

func TestDropReasonDescriptions(t *testing.T) {
	f := func(unit, reason, want string) {
		t.Helper()
		if got := (Endpoint{Unit: unit}).DropReason(reason); got != want {
			t.Errorf("%s is %q; want %q", reason, got, want)
		}
	}
	f("", "http_400", "the receiver answered HTTP 400")
	f("", "too_old", "older than sample_age_limit, or than the receiver accepts")
	f("", "log_full", "the queue on disk was full")
	f("", "unreadable", "damaged on disk")
	f("", "of_next_year", "of next year")
	f(Lines, "http_400", "the receiver answered HTTP 400")
	f(Lines, "too_old", "older than the receiver accepts")
	f(Lines, "line_too_long", "longer than the receiver accepts")
}
