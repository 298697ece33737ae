package web

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// showLive streams the data that passes through a component, one line per item, sampled with the
// probability sampleProb (default 1). With q, it has only the lines that contain this text, in any
// case. The stream ends when live debugging is disabled, or the component is removed or replaced.
//
//	400  the probability is not between 0 and 1
//	403  live debugging is off
//	404  there is no such component, or it has no live data
func (s *Server) showLive(w http.ResponseWriter, r *http.Request) {
	probability, err := parseProbability(r.FormValue("sampleProb"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	id := r.PathValue("id")
	feed, err := s.cfg.Pipeline.FindFeed(id)
	if err != nil {
		status := http.StatusNotFound
		if errors.Is(err, pipeline.ErrLiveOff) {
			status = http.StatusForbidden
		}
		http.Error(w, err.Error(), status)
		return
	}

	filter := strings.ToLower(strings.TrimSpace(r.FormValue("q")))
	watcher := feed.WatchSelected(probability, func(line string) bool { return filter == "" || fleet.ContainsFold(line, filter) })
	defer watcher.Close()

	s.streamEvery(time.Second, w, r, func(out *itemStream) bool {
		lines, lost := watcher.Take()
		lines = s.removeHiddenMatches(lines, filter)
		for _, line := range lines {
			out.writeItem(status.HidePasswords(line))
		}

		// A number without lines would reveal matches in secrets. assets/stream.js recognises this text.
		if lost > 0 && len(lines) > 0 {
			out.writeItem(fmt.Sprintf("(%d more came faster than they can be shown; lower the sample rate)", lost))
		}

		current, _ := s.cfg.Pipeline.FindFeed(id) // nil after an error
		return current == feed
	})
}

// removeHiddenMatches removes the lines that contain filter only in a secret, which a client could
// otherwise guess piece by piece. The watcher cannot do this, because masking may read files.
func (s *Server) removeHiddenMatches(lines []string, filter string) []string {
	if filter == "" {
		return lines
	}

	return slices.DeleteFunc(lines, func(line string) bool {
		shown := s.cfg.Secrets.Mask([]byte(status.HidePasswords(line)))
		return !fleet.ContainsFold(string(shown), filter)
	})
}

// parseProbability parses a probability; "" is 1.
func parseProbability(text string) (float64, error) {
	if text == "" {
		return 1, nil
	}

	p, err := strconv.ParseFloat(text, 64)
	if err != nil || !(p >= 0 && p <= 1) {
		return 0, fmt.Errorf("sampleProb %q is not a probability: use a number from 0 to 1", text)
	}
	return p, nil
}
