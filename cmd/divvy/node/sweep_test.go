package node

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver/queue"
)

func TestStatusListsOnlyTheQueuesThatNoComponentWillSend(t *testing.T) {
	const config = `
loki.write "a" {
	endpoint {
		name = "new"
		url  = "http://127.0.0.1:1/push"
	}
}
import.http "slow" {
	url = "http://127.0.0.1:1/module"
}
slow.module "m" { }
`
	c := startCollector(t, config, func(cfg *Config) {
		dirs := []string{"loki.write.a/old", "otelcol.exporter.added.d/k", "pyroscope.write.b/k", "slow.module.m/loki.write.c/k"}
		for _, dir := range dirs {
			q, err := queue.Open(queue.Config{FS: vfs.OS(), Dir: filepath.Join(cfg.StoragePath, dir)})
			if err := errors.Join(err, q.Append(queue.Record{Items: 7, Payload: []byte("x")}), q.Close()); err != nil {
				t.Fatal(err)
			}
		}
	})

	var got []string
	waitFor(t, time.Minute, "abandoned queues", func() bool {
		for _, b := range c.reporter.Fleet(t.Context()).Backlogs {
			got = append(got, b.Component+" "+b.FormatItems())
		}
		return got != nil
	})
	want := []string{"loki.write.a 7 lines", "otelcol.exporter.added.d 7 items", "pyroscope.write.b 7 profiles"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}

	for _, path := range []string{"/api/v0/fleet/status", "/", "/delivery"} {
		if _, body := c.get(path); !strings.Contains(body, "or delete loki.write.a/old") {
			t.Errorf("%s lacks the remedy", path)
		}
	}
}

func TestStatusNotesAPasswordWithoutAClusterSecret(t *testing.T) {
	const config = "http {\nauth {\nbasic {\nusername = \"u\"\npassword = \"a long password\"\n}\n}\n}\n"
	for text, want := range map[string]bool{config: true, "": false} {
		c := startCollector(t, text, func(cfg *Config) { cfg.Cluster.Enabled = true })
		if notes := c.reporter.Node().Notes; strings.Contains(strings.Join(notes, ""), "--cluster.secret-file") != want {
			t.Errorf("%q: got %q", text, notes)
		}
	}
}
