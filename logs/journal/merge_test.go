package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// Entries stay in order while journald writes to two files in turn.
func TestEntriesOfOneSourceComeInOrder(t *testing.T) {
	dir := t.TempDir()
	var files [2]*os.File
	for i := range files {
		f, err := os.Create(filepath.Join(dir, string(rune('a'+i))+".journal"))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if _, err := f.Write(buildAlternatingFile(t, i)); err != nil {
			t.Fatal(err)
		}
		files[i] = f
	}
	// setCount writes the entry count and the last number to a header.
	setCount := func(f *os.File, n, last uint64) error {
		_, err := f.WriteAt(binary.LittleEndian.AppendUint64(nil, last), 160)
		if err == nil {
			_, err = f.WriteAt(binary.LittleEndian.AppendUint64(nil, n), 152)
		}
		return err
	}
	for round := range 20 {
		if err := errors.Join(setCount(files[0], 0, 0), setCount(files[1], 0, 0)); err != nil {
			t.Fatal(err)
		}
		done := make(chan error, 1)
		go func() {
			var err error
			for n := uint64(0); n < 120 && err == nil; n++ {
				err = setCount(files[n%2], n/2+1, n+1)
			}
			done <- err
		}()
		m := newFileMerger(dirScanner{roots: []string{dir}}, 0, position{})
		var got []uint64
		for deadline := time.Now().Add(waitTimeout); len(got) < 120 && time.Now().Before(deadline); {
			m.refresh(time.Now())
			for f := m.nextEntry(); f != nil; f = m.nextEntry() {
				got = append(got, f.cursor.number)
			}
		}
		m.close()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		if len(got) != 120 || !slices.IsSorted(got) {
			t.Fatalf("round %d: got %d: %v", round, len(got), got)
		}
	}
}

// buildAlternatingFile returns a journal file with every second number of one source.
func buildAlternatingFile(t *testing.T, which int) []byte {
	t.Helper()
	b := bytes.Clone(loadSample(t, "regular.journal"))
	f, err := openFile(bytes.NewReader(loadSample(t, "regular.journal")))
	if err != nil {
		t.Fatal(err)
	}
	for n := uint64(0); f.nextEntry(); n++ {
		binary.LittleEndian.PutUint64(b[f.offset+16:], 2*n+uint64(which)+1)
	}
	b[24] = byte(which) // of the file's ID
	return b
}

// countMessages reads m to its end, and returns the number of messages.
func countMessages(t *testing.T, m *fileMerger, now time.Time) (n int) {
	t.Helper()
	for m.refresh(now) {
		for f := m.nextEntry(); f != nil; f = m.nextEntry() {
			n += len(messagesOf([]record{f.readRecord(t)}))
		}
	}
	return n
}

// A deleted file is read to its end, and then closed.
func TestDeletedFilesAreReadToTheirEnd(t *testing.T) {
	dir, want := createSampleDir(t, "compact", "regular")
	m := newFileMerger(dirScanner{roots: []string{dir}}, 0, position{})
	defer m.close()
	now := time.Now()
	if !m.refresh(now) {
		t.Fatal("no entries were found")
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if n := countMessages(t, m, now); n != len(want) {
		t.Errorf("%d messages; want %d", n, len(want))
	}
	m.refresh(now.Add(rescanInterval))
	m.refresh(now.Add(rescanInterval + missingTimeout))
	if m.countOpenFiles() != 0 || len(m.files) != 0 {
		t.Errorf("%d files are open, %d known", m.countOpenFiles(), len(m.files))
	}
}

// A file that is missing for a while, short or long, is not read again.
func TestFilesThatComeBackAreNotReadAgain(t *testing.T) {
	dir, want := createSampleDir(t, "compact", "regular")
	m := newFileMerger(dirScanner{roots: []string{dir}}, 0, position{})
	defer m.close()
	now := time.Now()
	if n := countMessages(t, m, now); n != len(want) {
		t.Errorf("%d messages; want %d", n, len(want))
	}
	for _, away := range []time.Duration{time.Second, time.Hour} {
		if err := os.Rename(dir, dir+".away"); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			now = now.Add(max(away, rescanInterval))
			if n := countMessages(t, m, now); n != 0 {
				t.Errorf("%d messages from missing files", n)
			}
		}
		if err := os.Rename(dir+".away", dir); err != nil {
			t.Fatal(err)
		}
		now = now.Add(rescanInterval)
		if n := countMessages(t, m, now); n != 0 || m.countOpenFiles() != 2 {
			t.Errorf("away for %v: %d messages again, %d files", away, n, m.countOpenFiles())
		}
	}
}

// Only the directory of this machine is read if it exists. Directories not named after a machine
// are ignored.
func TestScannerPrefersOwnMachineDirectory(t *testing.T) {
	own, other := strings.Repeat("a", 32), strings.Repeat("b", 32)
	root := t.TempDir()
	for _, name := range []string{own + "/system.journal", own + "/user-1@1.journal~", own + "/x.txt", other + "/system.journal", own + ".space/system.journal", "remote/r.journal"} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f := func(machine string, want ...string) {
		t.Helper()
		dir := dirScanner{roots: []string{root, filepath.Join(root, "none")}, machine: machine}
		got, errs := dir.listFiles(time.Now())
		for i := range want {
			want[i] = filepath.Join(root, want[i])
		}
		if !slices.Equal(got, want) || errs != nil {
			t.Errorf("%q: got %v, %v; want %v", machine, got, errs, want)
		}
	}
	f(own, own+"/system.journal", own+"/user-1@1.journal~")
	f("", own+"/system.journal", own+"/user-1@1.journal~", other+"/system.journal")
	f("uninitialized", own+"/system.journal", own+"/user-1@1.journal~", other+"/system.journal")
}
