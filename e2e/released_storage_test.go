package e2e

import (
	"archive/zip"
	"bytes"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

var writeStorage = flag.String("write-storage", "", "let the release with this commit write testdata/storage-COMMIT in TestReleasedStorageIsRead")

// storageReleases lists the releases whose data for storageCases is in testdata.
var storageReleases = []string{release020, release030, release040, release050, release060}

// storageTimeout bounds each wait of a storageCase.
const storageTimeout = 30 * time.Second

// A storageCase checks one format below --storage.path with two programs: the first one
// writes the storage, and the second one reads it.
type storageCase struct {
	name  string
	since string // the first release with this format; empty: release020
	until string // the last release that writes it; empty: latestRelease

	static   bool // the data is in testdata
	upgrade  bool // the release writes the data during the test
	rollback bool // the binary under test writes the data, and the release reads it

	// write runs the first program and ends it. Components with the label "before" exist
	// only in this phase, so their state has no effect on the second program.
	write func(*storageFixture)

	// files has patterns of the files that a release must have written. They prove that
	// write has produced the format that the case is about. For a case that is only static, write
	// and these patterns are those of its last release.
	files []string

	// backlogs has patterns of the queues in which a release must have left undelivered records.
	backlogs []string

	// prepare configures the second program and sets up its sources.
	prepare func(*storageFixture)

	// sendNew sends data to the second program while its first requests have no response yet, so
	// this data overtakes every backlog that it does not wait for. It may be nil.
	sendNew func(*storageFixture)

	// want is everything that the second program must deliver, after the items in acceptedFile.
	want deliveries
}

// appliesTo reports whether a release writes the format of c.
func (c storageCase) appliesTo(release string) bool {
	isReplaced := c.until != "" && !isAtLeast(c.until, release)
	return isAtLeast(release, c.since) && !isReplaced
}

// storageCases returns the cases of all formats.
func storageCases() []storageCase {
	return slices.Concat(queueCases, otlpCases, positionCases, moduleCases, clusterCases,
		tenantCases, failingCases, windowCases, peerCases, foreachCases)
}

// The binary under test delivers all data that a release has left in testdata, exactly once
// and in order, and its sources continue at the stored positions.
func TestReleasedStorageIsRead(t *testing.T) {
	t.Parallel()
	commits := storageReleases
	if *writeStorage != "" {
		commits = []string{*writeStorage}
	}
	for _, commit := range commits {
		for _, c := range storageCases() {
			if !c.static || !c.appliesTo(commit) {
				continue
			}
			t.Run(commit+"/"+c.name, func(t *testing.T) {
				t.Parallel()
				archive := filepath.Join("testdata", "storage-"+commit, c.name+".zip")
				if *writeStorage != "" {
					generateStorage(t, c, buildRelease(t, commit), archive)
				}
				s := newStorageFixture(t)
				s.unpackStorage(archive)
				s.checkDelivery(c, "")
			})
		}
	}
}

// Some formats contain inodes, absolute paths or addresses, or expire. The release writes
// these during the test.
func TestReleasedStorageSurvivesUpgrade(t *testing.T) {
	forEachRelease(t, release020, func(t *testing.T, old release) {
		for _, c := range storageCases() {
			if !c.upgrade || !c.appliesTo(old.commit) {
				continue
			}
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				s := newStorageFixture(t)
				s.program = old.program
				c.write(s)
				s.checkFiles(c.files)
				s.checkBacklogs(c.backlogs)
				s.checkDelivery(c, "")
			})
		}
	})
}

// The release delivers the queues of the binary under test and continues at its positions.
func TestReleasedStorageSurvivesRollback(t *testing.T) {
	forEachRelease(t, oldestPeer, func(t *testing.T, old release) {
		for _, c := range storageCases() {
			if !c.rollback || !c.appliesTo(old.commit) {
				continue
			}
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				s := newStorageFixture(t)
				c.write(s)
				s.checkDelivery(c, old.program)
			})
		}
	})
}

