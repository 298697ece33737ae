package sdguard

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
)

// SkippedKey is the attribute of a log record with the number of entries that a discoverer has left out.
const SkippedKey = "skipped"

// LogSkipped reports the entries of a list that a discoverer has left out, if any. With the level of an
// error, the component becomes unhealthy; a warning suits entries that their owner cannot correct.
func LogSkipped(log *slog.Logger, level slog.Level, list string, reasons []string) {
	if len(reasons) == 0 {
		return
	}

	const maxNamed = 3 // a generated list may have the same fault in each entry
	text := strings.Join(reasons[:min(len(reasons), maxNamed)], "; ")
	if len(reasons) > maxNamed {
		text += fmt.Sprintf("; and %d more", len(reasons)-maxNamed)
	}
	log.Log(context.Background(), level, "skipping entries; the others are used",
		"err", fmt.Sprintf("skipped in %s: %s", list, text), SkippedKey, len(reasons))
}
