package node

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/expfmt"
)

// gatherFiles gathers a directory with these files, and returns the result in the text format.
func gatherFiles(t *testing.T, files map[string]string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		at := time.Unix(1_700_000_000, 500e6)
		if err := os.Chtimes(path, at, at); err != nil {
			t.Fatal(err)
		}
	}
	families, err := TextfileDirectory(dir).Gather(func(string, string) {})
	var b bytes.Buffer
	for _, f := range families {
		if _, err := expfmt.MetricFamilyToText(&b, f); err != nil {
			t.Fatal(err)
		}
	}
	return strings.ReplaceAll(b.String(), dir, "DIR"), err
}

func TestFilesAreMerged(t *testing.T) {
	got, err := gatherFiles(t, map[string]string{
		"a.prom": "# HELP backup_bytes Size.\n# TYPE backup_bytes gauge\nbackup_bytes{disk=\"a\"} 1\n",
		"b.prom": "# HELP backup_bytes Size.\n# TYPE backup_bytes gauge\nbackup_bytes{disk=\"b\"} 2\nversion 3\n",
		"c.txt":  "not_read 1\n",
	})
	if err != nil {
		t.Fatal(err)
	}
	want := `# HELP backup_bytes Size.
# TYPE backup_bytes gauge
backup_bytes{disk="a"} 1
backup_bytes{disk="b"} 2
# HELP version Metric read from DIR/b.prom
# TYPE version untyped
version 3
# HELP node_textfile_mtime_seconds When the file was written, Unix seconds.
# TYPE node_textfile_mtime_seconds gauge
node_textfile_mtime_seconds{file="DIR/a.prom"} 1.7000000005e+09
node_textfile_mtime_seconds{file="DIR/b.prom"} 1.7000000005e+09
# HELP node_textfile_scrape_error 1 if a file could not be used, else 0.
# TYPE node_textfile_scrape_error gauge
node_textfile_scrape_error 0
`
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// Files with the same metric may omit its help text or have different ones.
func TestFilesNeedNotAgreeOnHelp(t *testing.T) {
	got, err := gatherFiles(t, map[string]string{
		"a.prom": "job_ok{job=\"a\"} 1\n# HELP size In bytes.\nsize{job=\"a\"} 1\n",
		"b.prom": "job_ok{job=\"b\"} 1\n# HELP size Bytes.\nsize{job=\"b\"} 2\n",
	})
	for _, want := range []string{"job_ok{job=\"a\"} 1\njob_ok{job=\"b\"} 1\n", "# HELP size In bytes.\n# TYPE size untyped\nsize{job=\"a\"} 1\nsize{job=\"b\"} 2\n"} {
		if err != nil || !strings.Contains(got, want) {
			t.Errorf("%v and\n%swant\n%s", err, got, want)
		}
	}
}

// A copy of a file is reported once, with one of its series.
func TestDuplicateSeriesAreReportedOnce(t *testing.T) {
	text := "a{x=\"1\"} 1\nb 1\nc 1\n"
	got, err := gatherFiles(t, map[string]string{"a.prom": text, "copy of a.prom": text})
	if err == nil || strings.Count(err.Error(), "\n") > 0 || !strings.Contains(err.Error(), "copy of a.prom has ") ||
		!strings.HasSuffix(err.Error(), ", and 2 more series") || !strings.Contains(got, "\nb 1\n") {
		t.Errorf("%v and\n%s", err, got)
	}
	if _, err := gatherFiles(t, map[string]string{"a.prom": "b 1\nb 2\n"}); err == nil || !strings.HasSuffix(err.Error(), "a.prom has b twice") {
		t.Error(err)
	}
}

// An invalid file is reported and does not affect the others.
func TestInvalidFilesAreSkipped(t *testing.T) {
	f := func(text, reason string) {
		t.Helper()
		got, err := gatherFiles(t, map[string]string{"a.prom": "good 1\n", "b.prom": text})
		if err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("%q: %v; want %q", text, err, reason)
		}
		if !strings.Contains(got, "\ngood 1\n") || !strings.Contains(got, "\nnode_textfile_scrape_error 1\n") {
			t.Errorf("%q:\n%s", text, got)
		}
	}
	f("bad{\n", "b.prom")
	f("late 1 1700000000000\n", "timestamp")
	f("good 2\n", "good")
	f("# TYPE good counter\ngood 2\n", "good")
}

// A file is read as scripts and Windows write it, or is rejected with the reason.
func TestEncodingsAndLineEndings(t *testing.T) {
	f := func(content, reason string) {
		t.Helper()
		got, err := gatherFiles(t, map[string]string{"z\xfcrich.prom": content})
		switch {
		case reason == "" && (err != nil || !strings.Contains(got, "\nx 1\n")):
			t.Errorf("%q gives %v and\n%s", content, err, got)
		case reason != "" && (err == nil || !strings.Contains(err.Error(), reason)):
			t.Errorf("%q gives %v; want %q", content, err, reason)
		}
	}
	f("x 1", "")
	f("# TYPE x gauge \nx 1 \n", "")
	f("# TYPE x gauge\r\nx 1\r\n", "")
	f("\xef\xbb\xbfx 1\n", "")
	f("\xff\xfex\x00 \x001\x00\r\x00\n\x00", "")
	f("x{site=\"Z\xfcrich\"} 1\n", "line 1 has the byte 0xFC, which is not UTF-8")
	f("y 2\nx 0,5\n", "line 2")
	if _, err := TextfileDirectory(filepath.Join(t.TempDir(), "none")).Gather(nil); err == nil {
		t.Error("no error for a missing directory")
	}
}