// generateStorage lets program write the storage for c and saves it as a zip archive, without
// lock files and without the state of components that have the label "before".
func generateStorage(t *testing.T, c storageCase, program, archive string) {
	t.Helper()
	s := newStorageFixture(t)
	s.program = program
	c.write(s)
	s.checkFiles(c.files)
	s.checkBacklogs(c.backlogs)
	var out bytes.Buffer
	w, storage := zip.NewWriter(&out), os.DirFS(s.storage)
	s.must(fs.WalkDir(storage, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.HasSuffix(name, "lock") || strings.Contains(name, ".before/") {
			return err
		}

		data, err := readFileOrLink(storage, name)
		s.must(err)
		if bytes.Contains(data, []byte(s.dir)) {
			t.Fatalf("%s contains the temporary path %s", name, s.dir)
		}

		header := &zip.FileHeader{Name: name, Method: zip.Deflate}
		header.SetMode(e.Type() | 0o644)
		file, err := w.CreateHeader(header)
		s.must(err)
		_, err = file.Write(data)
		return err
	}))
	s.must(w.Close())
	writeFileWithParents(t, archive, out.Bytes())
}

// readFileOrLink returns the content of a file, or the target of a symbolic link.
func readFileOrLink(dir fs.FS, name string) ([]byte, error) {
	if target, err := fs.ReadLink(dir, name); err == nil {
		return []byte(target), nil
	}
	return fs.ReadFile(dir, name)
}

// unpackStorage extracts a zip archive into the storage path.
func (s *storageFixture) unpackStorage(archive string) {
	s.t.Helper()
	r, err := zip.OpenReader(archive)
	s.must(err)
	defer r.Close()

	for _, file := range r.File {
		data, err := fs.ReadFile(r, file.Name)
		s.must(err)

		path := filepath.Join(s.storage, file.Name)
		s.must(os.MkdirAll(filepath.Dir(path), 0o755))
		if file.Mode().Type() == fs.ModeSymlink {
			s.must(os.Symlink(string(data), path))
		} else {
			s.must(os.WriteFile(path, data, 0o644))
		}
	}
}

// writeFileWithParents writes a file and creates its directory.
func writeFileWithParents(t *testing.T, name string, data []byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, data, 0o644); err != nil {
		t.Fatal(err)
	}
}

// A storageFixture is a divvy and the backend of its exporters. Configurations find the
// address of both in the environment variable HOST, and the directory of the divvy in DIR.
type storageFixture struct {
	*fixture
	*divvy
	backend   *storageBackend
	inputPort int // of the receiver of divvy to which post sends
}

// newStorageFixture returns a fixture whose backend listens. Its divvy does not run yet.
func newStorageFixture(t *testing.T) *storageFixture {
	t.Helper()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	s := &storageFixture{fixture: fx, divvy: fx.newDivvy(), backend: startStorageBackend(fx), inputPort: 23500}
	s.args = []string{"--stability.level=experimental"}
	s.env = []string{"HOST=" + fx.host, "DIR=" + s.dir}
	return s
}

// must fails the test on an error.
func (s *storageFixture) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// checkDelivery runs program on the storage and compares its deliveries with c.want. An empty
// program is the binary under test.
func (s *storageFixture) checkDelivery(c storageCase, program string) {
	s.t.Helper()
	s.program = program
	s.backend.reset()
	s.restoreAccepted()
	c.prepare(s)
	defer func() {
		if diff := cmp.Diff(c.want.sortUnordered(), s.backend.listDeliveries().sortUnordered()); diff != "" {
			s.t.Errorf("deliveries (-want +got):\n%s", diff)
		}
	}()

	if c.sendNew == nil {
		s.start()
	} else {
		s.startWithNewData(c.sendNew)
	}
	s.waitForItems(c.want.countItems())
	s.stop() // the queues are drained, so duplicates have arrived too

	// A second run has no data to deliver, unless the first one has left the old data unchanged.
	s.start()
	s.stop()
}

// overtakeTime is the time that new data gets to overtake a backlog. It is twice the longest time
// for which the configurations of these tests let an item wait for a full request.
const overtakeTime = 500 * time.Millisecond

// startWithNewData starts divvy and calls send. The backend processes the requests from before that
// call only when the new data has had time to arrive.
func (s *storageFixture) startWithNewData(send func(*storageFixture)) {
	s.t.Helper()
	hold := &requestHold{released: make(chan struct{})}
	defer close(hold.released)

	s.backend.hold.Store(hold)
	s.start()
	s.waitUntil(storageTimeout, "divvy sends its backlog", hold.hasRequest.Load)
	s.backend.hold.Store(nil)

	send(s)
	s.wait(overtakeTime)
}

