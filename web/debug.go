package web

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// showLive streams the data that passes through a component, one line per item, sampled with the
// probability sampleProb (default 1). The stream ends when live debugging is disabled or the
// component is removed.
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
	watcher, err := s.cfg.Pipeline.Watch(id, probability)
	if err != nil {
		status := http.StatusNotFound
		if errors.Is(err, pipeline.ErrLiveOff) {
			status = http.StatusForbidden
		}
		http.Error(w, err.Error(), status)
		return
	}
	defer watcher.Close()

	s.streamEvery(time.Second, w, r, func(out *itemStream) bool {
		lines, lost := watcher.Take()
		for _, line := range lines {
			out.writeItem(status.HidePasswords(line))
		}
		if lost > 0 {
			out.writeItem(fmt.Sprintf("(%d more came faster than they can be shown; lower the sample rate)", lost))
		}

		_, exists := s.cfg.Pipeline.Component(id)
		return exists && s.cfg.Pipeline.LiveShown()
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
