package e2e

import (
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers/loki"
)

// gzipFile replaces a file with a compressed copy, as gzip does.
func (l *logFixture) gzipFile(name string) {
	l.fixture.t.Helper()
	from, err := os.Open(l.path(name))
	l.must(err)
	defer from.Close()
	to, err := os.Create(l.path(name + ".gz"))
	l.must(err)
	w := gzip.NewWriter(to)
	_, err = io.Copy(w, from)
	l.must(err)
	l.must(w.Close())
	l.must(to.Close())
	l.must(os.Remove(l.path(name)))
}

// Each log is rotated in a different way, also while divvy is stopped. A second component reads the
// compressed files.
func TestRotatedLogsArriveOnce(t *testing.T) {
	t.Parallel()
	l := newLogFixture(t, loki.Config{})
	l.configureTailing("*.log*", "", "")
	config, err := os.ReadFile(l.divvy.path("config.alloy"))
	l.must(err)
	l.configure(strings.Replace(string(config), "job = ", `__path_exclude__ = "`+l.path("*.gz")+`", job = `, 1) + fmt.Sprintf(`
loki.source.file "packed" {
  targets    = [{__path__ = %q, job = "test"}]
  forward_to = [loki.process.all.receiver]

  file_match {
    enabled = true
  }

  decompression {
    enabled = true
    format  = "gz"
  }
}
`, l.path("*.gz")))
	l.start()

	shift := func(name, ending string) { // .1 to .2
		if _, err := os.Stat(l.path(name + ".1" + ending)); err == nil {
			l.must(os.Rename(l.path(name+".1"+ending), l.path(name+".2"+ending)))
		}
	}
	logs := map[string]func(*countingWriter){
		"renamed": func(c *countingWriter) {
			shift("renamed.log", "")
			l.must(os.Rename(l.path("renamed.log"), l.path("renamed.log.1")))
			c.writeLines("renamed.log.1", 3) // the program keeps writing to the old file
		},
		"copied": func(*countingWriter) {
			shift("copied.log", "")
			text, err := os.ReadFile(l.path("copied.log"))
			l.must(err)
			l.must(os.WriteFile(l.path("copied.log.1"), text, 0o644))
			l.must(os.Truncate(l.path("copied.log"), 0))
		},
		"packed": func(*countingWriter) {
			shift("packed.log", ".gz")
			l.must(os.Rename(l.path("packed.log"), l.path("packed.log.1")))
			l.gzipFile("packed.log.1")
		},
	}
	var programs []*countingWriter
	for name := range logs { // a file that is rotated before its discovery is a separate stream
		programs = append(programs, &countingWriter{l: l, name: name, unordered: true})
	}
	for step := range 40 {
		for _, c := range programs {
			c.writeLines(c.name+".log", 1+step%7)
			if step%8 == 7 {
				logs[c.name](c)
			}
		}
		switch step { // both times there are two rotations before the next start
		case 14:
			l.kill()
		case 24:
			l.start()
		case 30:
			l.checkEachLineOnce(programs...) // the next two rotations delete the files of the last two
			l.stop()
		case 39:
			l.start()
		}
		l.wait(100 * time.Millisecond)
	}
	l.checkEachLineOnce(programs...)
}

// A file is read completely after it is replaced or overwritten, regardless of its previous
// content.
func TestReplacedFilesAreReadWhole(t *testing.T) {
	t.Parallel()
	l := newLogFixture(t, loki.Config{})
	l.configureTailing("*.log", "", "")
	l.start()
	old := "the beginning\nold 1\nold 2\n"
	l.appendToFile("app.log", old)
	l.waitUntil(20*time.Second, "the first lines arrive", func() bool { return l.hasLine("old 2") })
	for i, text := range []string{"the beginning\nnew 1\nnew 2\n", "the beginning\nthen 1\nthen 2\nthen 3\n", "short\n"} {
		if i%2 == 0 {
			l.must(os.WriteFile(l.path("next"), []byte(text), 0o644))
			l.must(os.Rename(l.path("next"), l.path("app.log")))
		} else {
			l.must(os.WriteFile(l.path("app.log"), []byte(text), 0o644))
		}
		last := text[strings.LastIndex(text[:len(text)-1], "\n")+1 : len(text)-1]
		l.waitUntil(20*time.Second, fmt.Sprintf("%q arrives", last), func() bool { return l.hasLine(last) })
	}
	l.appendToFile("brief.log", "a file\nthat lived\nfor a second\n")
	l.wait(time.Second)
	l.must(os.Remove(l.path("brief.log")))
	l.waitUntil(20*time.Second, "the lines of a deleted file arrive", func() bool { return l.hasLine("for a second") })
	l.stop()
	if n := len(l.loki.Lines()); n != 3+3+4+1+3 {
		t.Errorf("%d lines arrived; want 14", n)
	}
}
