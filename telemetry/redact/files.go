package redact

import (
	"maps"
	"os"

	"github.com/divvy-collector/divvy/base/charset"
)

const maxFileBytes = 64 << 10

// A credentialFile has the secrets of a file such as bearer_token_file. Clients read it for every
// request, so each call of Mask checks whether it has changed.
type credentialFile struct {
	info     os.FileInfo // of the latest version; nil: none was read
	versions history
}

// reload reads the file if it has changed, and reports whether it has. The component itself
// reports a file that cannot be read.
func (f *credentialFile) reload(path string) bool {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > maxFileBytes {
		return false
	}
	if os.SameFile(info, f.info) && info.Size() == f.info.Size() && info.ModTime().Equal(f.info.ModTime()) {
		return false
	}

	content, err := charset.ReadStream(path)
	if err != nil {
		return false
	}

	var found findings
	found.addSecret(string(content))
	f.info = info
	f.versions = f.versions.add(found.secrets)
	return true
}

func (s *Set) addFilesLocked(paths []string) {
	for _, path := range paths {
		if s.files[path] == nil {
			s.files[path] = &credentialFile{}
		}
	}
}

func (s *Set) removeUnusedFilesLocked() {
	used := map[string]bool{}
	for _, c := range s.components {
		for _, path := range c.files {
			used[path] = true
		}
	}
	maps.DeleteFunc(s.files, func(path string, _ *credentialFile) bool { return !used[path] })
}
