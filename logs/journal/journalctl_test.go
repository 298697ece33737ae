package journal

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	writer     = "/usr/lib/systemd/systemd-journal-remote" // makes journal files from export format
	journalctl = "journalctl"
)

// A record is an entry as tests compare it: its cursor, and its fields in order of name.
type record struct {
	Cursor string
	Fields []string
}

func newRecord(cursor string, fields []string) record {
	slices.Sort(fields)
	return record{cursor, fields}
}

// parseExport reads systemd's export format.
func parseExport(t testing.TB, text []byte) []record {
	t.Helper()
	var out []record
	cursor, fields := "", []string(nil)
	for len(text) > 0 {
		line, rest, _ := bytes.Cut(text, []byte("\n"))
		text = rest
		name, value, plain := strings.Cut(string(line), "=")
		switch {
		case len(line) == 0:
			out = append(out, newRecord(cursor, fields))
			fields = nil
			continue
		case !plain:
			n := binary.LittleEndian.Uint64(text)
			value, text = string(text[8:][:n]), text[8+n+1:]
		}
		if name == "__CURSOR" {
			cursor = value
		} else if !strings.HasPrefix(name, "__") {
			fields = append(fields, name+"="+value)
		}
	}
	if fields != nil {
		out = append(out, newRecord(cursor, fields))
	}
	return out
}

func readWithJournalctl(t testing.TB, files ...string) []record {
	t.Helper()
	testenv.RequireIntegration(t, journalctl)
	if _, err := exec.LookPath(journalctl); err != nil {
		t.Skipf("there is no %s", journalctl)
	}
	args := []string{"--no-pager", "--quiet", "-o", "export"}
	for _, f := range files {
		args = append(args, "--file="+f)
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), journalctl, args...)
	cmd.Stderr = &stderr
	text, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, &stderr)
	}
	return parseExport(t, text)
}

// needWriter skips the test in short mode, or if systemd-journal-remote is missing.
func needWriter(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("it takes long")
	}
	testenv.RequireIntegration(t, writer)
	if _, err := os.Stat(writer); err != nil {
		t.Skipf("there is no %s: install systemd-journal-remote", writer)
	}
}

