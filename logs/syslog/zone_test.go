package syslog

import (
	"testing"
	"time"
)

func TestCiscoFirewallsBeginWithTheMessageID(t *testing.T) {
	f := func(head, want string) {
		t.Helper()
		var m Message
		ok := Format{Kind: RFC3164}.Parse([]byte("<13>"+head+"%ASA-6-302013: built"), time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC), &m)
		if got := formatMessage(&m); !ok || got != "user.notice 2026-07-01T12:00:00Z "+want+"| %ASA-6-302013: built" {
			t.Errorf("%s: got %s, %v", head, got, ok)
		}
	}
	f("Jul 01 2026 12:00:00: ", "")
	f("Jul 01 2026 12:00:00 wall : ", "host=wall ")
	f("2026-07-01T12:00:00Z wall : ", "host=wall ")
	f("2026-07-01T12:00:00Z: ", "")
	f("2026-07-01T12:00:00Z wall ", "host=wall ")
	f(":Jul 01 12:00:00 UTC: ", "")
	f("wall :Jul 01 08:00:00 EDT: ", "host=wall ")
	f("2026-07-01T12:00:00Z   ", "")
}

func TestCiscoFirewallsMayOmitTheTime(t *testing.T) {
	const text = "%FTD-6-430002: built"
	for head, host := range map[string]string{"": "", ":": "", "wall ": "wall", "wall: ": "wall", "wall : ": "wall"} {
		var m Message
		ok := Format{Kind: RFC3164}.Parse([]byte("<13>"+head+text), time.Time{}, &m)

		if !ok || string(m.Text) != text || string(m.Host) != host || m.Time != noTime {
			t.Errorf("%q: got %s, %v", head, formatMessage(&m), ok)
		}
	}
}

func TestRFC3164TimeZones(t *testing.T) {
	tokyo, newYork := time.FixedZone("JST", 9*3600), time.FixedZone("EDT", -4*3600)
	format := Format{Kind: RFC3164}
	f := func(local *time.Location, message, want string) {
		t.Helper()
		var m Message
		ok := format.Parse([]byte("<13>"+message), time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC).In(local), &m)
		if got := formatMessage(&m); !ok || got != "user.notice "+want {
			t.Errorf("%s in %s: got %s, %v; want %s", message, local, got, ok, want)
		}
	}
	const noon = "2026-07-01T12:00:00Z host=h app=a | x"
	f(tokyo, "Jul  1 21:00:00 h a: x", noon)
	f(tokyo, "Jul  1 2026 21:00:00 h a: x", noon)
	f(newYork, "Jul  1 08:00:00 h a: x", noon)
	f(tokyo, "Jul  1 18:00:00 h a: x", "2026-07-01T09:00:00Z host=h app=a | x")
	f(time.UTC, "Dec 13 12:00:00 h a: x", "2025-12-13T12:00:00Z host=h app=a | x")

	// Devices that run on UTC keep their times.
	f(tokyo, "Jul  1 12:00:00 h a: x", noon)
	f(newYork, "Jul  1 12:00:00 h a: x", noon)

	// A time in the future is discarded, so the line gets the time of its arrival.
	f(time.UTC, "Jul  1 21:00:00 h a: x", "host=h app=a | x")

	f(tokyo, "Jul  1 14:00:00 CEST h a: x", noon)
	f(tokyo, "Jul  1 17:30:00 IST h a: x", noon)
	f(time.UTC, "Jul  1 20:00:00 CST h a: x", noon)
	f(time.UTC, "Jul  1 06:00:00 CST h a: x", noon)
	f(time.UTC, "Jul  1 05:00:00 PDT: x", "2026-07-01T12:00:00Z | x")
	f(time.UTC, "Jul  1 12:00:00 PDT a: x", "2026-07-01T12:00:00Z host=PDT app=a | x")
	f(time.UTC, "Jul  1 12:00:00 CRON: x", "2026-07-01T12:00:00Z app=CRON | x")

	// Many zones have only a numeric name.
	f(tokyo, "Jul  1 16:00:00 +04 h a: x", noon)
	f(tokyo, "Jul  1 09:00:00 -03 h a: x", noon)
	f(tokyo, "Jul  1 17:45:00 +0545 h a: x", noon)
	f(tokyo, "Jul  1 08:30:00 -03:30 h a: x", noon)
	f(tokyo, "Jul  1 16:00:00 +04 a: x", "2026-07-01T12:00:00Z app=a | x")
	f(tokyo, "Jul  1 16:00:00 +04: x", "2026-07-01T12:00:00Z | x")
	for _, host := range []string{"-", "+4", "+15", "+040", "+0460", "+04000", "-04a"} {
		f(time.UTC, "Jul  1 12:00:00 "+host+" a: x", "2026-07-01T12:00:00Z host="+host+" app=a | x")
	}

	format.Cisco.Counter = true
	f(time.UTC, "7: Jul  1 14:00:00.000 CEST: x", "2026-07-01T12:00:00Z counter=7 | x")
	f(tokyo, "7: Jul  1 21:00:00.000 HOME: x", "2026-07-01T12:00:00Z counter=7 | x")
}
