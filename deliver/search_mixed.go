package deliver

import (
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/base/vfs"
)

// mixedFile in the queue's directory has the time of a mixedState, in the format of RFC 3339. It is only a
// hint, and is ignored if it is invalid.
const mixedFile = "mixed.v1"

// A mixedState records when a search last found valid series among many invalid ones of a target. While
// that is recent, a rejected sample of series says little about the others. The state survives a restart,
// because an interrupted search leaves a few unsent series among many that the receiver rejects as repeated.
//
// It is safe for concurrent use.
type mixedState struct {
	fs   vfs.FS
	path string
	at   syncs.AtomicTime
}

func loadMixedState(fs vfs.FS, path string) *mixedState {
	m := &mixedState{fs: fs, path: path}

	text, _ := atomicfile.Read(fs, path) // usually there is none
	if at, err := time.Parse(time.RFC3339, string(text)); err == nil {
		m.at.Store(at)
	}
	return m
}

func (m *mixedState) record() {
	if m.at.StoreIfOlder(minSuspectBackoff) {
		_ = atomicfile.WriteUnsynced(m.fs, m.path, time.Now().AppendFormat(nil, time.RFC3339))
	}
}

// isRecent reports whether the suspects of that search may still exist.
func (m *mixedState) isRecent() bool { return time.Since(m.at.Load()) < suspectTTL }