// writeJournal uses systemd to create a journal file from entries in export format.
func writeJournal(t testing.TB, name string, export []byte, env ...string) {
	t.Helper()
	needWriter(t)
	cmd := exec.CommandContext(t.Context(), writer, "-o", name, "-")
	if slices.Contains(env, "plain") {
		cmd.Args = append(cmd.Args, "--compress=no")
		env = slices.DeleteFunc(env, func(s string) bool { return s == "plain" })
	}
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdin = bytes.NewReader(export)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// A machine writes entries for tests.
type machine struct {
	rand   *rand.Rand
	id     string
	boot   string
	now    time.Time
	uptime time.Duration // since boot
	n      int
}

func newMachine(seed uint64, now time.Time) *machine {
	r := rand.New(rand.NewPCG(seed, 0))
	name := func() string { return fmt.Sprintf("%016x%016x", r.Uint64(), r.Uint64()) }
	return &machine{rand: r, id: name(), boot: name(), now: now, uptime: time.Hour}
}

// exportEntries returns n entries in export format, with text, binary, long, multi-line, shared,
// repeated and missing fields.
func (m *machine) exportEntries(n int) []byte {
	var b bytes.Buffer
	add := func(name string, value string) {
		if strings.ContainsFunc(value, func(r rune) bool { return r < ' ' }) {
			fmt.Fprintf(&b, "%s\n%s%s\n", name, binary.LittleEndian.AppendUint64(nil, uint64(len(value))), value)
			return
		}
		fmt.Fprintf(&b, "%s=%s\n", name, value)
	}
	for range n {
		step := time.Duration(m.rand.IntN(5000)+1) * time.Microsecond
		m.now = m.now.Add(step)
		m.uptime = m.uptime + step
		m.n = m.n + 1
		add("__REALTIME_TIMESTAMP", strconv.FormatInt(m.now.UnixMicro(), 10))
		add("__MONOTONIC_TIMESTAMP", strconv.FormatInt(m.uptime.Microseconds(), 10))
		add("_BOOT_ID", m.boot)
		add("_MACHINE_ID", m.id)
		add("_HOSTNAME", "host-"+m.id[:4])
		add("PRIORITY", strconv.Itoa(m.rand.IntN(8)))
		add("_SYSTEMD_UNIT", fmt.Sprintf("unit%d.service", m.rand.IntN(5)))
		add("_SOURCE_REALTIME_TIMESTAMP", strconv.FormatInt(m.now.UnixMicro()-17, 10))
		text := fmt.Sprintf("message %d <of> \"%s\"", m.n, m.id[:4])
		switch m.rand.IntN(10) {
		case 0:
			text += strings.Repeat(" long", 100+m.rand.IntN(3000))
		case 1:
			text += "\nwith a second line"
		case 2:
			add("TAG", "one")
			add("TAG", "two")
		case 3:
			add("COREDUMP", strings.Repeat("\x00\x01\xff", m.rand.IntN(30_000)))
		case 4:
			b.WriteString("\n")
			continue // without a message
		}
		add("MESSAGE", text)
		b.WriteString("\n")
	}
	return b.Bytes()
}

// exportTypicalEntries returns entries with the fields that a service on a server has.
func exportTypicalEntries(n int) []byte {
	var b bytes.Buffer
	for i := range n {
		at := epoch.Add(time.Duration(i) * time.Millisecond).UnixMicro()
		fmt.Fprintf(&b, "__REALTIME_TIMESTAMP=%d\n__MONOTONIC_TIMESTAMP=%d\n_BOOT_ID=%032x\n", at, 1e9+1000*i, 7)
		fmt.Fprintf(&b, "PRIORITY=%d\nSYSLOG_FACILITY=3\nSYSLOG_IDENTIFIER=app%d\n", 4+i%3, i%20)
		fmt.Fprintf(&b, "_SYSTEMD_UNIT=app%[1]d.service\n_SYSTEMD_CGROUP=/system.slice/app%[1]d.service\n_PID=%[1]d\n_COMM=app%[1]d\n_CMDLINE=/usr/bin/app%[1]d --serve\n", i%20)
		fmt.Fprintf(&b, "_UID=0\n_GID=0\n_TRANSPORT=stdout\n_CAP_EFFECTIVE=1ffffffffff\n_EXE=/usr/bin/app\n_SYSTEMD_SLICE=system.slice\n")
		fmt.Fprintf(&b, "_MACHINE_ID=%032x\n_HOSTNAME=server\n_RUNTIME_SCOPE=system\n_STREAM_ID=%032x\n", 8, i%20)
		fmt.Fprintf(&b, "MESSAGE=GET /api/items/%d 200 took %d us, sent %d bytes to 10.0.%d.%d and went on with the next request\n\n", i, i%977, i%65521, i%256, i%251)
	}
	return b.Bytes()
}

// readRecord returns the loaded entry of f.
func (f *file) readRecord(t testing.TB) record {
	t.Helper()
	var fields []string
	for _, offset := range f.fields {
		text, cut, err := f.readField(offset)
		if err != nil || cut {
			t.Errorf("%v: field at %d: %v, cut %v", f.cursor, offset, err, cut)
		}
		fields = append(fields, string(text))
	}
	return newRecord(f.cursor.String(), fields)
}

// readRecords returns all remaining entries of m.
func readRecords(t testing.TB, m *fileMerger) []record {
	t.Helper()
	var out []record
	for m.refresh(time.Now()) {
		for f := m.nextEntry(); f != nil; f = m.nextEntry() {
			out = append(out, f.readRecord(t))
		}
	}
	if m.damaged > 0 {
		t.Errorf("%d entries are damaged", m.damaged)
	}
	for _, err := range m.errs {
		t.Error(err)
	}
	return out
}

var epoch = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// Every way in which systemd writes files is read as journalctl reads it.
func TestFilesAreReadAsJournalctlDoes(t *testing.T) {
	for i, env := range [][]string{
		{"SYSTEMD_JOURNAL_COMPACT=1"},
		{"SYSTEMD_JOURNAL_COMPACT=0"},
		{"SYSTEMD_JOURNAL_COMPACT=0", "SYSTEMD_JOURNAL_KEYED_HASH=0", "plain"},
	} {
		t.Run(strings.Join(env, " "), func(t *testing.T) {
			dir := t.TempDir()
			name := filepath.Join(dir, "a.journal")
			writeJournal(t, name, newMachine(uint64(i), epoch).exportEntries(1000), env...)
			m := newFileMerger(dirScanner{roots: []string{dir}}, 0, position{})
			defer m.close()
			if diff := cmp.Diff(readWithJournalctl(t, name), readRecords(t, m)); diff != "" {
				t.Errorf("journalctl (-) and we (+) differ:\n%.3000s", diff)
			}
		})
	}
}

// The files of several machines are merged in the order of journalctl.
func TestMachinesAreMergedAsJournalctlDoes(t *testing.T) {
	dir := t.TempDir()
	var files []string
	for i := range 5 {
		name := filepath.Join(dir, fmt.Sprintf("%d.journal", i))
		files = append(files, name)
		writeJournal(t, name, newMachine(uint64(100+i), epoch.Add(time.Duration(i)*100*time.Millisecond)).exportEntries(300))
	}
	m := newFileMerger(dirScanner{roots: []string{dir}}, 0, position{})
	defer m.close()
	if diff := cmp.Diff(readWithJournalctl(t, files...), readRecords(t, m)); diff != "" {
		t.Errorf("journalctl (-) and we (+) differ:\n%.3000s", diff)
	}
}

// A long message is truncated, with every compression.
func TestLongMessagesAreCut(t *testing.T) {
	text := strings.Repeat("a stack trace without end ", 3<<20/26)
	entry := fmt.Sprintf("__REALTIME_TIMESTAMP=%d\n__MONOTONIC_TIMESTAMP=1\n_BOOT_ID=%032x\nMESSAGE=", epoch.UnixMicro(), 1)
	for name, s := range samples {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			writeJournal(t, filepath.Join(dir, "a.journal"), []byte(entry+text+"\n\n"+entry+"next\n\n"), s.env...)
			recompress(t, filepath.Join(dir, "a.journal"), s.compress)
			m := newFileMerger(dirScanner{roots: []string{dir}}, 0, position{})
			defer m.close()
			c := newConverter(labelsOf("job", "j"), nil, nil, false)
			var got []string
			for m.refresh(time.Now()) {
				for f := m.nextEntry(); f != nil; f = m.nextEntry() {
					line, _, _ := c.convertEntry(f.file, &f.cache, nil)
					got = append(got, string(line))
				}
			}
			if want := text[:maxField-len("MESSAGE=")]; len(got) != 2 || got[0] != want || got[1] != "next" || c.truncated != 1 || c.damaged != 0 {
				t.Errorf("%d lines, cut %d, damaged %d", len(got), c.truncated, c.damaged)
			}
		})
	}
}
