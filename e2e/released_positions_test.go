package e2e

import (
	"bytes"
	"compress/gzip"
	byteorder "encoding/binary"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/divvy-collector/divvy/testkit/dockerfake"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

// positionCases has the positions of the loki.source components. The second program has a new
// loki.write, because the queue of the first one would filter lines that are read again.
var positionCases = []storageCase{
	{
		name: "file-positions", upgrade: true, rollback: true, // they contain inodes and absolute paths
		write:   writeFilePositions,
		files:   []string{"loki.source.file.in/positions"},
		prepare: changeLogFiles,
		want: deliveries{
			`{job="appended"}`:  {"2026-01-01T00:00:00Z appended 3"},
			`{job="renamed"}`:   {"2026-01-01T00:00:00Z renamed 3", "2026-01-01T00:00:00Z renamed 4"},
			`{job="copied"}`:    {"2026-01-01T00:00:00Z copied 3", "2026-01-01T00:00:00Z copied 4"},
			`{job="gzipped"}`:   {"2026-01-01T00:00:00Z gzipped 3", "2026-01-01T00:00:00Z gzipped 4"},
			`{job="rewritten"}`: {"2026-01-01T00:00:00Z rewritten 3", "2026-01-01T00:00:00Z rewritten 4", "2026-01-01T00:00:00Z rewritten 5"},
		},
	},
	{
		name: "imported-file-positions", upgrade: true, // they contain absolute paths
		write:   writeImportedPositions,
		files:   []string{"loki.source.file.in/positions.yml"},
		prepare: func(s *storageFixture) { configureFiles(s, "out", "first", "later") },
		want:    deliveries{`{job="later"}`: {"2026-01-01T00:00:00Z later 2"}},
	},
	{
		name: "docker-positions", static: true, rollback: true,
		write:   readSource(3, func(s *storageFixture) { configureDocker(s, "before", dockerLines[:3]) }),
		files:   []string{"loki.source.docker.in/positions"},
		prepare: func(s *storageFixture) { configureDocker(s, "out", dockerLines) },
		want:    newDockerLines,
	},
	{
		name: "docker-positions-after-alloy", since: release060, static: true, rollback: true,
		write:   writePositionsAfterAlloy,
		files:   []string{"loki.source.docker.in/positions", "loki.source.docker.in/imported.v1"},
		prepare: func(s *storageFixture) { configureDocker(s, "out", dockerLines) },
		want:    newDockerLines,
	},
	{
		name: "docker-offsets", since: release030, static: true, rollback: true,
		write:   readSource(2, func(s *storageFixture) { configureRestartedContainer(s, "before", false) }),
		files:   []string{"loki.source.docker.in/positions"},
		prepare: func(s *storageFixture) { configureRestartedContainer(s, "out", true) },
		want:    deliveries{`{stream="stdout"}`: {"2026-01-01T00:00:01.123456789Z second run"}},
	},
	{
		name: "kubernetes-log-positions", static: true, rollback: true,
		write:   readSource(4, func(s *storageFixture) { configurePodLog(s, "before", 4) }),
		files:   []string{"loki.source.kubernetes.in/positions"},
		prepare: func(s *storageFixture) { configurePodLog(s, "out", 6) },
		want: deliveries{`{instance="shop/cart:web", job="pod"}`: {
			"2026-01-01T00:00:20.123456789Z line 5",
			"2026-01-01T00:00:21.123456789Z line 6",
		}},
	},
	{
		name: "kubernetes-event-positions", static: true, rollback: true,
		write:   readSource(2, func(s *storageFixture) { configureEvents(s, "before", 2) }),
		files:   []string{"loki.source.kubernetes_events.in/positions.json"},
		prepare: func(s *storageFixture) { configureEvents(s, "out", 4) },
		want: deliveries{`{instance="loki.source.kubernetes_events.in", job="events", namespace="shop"}`: {
			`2026-01-01T00:00:01Z name=cart eventRV=4 msg="event 3" `,
			`2026-01-01T00:00:01Z name=cart eventRV=5 msg="event 4" `,
		}},
	},
	{
		name: "journal-cursor", static: true, rollback: true,
		write:   writeJournalCursor,
		files:   []string{"loki.source.journal.in/position"},
		prepare: func(s *storageFixture) { configureJournal(s, "out", 60) },
		want: deliveries{`{job="loki.source.journal.in"}`: {
			`2026-03-01T12:00:00.153074Z message 59 <of> "44ff"`,
			`2026-03-01T12:00:00.156904Z message 60 <of> "44ff"`,
		}},
	},
}

// readSource returns a write function that sets up a source and delivers n lines of it.
func readSource(n int, setUp func(*storageFixture)) func(*storageFixture) {
	return func(s *storageFixture) {
		setUp(s)
		s.start()
		s.waitForItems(n)
		s.stop()
	}
}

// configureFiles configures loki.source.file to read JOB.log for each job. A stage replaces the
// labels and times that differ between runs.
func configureFiles(s *storageFixture, label string, jobs ...string) {
	targets := ""
	for _, job := range jobs {
		targets += fmt.Sprintf("    {__path__ = %q, job = %q},\n", s.path(job+".log"), job)
	}
	s.configure(lokiWriteConfig(label) + fmt.Sprintf(`
loki.source.file "in" {
  targets = [
%s  ]
  legacy_positions_file = sys.env("DIR") + "/promtail.yml"
  forward_to            = [loki.process.fixed.receiver]
}

loki.process "fixed" {
  stage.label_drop {
    values = ["filename"]
  }
  stage.template {
    source   = "time"
    template = "2026-01-01T00:00:00Z"
  }
  stage.timestamp {
    source                        = "time"
    format                        = "RFC3339"
    action_on_duplicate_timestamp = "keep"
  }
  forward_to = [loki.write.%s.receiver]
}
`, targets, label))
}

// writeLogFile replaces the content of a file in the directory of divvy and keeps its inode.
func (s *storageFixture) writeLogFile(name, content string) {
	s.t.Helper()
	writeFileWithParents(s.t, s.path(name), []byte(content))
}

// logFileJobs names the files of the case file-positions by the change between the two programs.
var logFileJobs = []string{"unchanged", "appended", "renamed", "copied", "gzipped", "rewritten"}

// writeFilePositions delivers two lines of each file.
func writeFilePositions(s *storageFixture) {
	for _, job := range logFileJobs {
		s.writeLogFile(job+".log", job+" 1\n"+job+" 2\n")
	}
	configureFiles(s, "before", logFileJobs...)
	s.start()
	s.waitForItems(2 * len(logFileJobs))
	s.stop()
}

// changeLogFiles appends to the files and rotates them, so that the second program needs the
// offsets, the inodes and the checksums of the positions.
func changeLogFiles(s *storageFixture) {
	s.writeLogFile("appended.log", "appended 1\nappended 2\nappended 3\n")

	s.writeLogFile("renamed.log", "renamed 1\nrenamed 2\nrenamed 3\n")
	s.must(os.Rename(s.path("renamed.log"), s.path("renamed.log.1")))
	s.writeLogFile("renamed.log", "renamed 4\n")

	s.writeLogFile("copied.log.1", "copied 1\ncopied 2\ncopied 3\n")
	s.writeLogFile("copied.log", "copied 4\n")

	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, err := io.WriteString(w, "gzipped 1\ngzipped 2\ngzipped 3\n")
	s.must(err)
	s.must(w.Close())
	s.writeLogFile("gzipped.log.1.gz", compressed.String())
	s.writeLogFile("gzipped.log", "gzipped 4\n")

	s.writeLogFile("rewritten.log", "rewritten 3\nrewritten 4\nrewritten 5\n")
	configureFiles(s, "out", logFileJobs...)
}

// writeImportedPositions imports a position of Promtail for a file that is no target yet, and
// deletes Promtail's file.
func writeImportedPositions(s *storageFixture) {
	s.writeLogFile("first.log", "first 1\n")
	s.writeLogFile("later.log", "later 1\nlater 2\n")
	s.writeLogFile("promtail.yml", fmt.Sprintf("positions:\n  %q: \"8\"\n", s.path("later.log")))
	configureFiles(s, "before", "first")
	s.start()
	s.waitForItems(1)
	s.stop()
	s.must(os.Remove(s.path("promtail.yml")))
}

type dockerLine struct {
	stream, second int
	text           string
}

// dockerLines is the log of a container. The first program reads three lines, so each of its
// positions lies between two lines with the same time.
var dockerLines = []dockerLine{
	{dockerfake.Stdout, 1, "stdout 0"},
	{dockerfake.Stdout, 2, "stdout 1"},
	{dockerfake.Stderr, 2, "stderr 1"},
	{dockerfake.Stdout, 2, "stdout 2"},
	{dockerfake.Stderr, 2, "stderr 2"},
	{dockerfake.Stdout, 3, "stdout 3"},
}

// newDockerLines has the lines that follow the first three of dockerLines.
var newDockerLines = deliveries{
	`{stream="stdout"}`: {"2026-01-01T00:00:02.123456789Z stdout 2", "2026-01-01T00:00:03.123456789Z stdout 3"},
	`{stream="stderr"}`: {"2026-01-01T00:00:02.123456789Z stderr 2"},
}

const containerID = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

// configureDocker starts a daemon with one container and configures loki.source.docker for it.
func configureDocker(s *storageFixture, label string, lines []dockerLine) {
	daemon := startContainer(s, label)
	for _, l := range lines {
		daemon.Write(containerID, l.stream, storageTime(l.second).UnixNano(), l.text+"\n")
	}
}

// writePositionsAfterAlloy continues at Alloy's position, which stays on the disk. A second program
// that misreads the checksum of that file imports it again, and repeats lines.
func writePositionsAfterAlloy(s *storageFixture) {
	alloy := fmt.Sprintf("positions:\n  cursor-%s: \"%d\"\n", containerID, storageTime(0).Unix())
	writeFileWithParents(s.t, filepath.Join(s.storage, "loki.source.docker.in/positions.yml"), []byte(alloy))

	configureDocker(s, "before", dockerLines[:3])
	s.start()
	s.waitForItems(3)
	s.stop()
}

// configureRestartedContainer is configureDocker for a container whose first run ends without a
// newline. The line of the second run has the same time, so only an offset separates the two.
func configureRestartedContainer(s *storageFixture, label string, hasSecondRun bool) {
	daemon := startContainer(s, label)
	at := storageTime(1).UnixNano()
	daemon.Write(containerID, dockerfake.Stdout, at, "complete\n")
	daemon.Write(containerID, dockerfake.Stdout, at, "unterminated")
	daemon.Stop(containerID)

	if hasSecondRun {
		daemon.Run(containerID)
		daemon.Write(containerID, dockerfake.Stdout, at, "second run\n")
	}
}

// startContainer starts a daemon with one running container, and configures loki.source.docker for it.
func startContainer(s *storageFixture, label string) *dockerfake.Daemon {
	daemon := dockerfake.Start(s.t)
	daemon.Create(containerID, false, nil)
	daemon.Run(containerID)

	s.configure(lokiWriteConfig(label) + fmt.Sprintf(`
discovery.relabel "stream" {
  targets = []
  rule {
    source_labels = ["__meta_docker_container_log_stream"]
    target_label  = "stream"
  }
}

loki.source.docker "in" {
  host          = %q
  targets       = [{__meta_docker_container_id = %q}]
  relabel_rules = discovery.relabel.stream.rules
  forward_to    = [loki.write.%s.receiver]
}
`, daemon.Host, containerID, label))
	return daemon
}

// configurePodLog starts an API server with the first n lines of a container's log and
// configures loki.source.kubernetes for it.
func configurePodLog(s *storageFixture, label string, n int) {
	api := kubefake.NewKubelet()
	container := api.Add("shop", "cart", corev1.RestartPolicyAlways, "web")[0]
	container.Start()
	for i, second := range []int{1, 10, 20, 20, 20, 21}[:n] {
		container.Put(kubefake.LogRecord{At: storageTime(second), Text: fmt.Sprint("line ", i+1)})
	}
	server := httptest.NewServer(api)
	s.t.Cleanup(server.Close)
	s.configure(lokiWriteConfig(label) + fmt.Sprintf(`
loki.source.kubernetes "in" {
  targets = [{
    __pod_namespace__      = "shop",
    __pod_name__           = "cart",
    __pod_container_name__ = "web",
    __pod_uid__            = %q,
    job                    = "pod",
  }]
  client {
    api_server = %q
  }
  forward_to = [loki.write.%s.receiver]
}
`, container.Pod().UID, server.URL, label))
}

// configureEvents starts an API server with n events and configures loki.source.kubernetes_events
// for it. All events have the same time, so only the resource version tells them apart.
func configureEvents(s *storageFixture, label string, n int) {
	api := kubefake.Start(s.t)
	for i := 1; i <= n; i++ {
		api.Set("events", &corev1.Event{
			Namespace: "shop", Name: fmt.Sprint("event-", i),
			InvolvedObject: corev1.ObjectReference{Namespace: "shop", Name: "cart"},
			LastTimestamp:  metav1.NewTime(storageTime(1)),
			Message:        fmt.Sprint("event ", i),
		})
	}
	s.configure(lokiWriteConfig(label) + fmt.Sprintf(`
loki.source.kubernetes_events "in" {
  job_name   = "events"
  namespaces = ["shop"]
  client {
    api_server = %q
  }
  forward_to = [loki.write.%s.receiver]
}
`, api.Config().Host, label))
}

// storedJournal is the name of the journal file that is kept beside the cursor. A cursor is
// valid only for the file with its random ID, which changes when a sample is generated again.
const storedJournal = "input.journal.gz"

// writeJournalCursor delivers the journal up to entry 58.
func writeJournalCursor(s *storageFixture) {
	sample, err := os.ReadFile("../logs/journal/testdata/compact.journal.gz")
	s.must(err)
	writeFileWithParents(s.t, filepath.Join(s.storage, storedJournal), sample)
	configureJournal(s, "before", 58)
	s.start()
	s.waitUntil(storageTimeout, "entry 58 arrives", func() bool {
		return strings.Contains(fmt.Sprint(s.backend.listDeliveries()), "message 58 ")
	})
	s.stop()
}

// configureJournal unpacks the stored journal with its first n entries and configures
// loki.source.journal to read entries of any age.
func configureJournal(s *storageFixture, label string, n uint64) {
	const entryCountOffset = 152 // of n_entries in the header of a journal file
	compressed, err := os.ReadFile(filepath.Join(s.storage, storedJournal))
	s.must(err)
	r, err := gzip.NewReader(bytes.NewReader(compressed))
	s.must(err)
	journal, err := io.ReadAll(r)
	s.must(err)
	byteorder.LittleEndian.PutUint64(journal[entryCountOffset:], n)
	writeFileWithParents(s.t, s.path("journal/system.journal"), journal)
	s.configure(lokiWriteConfig(label) + fmt.Sprintf(`
loki.source.journal "in" {
  path       = sys.env("DIR") + "/journal"
  max_age    = "0s"
  forward_to = [loki.write.%s.receiver]
}
`, label))
}
