package receivers_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers"
)

// A losslessSender is the simplest sender that loses no data. It sends in order, retries after
// transient failures, and bisects rejected requests down to single samples.
type losslessSender struct {
	to      *receivers.Receiver
	version int
}

// send returns once every sample has been accepted or individually rejected.
func (sender losslessSender) send(points []receivers.Point) {
	for {
		reply := sender.to.Write(receivers.Request{Points: points, Version: sender.version, Bytes: 20 * len(points)})
		switch {
		case reply.OK():
			return
		case reply.Status == 0 || reply.Status/100 == 5 || reply.Text == http.StatusText(http.StatusTooManyRequests):
			time.Sleep(max(100*time.Millisecond, reply.RetryAfter))
		case len(points) == 1:
			return
		default:
			sender.send(points[:len(points)/2])
			sender.send(points[len(points)/2:])
			return
		}
	}
}

// A lossless sender satisfies every kind of receiver under every fault, which shows that the
// expectations of the models can be met.
func TestLosslessSenderDeliversAllExpectedSamples(t *testing.T) {
	for _, kind := range receivers.Kinds {
		for seed := range uint64(6) {
			synctest.Test(t, func(t *testing.T) { runLosslessSender(t, kind, seed) })
		}
	}
}

// runLosslessSender simulates five minutes with 20 series.
func runLosslessSender(t *testing.T, kind receivers.Kind, seed uint64) {
	t.Helper()
	const length, series = 5 * time.Minute, 20
	rnd := rand.New(rand.NewPCG(seed, 2))
	start := time.Now()
	cfg := receivers.Config{Kind: kind, Busy: seed%3 == 1, Window: 20 * time.Second}
	if seed%3 == 2 && kind.Name != receivers.Thanos.Name { // at its limit no sender delivers anything
		cfg.Series = series - 3
	}
	for i, cause := range []receivers.Cause{"", receivers.Duplicate, receivers.Crash} {
		f := receivers.Rejection{Series: matchID(fmt.Sprint(rnd.IntN(series))), Cause: cause}
		if i > 0 {
			f.From = start.Add(time.Duration(rnd.Int64N(int64(length / 2))))
			f.Until = f.From.Add(length / 10)
		}
		cfg.Rejections = append(cfg.Rejections, f)
	}
	r := receivers.New(cfg)
	sender := losslessSender{r, 1 + int(seed%2)}
	scrapes := make(chan []receivers.Point, length/time.Second)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for points := range scrapes {
			sender.send(points)
		}
	}()
	go func() {
		for _, step := range receivers.Script(seed, length) {
			r.SetFault(step.Fault)
			time.Sleep(step.For)
		}
	}()
	var all []receivers.Point
	for range length / time.Second {
		var points []receivers.Point
		for n := range series {
			points = append(points, parsePoint(fmt.Sprintf("%d %d", n, time.Now().UnixMilli())))
		}
		scrapes <- points
		all = append(all, points...)
		time.Sleep(time.Second)
	}
	close(scrapes)
	<-done
	synctest.Wait()

	var missing []string
	written := 0
	for _, s := range all {
		if r.Written(s.Series, s.T) > 0 {
			written++
		} else if r.IsExpected(s.Series, s.T) {
			missing = append(missing, fmt.Sprintf("%s at %s", s.Series, time.UnixMilli(s.T).Sub(start)))
		}
	}
	if len(missing) > 0 || written < len(all)/2 {
		t.Errorf("%s, seed %d: %d of %d written, %d missing: %s", kind.Name, seed, written, len(all), len(missing),
			strings.Join(missing[:min(len(missing), 5)], ", "))
	}
}
