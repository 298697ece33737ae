package docker

import (
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/testkit/dockerfake"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// Podman reports whole seconds, so lines of two runs of a container can have the same timestamp.
func TestRestartWithinOneTimestampLosesNoLines(t *testing.T) {
	for _, terminal := range []bool{false, true} {
		for _, ending := range []string{"\n", ""} {
			t.Run(fmt.Sprintf("terminal=%v,ending=%q", terminal, ending), func(t *testing.T) {
				d := dockerfake.Start(t)
				disk := vfs.NewMem()
				r := newReceiver()
				d.Create("a", terminal, nil)
				d.Write("a", dockerfake.Stdout, 10e9, "bye"+ending)
				s := startSource(t, d, disk, r, "a")
				r.await(t, "a/out", "bye")
				s.Update(Settings{Client: s.settings.Load().Client, Next: r, Every: testTimeout})
				eventually(t, func() bool { return len(s.Statuses()) == 0 }) // the log was read to its end
				s.stop()

				d.Run("a")
				d.Write("a", dockerfake.Stdout, 10e9, "hello\n")
				d.Write("a", dockerfake.Stdout, 11e9, "last\n")
				startSource(t, d, disk.Crash(), r, "a")
				eventually(t, func() bool { return slices.Contains(r.copyLines("a/out"), "last") })
				if got, want := r.copyLines("a/out"), []string{"bye", "hello", "last"}; !slices.Equal(got, want) {
					t.Errorf("got %q; want %q", got, want)
				}
			})
		}
	}
}

// longID has the length of Docker's IDs.
var longID = strings.Repeat("a", 64)

// A memoryLog is the log of one container, which is read without a daemon.
type memoryLog struct {
	terminal bool
	times    []int64
	messages []string // as in a response
	disk     *vfs.Mem
	sink     *receiver
}

func newMemoryLog(terminal bool) *memoryLog {
	return &memoryLog{terminal: terminal, disk: vfs.NewMem(), sink: newReceiver()}
}

// writeLine appends text and its ending, which is a newline or empty.
func (m *memoryLog) writeLine(stream int, at int64, text, ending string) {
	parts := splitFragments(text)
	parts[len(parts)-1] += ending
	for _, part := range parts {
		message := formatTimestamp(at) + part
		if !m.terminal {
			message = encodeFrame(byte(stream+1), message)
		}
		m.times, m.messages = append(m.times, at), append(m.messages, message)
	}
}

// readAfterRestart reads the log from the stored position, then releases all held lines and returns
// the new stored position.
func (m *memoryLog) readAfterRestart(t *testing.T, ended bool) position {
	t.Helper()
	s := New(Config{Next: m.sink, Log: slog.New(slog.DiscardHandler)})
	var err error
	m.disk = m.disk.Crash()
	if s.positions, err = openPositions(m.disk, "dir"); err != nil {
		t.Fatal(err)
	}
	f := s.newFollower(longID, nil, newProgress(longID, getPosition(s.positions, longID)))
	f.target.Store(&targetsOf("a")[0])
	first, _ := slices.BinarySearch(m.times, f.progress.acceptedPosition().startTime())
	body := strings.Join(m.messages[first:], "")
	inTwoParts := io.MultiReader(strings.NewReader(body[:len(body)/2]), strings.NewReader(body[len(body)/2:]))
	if _, err := f.readLog(t.Context(), t.Context(), inTwoParts, readOptions{terminal: m.terminal, ended: ended}); err != nil {
		t.Fatal(err)
	}
	for _, e := range m.sink.held {
		e.Origin.Release(e.At)
	}
	m.sink.held = nil
	f.savePosition()
	return getPosition(s.positions, longID)
}

// A stage such as multiline holds the last line beyond the end of the response.
func TestLineAfterHeldUnterminatedLineIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemoryLog(true)
		m.sink.hold = true
		m.writeLine(stdout, 10e9+1, "$ ", "")
		if got := m.readAfterRestart(t, true); got.From != 10e9+2 {
			t.Errorf("From is %d; earlier builds need it to be just after the line", got.From)
		}
		m.writeLine(stdout, 70e9+1, "hello", "\n")
		m.readAfterRestart(t, false)
		m.sink.await(t, "a/out", "$ ", "hello")
	})
}

// A container may start between the requests for its state and for its log.
func TestRestOfLineThatSeemedCompleteIsRead(t *testing.T) {
	for _, terminal := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m, start := newMemoryLog(terminal), strings.Repeat("x", fragmentBytes)
			m.writeLine(stdout, 10e9+1, start, "")
			m.readAfterRestart(t, true)
			m.writeLine(stdout, 10e9+1, "rest", "\n")
			m.readAfterRestart(t, false)
			m.sink.await(t, "a/out", start, "rest")
		})
	}
}

