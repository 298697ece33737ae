package docker

import (
	"maps"
)

// savePosition writes down how far the log of a container need not be read again.
func (s *Source) savePosition(id string, p *progress) {
	p.saving.Lock()
	defer p.saving.Unlock()
	s.reportSaveError(s.positions.Put(id, p.safePosition()))
}

// reportSaveError logs that positions cannot be saved, once.
func (s *Source) reportSaveError(err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	s.mu.Lock()
	isNew := text != s.saveError
	s.saveError = text
	s.mu.Unlock()
	if isNew && text != "" {
		s.log.Error("cannot save positions: after a restart lines come again", "err", text)
	}
}

// saveHeldPositions saves positions of which later stages have held lines, and forgets the progress of
// containers that are followed no more.
func (s *Source) saveHeldPositions() {
	s.mu.Lock()
	all := maps.Clone(s.progress)
	s.mu.Unlock()
	for id, p := range all {
		if p.hasPendingLines() {
			s.savePosition(id, p)
			continue
		}
		s.mu.Lock()
		if s.followers[id] == nil {
			delete(s.progress, id)
		}
		s.mu.Unlock()
	}
}

// deletePosition drops the position of a container that was removed.
func (s *Source) deletePosition(f *follower) {
	f.progress.saving.Lock()
	defer f.progress.saving.Unlock()
	s.reportSaveError(s.positions.Drop(f.id))
}
