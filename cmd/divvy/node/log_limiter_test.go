package node

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestRepeatedWarningsAreLimitedAndCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var text strings.Builder
		out := newLogOutput(&text)
		out.stopBuffering()
		log := out.Logger()

		for item := range 1000 {
			log.With("item", item).Warn("bad item")
			log.Info("echo")
		}
		log.Warn("other")
		time.Sleep(time.Second)
		log.Warn("bad item")

		for part, want := range map[string]int{"bad item": logBurst + 1, "echo": 1000, "other": 1, "omitted_lines=900": 1} {
			if got := strings.Count(text.String(), part); got != want {
				t.Errorf("%q is logged %d times, want %d", part, got, want)
			}
		}
	})
}
