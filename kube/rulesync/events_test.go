package rulesync

import (
	"log/slog"
	"testing"
)

func TestRecorderForgetsDeletedObjects(t *testing.T) {
	r := newEventRecorder(nil, slog.New(slog.DiscardHandler), "PrometheusRule")
	r.forbidden = true

	for _, name := range []string{"a", "b", "c"} {
		r.recordErrors(t.Context(), []Object{{Name: name, Err: "invalid"}})
	}
	if len(r.reported) != 1 {
		t.Errorf("it has %v", r.reported)
	}
}
