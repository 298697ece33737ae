package journal

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// A flushReader reads the journals below a root directory and collects their messages.
type flushReader struct {
	t        *testing.T
	root     string
	merge    *fileMerger
	now      time.Time
	messages []string
}

func newFlushReader(t *testing.T, root string) *flushReader {
	r := &flushReader{t: t, root: root, merge: newFileMerger(newSystemScanner(root, ""), 0, position{}), now: time.Now()}
	t.Cleanup(func() { r.merge.close() })
	return r
}

// readEntries reads up to limit entries, or all if limit is negative.
func (r *flushReader) readEntries(limit int) {
	r.now = r.now.Add(rescanInterval)
	for limit != 0 && r.merge.refresh(r.now) {
		for ; limit != 0; limit-- {
			f := r.merge.nextEntry()
			if f == nil {
				break
			}
			r.messages = append(r.messages, messagesOf([]record{f.readRecord(r.t)})...)
		}
	}
}

// restart continues from the stored form of the position.
func (r *flushReader) restart() {
	p, err := decodePosition(string(r.merge.position().encode()))
	if err != nil {
		r.t.Fatal(err)
	}
	r.merge.close()
	r.merge = newFileMerger(newSystemScanner(r.root, ""), 0, p)
}

// writeEntries writes a journal file with one entry for each word. A word is the message; its
// digit is the entry's time. The entries are numbered from first.
func writeEntries(t *testing.T, name string, source byte, first uint64, words string) {
	t.Helper()
	var export bytes.Buffer
	for word := range strings.FieldsSeq(words) {
		at := int64(word[0])
		fmt.Fprintf(&export, "__REALTIME_TIMESTAMP=%d\n__MONOTONIC_TIMESTAMP=%d\n_BOOT_ID=%032x\nMESSAGE=%s\n\n", epoch.UnixMicro()+at, at, 7, word)
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	writeJournal(t, name, export.Bytes())
	b := readFile(t, name)
	f, err := openFile(bytes.NewReader(bytes.Clone(b)))
	if err != nil {
		t.Fatal(err)
	}
	for n := first; f.nextEntry(); n++ {
		binary.LittleEndian.PutUint64(b[f.offset+16:], n)
		binary.LittleEndian.PutUint64(b[160:], n)
	}
	copy(b[72:88], bytes.Repeat([]byte{source}, 16))
	if err := os.WriteFile(name, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

var (
	runtimeDir    = "run/log/journal/" + strings.Repeat("a", 32)
	persistentDir = "var/log/journal/" + strings.Repeat("a", 32)
)

// Each entry is returned once, wherever the cursor is at the flush and wherever divvy restarts.
func TestFlushedEntriesAreReadOnce(t *testing.T) {
	const before, all = "1a 2a 2b 2c 3a 4a 4b", "1a 2a 2b 2c 3a 4a 4b 5a 5b"
	for name, target := range map[string]byte{"new source": 2, "same source": 1} {
		files := t.TempDir()
		writeEntries(t, filepath.Join(files, runtimeDir, "system.journal"), 1, 1, before)
		writeEntries(t, filepath.Join(files, persistentDir, "system.journal"), target, 8, all)
		f := func(cursor int, restart, deleted bool) {
			t.Helper()
			root := t.TempDir()
			link := func(dir string) {
				if err := os.Symlink(filepath.Join(files, dir), filepath.Join(root, dir)); err != nil {
					t.Fatal(err)
				}
			}
			link("run")
			r := newFlushReader(t, root)
			r.readEntries(cursor)
			link("var")
			if deleted {
				if err := os.Remove(filepath.Join(root, "run")); err != nil {
					t.Fatal(err)
				}
			}
			for range 12 {
				if restart {
					r.restart()
				}
				r.readEntries(1)
			}
			if got := strings.Join(r.messages, " "); got != all {
				t.Errorf("%s, flush after %d entries, restart %t, deleted %t: got %s", name, cursor, restart, deleted, got)
			}
		}
		for cursor := 2; cursor <= 7; cursor++ {
			f(cursor, false, false)
			f(cursor, false, true)
			f(cursor, true, false)
			f(cursor, true, true)
		}
	}
}

// A late entry of the same boot is not a copy if it is in another journal.
func TestLateEntriesOfOtherJournalsAreRead(t *testing.T) {
	f := func(first, second string) {
		t.Helper()
		root := t.TempDir()
		writeEntries(t, filepath.Join(root, first), 1, 1, "3a")
		r := newFlushReader(t, root)
		r.readEntries(-1)
		writeEntries(t, filepath.Join(root, second), 2, 1, "1b 2b")
		r.restart()
		r.readEntries(-1)
		if got := strings.Join(r.messages, " "); got != "3a 1b 2b" {
			t.Errorf("%s, then %s: got %s", first, second, got)
		}
	}
	f(persistentDir+"/user-1000.journal", persistentDir+"/system.journal")
	f(runtimeDir+"/system.journal", persistentDir+"/user-1000.journal")
	f(runtimeDir+"/system.journal", "var/log/journal/"+strings.Repeat("b", 32)+"/system.journal")
}

// journaldScript runs journald with $1 as its /run and /var/log, and then each line of the input.
const journaldScript = `set -e
mkdir -p "$1/run/systemd/journald.conf.d" "$1/var/log/journal"
printf '[Journal]\nReadKMsg=no\nAudit=\nForwardToWall=no\nRateLimitBurst=0\n' >"$1/run/systemd/journald.conf.d/test.conf"
printf '%032d\n' 1 >"$1/machine-id"
mount --bind "$1/machine-id" /etc/machine-id
mount --bind "$1/run" /run
mount --bind "$1/var/log" /var/log
if [ -e /dev/kmsg ]; then mount --bind /dev/null /dev/kmsg; fi
/usr/lib/systemd/systemd-journald >&2 &
trap "kill $!; wait" EXIT
timeout 20 sh -c 'until journalctl --sync 2>/dev/null; do sleep 0.05; done'
while read -r command; do eval "$command" >&2 </dev/null; echo done; done
`

// startJournald runs journald in its own namespaces. The returned function runs a command there.
func startJournald(t *testing.T, root string) func(command string) {
	t.Helper()
	needWriter(t)
	probe := "test -x /usr/lib/systemd/systemd-journald && mount --bind /etc/machine-id /etc/machine-id"
	if out, err := exec.CommandContext(t.Context(), "unshare", "--mount", "--net", "sh", "-c", probe).CombinedOutput(); err != nil {
		t.Skipf("cannot run journald in a mount namespace: %v: %s", err, out)
	}
	cmd := exec.Command("unshare", "--mount", "--net", "sh", "-c", journaldScript, "sh", root)
	cmd.Stderr = t.Output()
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = stdin.Close()
		_ = cmd.Wait()
	})
	replies := bufio.NewScanner(stdout)
	return func(command string) {
		t.Helper()
		if _, err := fmt.Fprintln(stdin, command); err != nil || !replies.Scan() {
			t.Fatalf("%s failed: %v", command, err)
		}
	}
}

func TestEntriesAreReadOnceAcrossFlushesOfJournald(t *testing.T) {
	root := t.TempDir()
	runCommand := startJournald(t, root)
	var want []string
	logLines := func() {
		first := len(want)
		for i := range 100 {
			want = append(want, fmt.Sprint("line ", first+i))
		}
		runCommand(fmt.Sprintf("seq -f 'line %%g' %d %d | systemd-cat", first, first+99))
		runCommand(fmt.Sprintf(`timeout 20 sh -c 'until journalctl -q -o cat | grep -qx "line %d"; do sleep 0.05; done'`, first+99))
	}
	running, restarted := newFlushReader(t, root), newFlushReader(t, root)
	for range 2 {
		logLines()
		running.readEntries(-1)
		restarted.readEntries(50)
		runCommand("journalctl --flush")
		logLines()
		running.readEntries(-1)
		restarted.restart()
		restarted.readEntries(-1)
		runCommand("journalctl --relinquish-var")
	}
	for name, r := range map[string]*flushReader{"running": running, "restarted": restarted} {
		got := slices.DeleteFunc(r.messages, func(m string) bool { return !strings.HasPrefix(m, "line ") })
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %d lines, want %d: %q", name, len(got), len(want), got)
		}
	}
}
