package exporters

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/divvy-collector/divvy/base/accounting"
)

// writeLogs starts an exporter, and gives it a resource for each of the path segments.
func writeLogs(t *testing.T, cfg *fileConfig, segments ...string) *accounting.Ledger {
	t.Helper()
	data, ledger := plog.NewLogs(), accounting.NewLedger()
	for _, segment := range segments {
		r := data.ResourceLogs().AppendEmpty()
		r.Resource().Attributes().PutStr("segment", segment)
		r.ScopeLogs().AppendEmpty().LogRecords().AppendEmpty()
	}
	e, err := createFileExporter[exporter.Logs](t.Context(), exporter.Settings{}, cfg)
	if err := errors.Join(err, e.Start(accounting.NewContext(t.Context(), ledger), nil), e.ConsumeLogs(t.Context(), data)); err != nil {
		t.Fatal(err)
	}
	return ledger
}

func checkLineCount(t *testing.T, name string, want int) {
	t.Helper()
	if content, err := os.ReadFile(name); bytes.Count(content, []byte("\n")) != want {
		t.Errorf("want %d lines: %s %v", want, content, err)
	}
}

func TestRestartKeepsTheFile(t *testing.T) {
	cfg := &fileConfig{Path: filepath.Join(t.TempDir(), "a.json"), Format: "json"}
	if err := os.WriteFile(cfg.Path, []byte("{}\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	writeLogs(t, cfg, "a")
	writeLogs(t, cfg, "after a reload")
	checkLineCount(t, cfg.Path, 3)
}

func TestGroupsStayInTheirDirectory(t *testing.T) {
	dir := t.TempDir()
	cfg := &fileConfig{Path: dir + "/out/*.json", Format: "json", GroupBy: groupByConfig{Enabled: true, Attribute: "segment"}}
	ledger := writeLogs(t, cfg, "a/b", "../c", "..", "a/b")
	checkLineCount(t, dir+"/out/a/b.json", 1)
	checkLineCount(t, dir+"/out/c.json", 1)
	if c := ledger.CountAdded(accounting.LogRecords); c.Failed != 1 {
		t.Errorf("the balance is %+v", c)
	}
}

func TestCompressedProtobufHasALengthPrefix(t *testing.T) {
	cfg := &fileConfig{Path: filepath.Join(t.TempDir(), "a"), Format: "proto", Compression: "zstd"}
	writeLogs(t, cfg, "a", "b")
	content, _ := os.ReadFile(cfg.Path)
	request, _ := zstd.DecodeTo(nil, content[4:])
	data, err := new(plog.ProtoUnmarshaler).UnmarshalLogs(request)
	if err != nil || data.LogRecordCount() != 2 || int(binary.BigEndian.Uint32(content)) != len(content)-4 {
		t.Errorf("got %q: %v", content, err)
	}
}

func TestConcurrentRotationKeepsWholeFrames(t *testing.T) {
	for backups, wantFiles := range map[int]int{0: 8, 2: 3} {
		dir := t.TempDir()
		w := fileWriter{rotation: &rotationConfig{MaxMegabytes: 1, MaxBackups: backups}}
		var writers sync.WaitGroup
		for range 16 {
			writers.Go(func() {
				if err := w.appendFrame(dir+"/a.json", make([]byte, 1<<19)); err != nil {
					t.Error(err)
				}
			})
		}
		writers.Wait()
		files, _ := os.ReadDir(dir)
		if len(files) != wantFiles || slices.ContainsFunc(files, func(e fs.DirEntry) bool { info, _ := e.Info(); return info.Size() != 1<<20 }) {
			t.Errorf("want %d full files: %v", wantFiles, files)
		}
	}
}

func TestBackupsOfAFileWithoutExtensionAreSeparate(t *testing.T) {
	stem := filepath.Join(t.TempDir(), "out")
	for _, extension := range []string{"", ".json"} {
		if err := os.WriteFile(stem+time.Unix(0, 0).UTC().Format(backupLayout)+extension, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if times, err := listBackups(stem+".json", time.UTC); err != nil || len(times) != 1 {
		t.Errorf("got %v and %v; want one backup", times, err)
	}
}
