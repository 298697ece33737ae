package docker

import (
	"maps"
)

// save writes down how far the log of a container need not be read again.
func (s *Source) save(id string, p *progress) {
	p.saving.Lock()
	defer p.saving.Unlock()
	s.disk(s.positions.Put(id, p.settle()))
}

// disk logs that positions cannot be saved, once.
func (s *Source) disk(err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	s.mu.Lock()
	isNew := text != s.unsaved
	s.unsaved = text
	s.mu.Unlock()
	if isNew && text != "" {
		s.log.Error("cannot save positions: after a restart lines come again", "err", text)
	}
}

// settle saves positions of which later stages have held lines, and forgets the progress of
// containers that are followed no more.
func (s *Source) settle() {
	s.mu.Lock()
	all := maps.Clone(s.progress)
	s.mu.Unlock()
	for id, p := range all {
		if p.waits() {
			s.save(id, p)
			continue
		}
		s.mu.Lock()
		if s.followers[id] == nil {
			delete(s.progress, id)
		}
		s.mu.Unlock()
	}
}

// forget drops the position of a container that was removed.
func (s *Source) forget(f *follower) {
	f.progress.saving.Lock()
	defer f.progress.saving.Unlock()
	s.disk(s.positions.Drop(f.id))
}
