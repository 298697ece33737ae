package redact

import (
	"context"
	"os"
	"slices"
	"time"
)

const (
	fileInterval = 5 * time.Second
	maxFileBytes = 64 << 10
)

// WatchFiles reads the credential files of all components again and again until ctx is done,
// because they can be created or rotated without a reload.
func (s *Set) WatchFiles(ctx context.Context) {
	for tick := time.Tick(fileInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		for o, found := range s.listFileOwners() {
			secrets := found.readFiles() // without the lock, which every line of the log needs
			s.mu.Lock()
			if o.addVersion(secrets) {
				s.matcher = nil
			}
			s.mu.Unlock()
		}
	}
}

func (s *Set) listFileOwners() map[*owner]findings {
	s.mu.Lock()
	defer s.mu.Unlock()
	owners := map[*owner]findings{}
	for _, o := range s.owners {
		if len(o.files) > 0 {
			owners[o] = o.findings
		}
	}
	return owners
}

// readFiles returns the secrets of the arguments and those in their files. The component itself
// reports a file that cannot be read.
func (f findings) readFiles() []string {
	all := findings{secrets: slices.Clone(f.secrets)}
	for _, path := range f.files {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Size() <= maxFileBytes {
			content, _ := os.ReadFile(path)
			all.addSecret(string(content))
		}
	}
	slices.Sort(all.secrets)
	return slices.Compact(all.secrets)
}
