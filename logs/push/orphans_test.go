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

func TestLinesThatWaitedForAWrongURLFollowItsCorrection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) {
			c.FS = vfs.OS()
			c.Dir = t.TempDir()
			c.Endpoints[0].URL = "http://10.0.0.1:81/loki/api/v1/push"
		})
		defer fx.close()
		fx.appendLine("waits", "job", "a")
		time.Sleep(5 * time.Second)

		corrected := fx.cfg
		corrected.Endpoints = slices.Clone(fx.cfg.Endpoints)
		corrected.Endpoints[0].URL = "http://10.0.0.1:80/loki/api/v1/push"
		if err := fx.Update(corrected); err != nil {
			t.Error(err)
		}

		time.Sleep(10 * time.Second)
		if got := fx.receivedLines(); !slices.Equal(got, []string{"waits"}) {
			t.Errorf("the receiver has %q", got)
		}
	})
}

// If the tenant changes with the URL, the log explains how to deliver the old queue.
func TestLinesThatWaitedForAnotherTenantAreDeliveredOnlyByName(t *testing.T) {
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
		corrected.Endpoints[0].Tenant = "other"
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
