package docker

import "maps"

// savePosition stores the position from which a container's log resumes after a restart.
func (s *Source) savePosition(id string, p *progress) {
	p.saving.Lock()
	defer p.saving.Unlock()
	s.reportSaveError(s.positions.Put(id, p.safePosition()))
}

// reportSaveError reports an error of the positions file. A nil err clears it.
func (s *Source) reportSaveError(err error) {
	s.saves.Report(s.conf.Flow.Ledger().Conditions(), s.log, s.conf.Dir, err)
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
