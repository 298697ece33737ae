package globalflags

import (
	"testing"
	"testing/synctest"

	"github.com/alecthomas/kingpin/v2"
)

var (
	stringFlag = kingpin.Flag("test.word", "").Default("normal").String()
	listFlag   = kingpin.Flag("test.list", "").Strings()
)

// Each caller sees its own settings, and the defaults for all other flags.
func TestUseWaitsForCallersWithDifferentSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New()
		mine := map[string][]string{"test.word": {"a"}, "test.list": {"x", "y"}}
		first, second := s.Use(mine), s.Use(mine)
		if *stringFlag != "a" || len(*listFlag) != 2 {
			t.Errorf("word %s, list %s", *stringFlag, *listFlag)
		}
		other := make(chan func(), 1)
		go func() { other <- s.Use(nil) }()
		first()
		synctest.Wait()
		if len(other) > 0 {
			t.Error("Use returned while different settings were in use")
		}
		second()
		done := <-other
		if *stringFlag != "normal" || len(*listFlag) != 0 {
			t.Errorf("word %s, list %s", *stringFlag, *listFlag)
		}
		done()
	})
}
