package filematch

import (
	"log/slog"
	"path/filepath"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs/positions"
)

// catchUpTime is how long the files that have aged during a downtime stay listed. A source opens them
// within that time, and then reads them to their end. It is also the interval of writes to scannedName.
const catchUpTime = 10 * time.Minute

// scannedName is the file in Config.Dir with the time of a recent scan.
const scannedName = "scanned.v1"

// An ageClock gives the time against which the age of files is measured. After a start that is the time at
// which the previous process ran, so that Config.OlderThan skips no file that has changed since.
type ageClock struct {
	started  time.Time // of the first scan with a limit on the age
	previous time.Time // stored before that; zero: nothing was
	saved    time.Time // when the next interval of writes began
}

// advance returns the time for a scan that begins now.
func (a *ageClock) advance(c Config, now time.Time, log *slog.Logger) time.Time {
	if c.OlderThan <= 0 || c.Dir == "" {
		return now
	}

	name := filepath.Join(c.Dir, scannedName)
	if a.started.IsZero() {
		a.started = now
		a.previous, _ = positions.ReadTime(vfs.OS(), name)
	}

	isCatchingUp := !a.previous.IsZero() && now.Sub(a.started) < catchUpTime
	if isCatchingUp && a.previous.Before(now) {
		return a.previous
	}

	if now.Sub(a.saved) >= catchUpTime {
		a.saved = now
		if err := positions.WriteTime(vfs.OS(), name, now); err != nil {
			log.Warn("cannot save the time of the last scan", "err", err)
		}
	}
	return now
}
