package docker

import (
	"maps"

	"github.com/divvy-collector/divvy/internal/logs/positions"
)

// savePosition stores the position from which a container's log resumes after a restart.
func (s *Source) savePosition(id string, p *progress) {
	p.saving.Lock()
	defer p.saving.Unlock()
	s.reportSaveError(s.positions.Put(id, p.safePosition()))
}

// reportSaveError reports an error of the positions file, and logs it if it is new. A nil err
// clears it.
func (s *Source) reportSaveError(err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}

	s.mu.Lock()
	isNew := text != s.saveError
	s.saveError = text
	s.mu.Unlock()

	positions.ReportSave(s.conf.Flow.Ledger().Conditions(), s.conf.Dir, err)
	if isNew && text != "" {
		s.log.Error("cannot save positions: lines will be sent again after a restart", "err", text)
	}
}

// saveHeldPositions saves the positions of containers whose lines later stages were holding, and
// discards the progress of containers that are no longer followed.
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