// waitForItems waits until the backend has accepted n items in total.
func (s *storageFixture) waitForItems(n int) {
	s.t.Helper()
	s.waitUntil(storageTimeout, "the backend accepts all items", func() bool {
		return s.backend.listDeliveries().countItems() >= n
	})
}

// findFiles returns the paths of the files below the storage path that match the pattern.
func (s *storageFixture) findFiles(pattern string) []string {
	s.t.Helper()
	names, err := filepath.Glob(filepath.Join(s.storage, pattern))
	s.must(err)
	return names
}

// waitForRecord waits until a matching file below the storage path contains the word. Snappy
// keeps the first occurrence of a word in a small record as it is.
func (s *storageFixture) waitForRecord(pattern, word string) {
	s.t.Helper()
	s.waitUntil(storageTimeout, pattern+" contains "+word, func() bool {
		return slices.ContainsFunc(s.findFiles(pattern), func(name string) bool {
			data, _ := os.ReadFile(name) // divvy may have deleted the file
			return bytes.Contains(data, []byte(word))
		})
	})
}

// checkFiles fails the test unless each pattern matches a file below the storage path.
func (s *storageFixture) checkFiles(patterns []string) {
	s.t.Helper()
	for _, pattern := range patterns {
		if len(s.findFiles(pattern)) == 0 {
			s.t.Fatalf("the release has not written %s", pattern)
		}
	}
}

// checkBacklogs fails the test unless each pattern matches a queue with undelivered records.
func (s *storageFixture) checkBacklogs(patterns []string) {
	s.t.Helper()
	for _, pattern := range patterns {
		if !s.hasRecord(pattern, func(queue.Entry) bool { return true }) {
			s.t.Fatalf("the release has left no record in %s", pattern)
		}
	}
}

// hasRecord reports whether a queue that matches the pattern has an undelivered record for which
// isWanted returns true. divvy must not run.
func (s *storageFixture) hasRecord(pattern string, isWanted func(queue.Entry) bool) bool {
	s.t.Helper()
	return slices.ContainsFunc(s.findFiles(pattern), func(dir string) bool {
		copied := filepath.Join(s.t.TempDir(), "queue") // opening a queue adds a segment
		s.must(os.CopyFS(copied, os.DirFS(dir)))
		q, err := queue.Open(queue.Config{FS: vfs.OS(), Dir: copied})
		s.must(err)
		defer q.Close()

		for entry, ok := q.TryNext(); ok; entry, ok = q.TryNext() {
			if isWanted(entry) {
				return true
			}
		}
		return false
	})
}

// A storageRequest is a request to the receiver of divvy.
type storageRequest struct {
	path, contentType, tenant string
	body                      []byte
}

// post sends a request to divvy, which must accept it.
func (s *storageFixture) post(r storageRequest) {
	s.t.Helper()
	url := fmt.Sprintf("http://%s:%d%s", s.host, s.inputPort, r.path)
	var resp *http.Response
	s.waitUntil(storageTimeout, "the receiver of divvy listens", func() bool {
		req, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, url, bytes.NewReader(r.body))
		s.must(err)
		req.Header.Set("Content-Type", r.contentType)
		if r.tenant != "" {
			req.Header.Set("X-Scope-OrgID", r.tenant)
		}
		resp, err = directTransport.RoundTrip(req)
		return err == nil
	})
	defer resp.Body.Close()
	if text, _ := io.ReadAll(resp.Body); resp.StatusCode/100 != 2 {
		s.t.Fatalf("post to %s: %s: %s", r.path, resp.Status, text)
	}
}

// useConfig returns a prepare function that only sets the configuration.
func useConfig(text string) func(*storageFixture) {
	return func(s *storageFixture) { s.configure(text) }
}

// storageTime returns a fixed time in the past plus the given seconds.
func storageTime(seconds int) time.Time {
	return time.Date(2026, time.January, 1, 0, 0, seconds, 123456789, time.UTC)
}
