package push

import (
	"bytes"
	"log/slog"
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
)

// After an endpoint's URL is corrected, the log explains how to deliver the old queue.
func TestLinesThatWaitedForAWrongURLAreDeliveredByName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		fx := newFixture(t, func(c *Config) {
			c.FS = vfs.OS()
			c.Dir = t.TempDir()
			c.Log = slog.New(slog.NewTextHandler(&log, nil))
			c.Endpoints[0].URL = "http://10.0.0.1:81/loki/api/v1/push"
		})
		fx.appendLine("waits", "job", "a")
		time.Sleep(5 * time.Second)
		corrected := fx.cfg
		corrected.Endpoints = slices.Clone(fx.cfg.Endpoints)
		corrected.Endpoints[0].URL = "http://10.0.0.1:80/loki/api/v1/push"
		update := func() {
			t.Helper()
			if err := fx.Update(corrected); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Minute)
			synctest.Wait() // no goroutine writes to log now
		}
		update()
		name := regexp.MustCompile(` name=(\S+) .*lines=1`).FindStringSubmatch(log.String())
		if name == nil {
			t.Fatalf("the log names no endpoint:\n%s", log.String())
		}
		corrected.Endpoints[0].Name = name[1]
		update()
		if got := fx.receivedLines(); !slices.Equal(got, []string{"waits"}) {
			t.Errorf("the receiver has %q", got)
		}
		fx.close()
	})
}
