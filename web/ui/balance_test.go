package ui

import (
	"slices"
	"testing"

	"github.com/divvy-collector/divvy/base/accounting"
)

func TestEndpointHashIsShownOnlyForASharedURL(t *testing.T) {
	f := func(names []string, want ...string) {
		t.Helper()
		var steps []accounting.Account
		for _, name := range names {
			steps = append(steps, accounting.Account{Step: name})
		}

		var got []string
		for _, a := range hideEndpointHashes(steps) {
			got = append(got, a.Step)
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f([]string{"lines to http://a (0a1b2c)", "lines to http://b (eu)"}, "lines to http://a", "lines to http://b (eu)")
	f([]string{"stage 1 (decade)"}, "stage 1 (decade)")

	shared := []string{"lines to http://a (0a1b2c)", "lines to http://a (3d4e5f)"}
	f(shared, shared...)
}
