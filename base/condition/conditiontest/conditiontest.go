// Package conditiontest checks the conditions that a component reports.
package conditiontest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/base/condition"
)

// Check fails the test unless set has one condition for each element of want. An element is the
// start of "CODE ENDPOINT: DETAIL".
func Check(t testing.TB, set *condition.Set, want ...string) {
	t.Helper()

	var got []string
	for _, c := range set.List() {
		got = append(got, fmt.Sprintf("%s %s: %s", c.Code, c.Endpoint, c.Detail))
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("got conditions %q, want %q", got, want)
	}
}
