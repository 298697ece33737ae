package journal

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
)

func TestStreamsOfEndedUnitsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newConverter(labels.FromStrings("job", "j"), nil, nil, false)
		for i := range 100 {
			c.key = fmt.Appendf(nil, "\x04unit\x02%02d", i)
			c.lookUpStream()
			time.Sleep(time.Minute)
		}

		if c.streams.Len() != 10 || len(c.byLabels) != 10 {
			t.Errorf("got %d keys and %d streams; want those of ten minutes", c.streams.Len(), len(c.byLabels))
		}
	})
}
