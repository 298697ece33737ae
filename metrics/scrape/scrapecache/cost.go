package scrapecache

import (
	"errors"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/base/memory"
)

// ErrSlow reports that a page was not read by Visit.Deadline.
var ErrSlow = errors.New("deadline exceeded while the page was parsed")

// Reading the clock costs as much as a known line, so it is read after this many bytes. An entry counts
// as entryWorkBytes besides its text.
const (
	clockWorkBytes = 32 << 10
	entryWorkBytes = 256
)

// A costMeter bounds the time and the temporary memory that the parsing of one page takes.
type costMeter struct {
	deadline  time.Time // zero: none
	workBytes int       // since the clock was read

	maxBytes int64 // of the body
	reserved memory.Reservation
}

// newCostMeter returns a meter whose reservation the caller must release.
func (v *Visit) newCostMeter(deadline time.Time) costMeter {
	return costMeter{
		deadline: deadline,
		maxBytes: v.Rules.Limits.MaxBody(),
		reserved: v.Budget.ReserveForScrape(),
	}
}

func (v *Visit) newSlowError() error {
	return fmt.Errorf("%w (scrape_timeout: %s)", ErrSlow, v.Target.Timeout)
}

// countWork counts one entry of the given size, and checks the deadline from time to time.
func (m *costMeter) countWork(bytes int) error {
	m.workBytes += entryWorkBytes + bytes
	if m.workBytes < clockWorkBytes {
		return nil
	}
	return m.checkDeadline()
}

func (m *costMeter) checkDeadline() error {
	m.workBytes = 0
	if !m.deadline.IsZero() && time.Until(m.deadline) < 0 {
		return ErrSlow
	}
	return nil
}

// reserve replaces the reservation of an earlier pass.
func (m *costMeter) reserve(bytes int) error {
	// Without a memory limit, the budget admits everything.
	if limit := max(m.maxBytes, defaultMaxBodyBytes); int64(bytes) > limit {
		return fmt.Errorf("parsing the page would take %d MiB; the limit is %d MiB", bytes>>20, limit>>20)
	}
	if bytes <= smallPageBytes {
		return nil
	}

	m.reserved.Release()
	return m.reserved.Grow(bytes)
}
