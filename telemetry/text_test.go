package telemetry_test

import (
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestTextIsTruncatedAtRuneBoundary(t *testing.T) {
	long := strings.Repeat("€", telemetry.MaxLabelBytes)
	if got, want := telemetry.Text(long), long[:telemetry.MaxLabelBytes/3*3]; got != want {
		t.Errorf("got %d bytes; want %d", len(got), len(want))
	}
}
