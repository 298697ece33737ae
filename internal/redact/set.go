// Package redact masks the secrets of the configuration in the text that divvy shows or logs.
// It works by value, so it also finds a password in the error message of a library.
//
// Limitations: a secret is found as it is, in the usual escapes and in base64, but not if it was
// encoded otherwise. Only a long token is also found if it was cut. A secret of less than
// minLength bytes is not masked, nor a plain word that the pages use anyway, since the masks would
// give it away. Types and names still hide such arguments.
package redact

import (
	"maps"
	"slices"
	"strings"
	"sync"
)

const (
	mask      = "(redacted)"
	minLength = 5

	// wordLength is the length up to which a secret is not masked inside a longer word.
	wordLength = 11

	// maxVersions is the number of sets of secrets that are kept for one owner. An older one may
	// still be in use after a failed reload, or be part of an error that is still shown.
	maxVersions = 8
)

// commonWords are weak passwords that also occur in the pages, the API and the log.
var commonWords = strings.Fields(`alloy block class component config divvy error false health label labels level
	message metrics password prometheus public redacted secret state status string target token value`)

// A Set has the secrets of all components. It is safe for concurrent use. A nil Set masks nothing.
type Set struct {
	mu      sync.Mutex
	owners  map[string]*owner
	files   map[string]*credentialFile // by path
	matcher *matcher                   // nil: to be computed
}

type owner struct {
	versions [][]string // the latest is last
	words    []string   // of its arguments that are no secrets
	files    []string   // paths of its credentials
}

// NewSet returns an empty Set.
func NewSet() *Set { return &Set{owners: map[string]*owner{}, files: map[string]*credentialFile{}} }

// Add records the secrets in the arguments of the component with the given ID.
func (s *Set) Add(id string, arguments any) {
	if s == nil {
		return
	}
	found := collect(id, arguments)
	s.mu.Lock()
	defer s.mu.Unlock()
	o := s.owners[id]
	if o == nil {
		o = &owner{}
		s.owners[id] = o
	}
	o.files = found.files
	s.addFilesLocked(found.files)
	isSame := func(v []string) bool { return slices.Equal(v, found.secrets) }
	if slices.Equal(o.words, found.words) && len(o.versions) > 0 && isSame(o.versions[len(o.versions)-1]) {
		return
	}
	o.versions = append(slices.DeleteFunc(o.versions, isSame), found.secrets)
	o.versions, o.words, s.matcher = o.versions[max(0, len(o.versions)-maxVersions):], found.words, nil
}

// Retain forgets the components for which keep returns false.
func (s *Set) Retain(keep func(id string) bool) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.owners, func(id string, _ *owner) bool { return !keep(id) })
	s.removeUnusedFilesLocked()
	s.matcher = nil
}

// Mask returns text with "(redacted)" for each secret. It does not change text.
func (s *Set) Mask(text []byte) []byte {
	if s == nil {
		return text
	}
	return s.loadMatcher().replace(text)
}

func (s *Set) loadMatcher() *matcher {
	s.mu.Lock()
	defer s.mu.Unlock()
	for path, f := range s.files {
		if f.reload(path) {
			s.matcher = nil
		}
	}
	if s.matcher != nil {
		return s.matcher
	}
	secrets := map[string]bool{}
	for _, o := range s.owners {
		for _, secret := range slices.Concat(o.versions...) {
			secrets[secret] = true
		}
	}
	for _, f := range s.files {
		for _, secret := range slices.Concat(f.versions...) {
			secrets[secret] = true
		}
	}
	for _, word := range commonWords {
		delete(secrets, word)
	}
	for _, o := range s.owners {
		for _, word := range o.words {
			delete(secrets, word)
		}
	}
	s.matcher = newMatcher(maps.Keys(secrets))
	return s.matcher
}
