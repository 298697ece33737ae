package templates

import "testing"

func TestDateHasTheZoneThatItNames(t *testing.T) {
	const layout = "2006-01-02 15:04 MST"
	if at, err := parseDate(layout, "2026-07-01 14:00 CEST"); err != nil || at.UTC().Hour() != 12 {
		t.Errorf("got %v, %v", at, err)
	}
	if at, err := parseDate(layout, "2026-07-01 14:00 XYZT"); err == nil {
		t.Errorf("an unknown zone yields %v", at)
	}
}