// Some daemons give each fragment its own timestamp, which the next line may share.
func TestLineAfterSplitLineIsNotDuplicated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, start := newMemoryLog(false), strings.Repeat("x", fragmentBytes)
		m.writeLine(stdout, 10e9, start, "")
		m.writeLine(stdout, 11e9, "rest", "\n")
		m.writeLine(stdout, 11e9, "next", "\n")
		m.readAfterRestart(t, false)
		m.readAfterRestart(t, false)
		m.sink.await(t, "a/out", start+"rest", "next")
	})
}

// The positions of c98868d have no offset, so it is added when the stopped container is read again.
func TestUpgradeAfterUnterminatedLineLosesNoLines(t *testing.T) {
	for _, terminal := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m := newMemoryLog(terminal)
			m.writeLine(stdout, 10e9, "bye", "")
			file, err := openPositions(m.disk, "dir")
			if err != nil {
				t.Fatal(err)
			}
			if err := file.Put(longID, position{From: 7e9, Streams: [numStreams]streamPosition{{Time: 10e9, Lines: 1}}}); err != nil {
				t.Fatal(err)
			}
			m.readAfterRestart(t, true)
			m.writeLine(stdout, 10e9, "hello", "\n")
			m.readAfterRestart(t, false)
			m.sink.await(t, "a/out", "hello")
		})
	}
}

// A request that started at the second part of a joined line would show one line more than was counted.
func TestLinesAfterJoinedLineAreNotDuplicated(t *testing.T) {
	for _, ending := range []string{"\n", ""} {
		synctest.Test(t, func(t *testing.T) {
			m := newMemoryLog(true)
			m.writeLine(stdout, 10e9, "bye", "")
			m.writeLine(stdout, 20e9, "hello", "\n")
			m.writeLine(stdout, 20e9, "last", ending)
			m.readAfterRestart(t, true)
			m.writeLine(stdout, 30e9, "again", "\n")
			m.readAfterRestart(t, false)
			m.sink.await(t, "a/out", "bye"+formatTimestamp(20e9)+"hello", "last", "again")
		})
	}
}

// runCrashLoop writes lines with few distinct timestamps, and returns them by stream. The container
// often stops within a line, and the log is then read with the probability seenStops.
func runCrashLoop(t *testing.T, seed uint64, seenStops float64) (*receiver, map[string][]string) {
	r, m := rand.New(rand.NewPCG(seed, 3)), newMemoryLog(seed%2 == 0)
	want, now := map[string][]string{}, int64(1e18)
	for i := range 40 {
		now += r.Int64N(2) * r.Int64N(5) * 1e9
		stream, key := stdout, "a/out"
		if !m.terminal && r.IntN(3) == 0 {
			stream, key = stderr, "a/err"
		}
		line := fmt.Sprintf("<%d %s>", i, formatTimestamp(now)) // a timestamp in the text is not a separator
		if r.IntN(8) == 0 {
			line += strings.Repeat("x", fragmentBytes*(1+r.IntN(2))-len(line)+r.IntN(3)-1)
		}
		want[key] = append(want[key], line)
		m.sink.hold = r.IntN(4) == 0
		if r.IntN(3) == 0 {
			m.writeLine(stream, now, line, "")
			if r.Float64() < seenStops {
				m.readAfterRestart(t, true)
			}
		} else {
			m.writeLine(stream, now, line, "\n")
		}
		if r.IntN(3) == 0 {
			m.readAfterRestart(t, r.IntN(2) == 0)
		}
	}
	m.readAfterRestart(t, true)
	return m.sink, want
}

func TestCrashLoopDeliversEachLineOnce(t *testing.T) {
	for seed := range testenv.Pick[uint64](100, 5000) {
		synctest.Test(t, func(t *testing.T) {
			sink, want := runCrashLoop(t, seed, 1)
			for key, lines := range want {
				if got := sink.copyLines(key); !slices.Equal(got, lines) {
					t.Fatalf("seed %d, %s: %s", seed, key, difference(got, lines))
				}
			}
		})
	}
}

// An unterminated line may be joined with the next one if the log was not read between the two.
func TestUnseenStopsLoseNoLines(t *testing.T) {
	for seed := range testenv.Pick[uint64](100, 5000) {
		synctest.Test(t, func(t *testing.T) {
			sink, want := runCrashLoop(t, seed, 0.5)
			for key, lines := range want {
				got := strings.Join(sink.copyLines(key), "\n")
				for _, line := range lines {
					if start, _, _ := strings.Cut(line, " "); !strings.Contains(got, start+" ") {
						t.Fatalf("seed %d, %s: %.40s is missing", seed, key, line)
					}
				}
			}
		})
	}
}
