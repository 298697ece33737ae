package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
)

const (
	// pageReleaseDelay lets the components start first, since much of their code runs only then.
	pageReleaseDelay = 5 * time.Second

	// pageReleaseInterval is much longer than scrape intervals. Resident memory therefore nearly always
	// includes the pages that the pipeline needs, and the page faults after a release are rare.
	pageReleaseInterval = 10 * time.Minute
)

// releasePages lowers the resident memory until ctx ends. A running pipeline needs a small part of the binary,
// but the initializers of the linked packages touch most of it, and a profile touches its symbol tables.
func releasePages(ctx context.Context, log *slog.Logger) {
	for delay := pageReleaseDelay; backoff.Sleep(ctx, delay); delay = pageReleaseInterval {
		if err := unmapProgramPages(); err != nil {
			log.Debug("cannot release the pages of the binary", "err", err)
			return
		}
	}
}
