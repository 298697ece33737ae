// Package redact masks the secrets of the configuration in the text that divvy shows or logs.
// It works by value, so it also finds a password in the error message of a library.
//
// Limitations: a secret is found verbatim, in the usual escapes and in base64, but not in other
// encodings. Only long tokens are also found when truncated. A secret shorter than minLength bytes
// is not masked, nor is a plain word that the pages use anyway, since the masks would reveal it.
// The same holds for a part of the node's name. Such arguments are still hidden based on their
// types and names.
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

	// maxVersions is the number of sets of secrets that are kept for one component. An older one
	// may still be in use after a failed reload, or be part of an error that is still shown.
	maxVersions = 8
)

// commonWords are weak passwords that also occur in the pages, the API and the log.
var commonWords = strings.Fields(`alloy block class component config divvy error false health label labels level
	message metrics password prometheus public redacted secret state status string target token value`)

// A Set holds the secrets of all components. It is safe for concurrent use. A nil Set leaves text
// unchanged.
type Set struct {
	mu         sync.Mutex
	components map[string]*componentSecrets
	files      map[string]*credentialFile // by path
	derived    map[string]history         // by ID: see Tracker
	nodeName   string
	matcher    *matcher // nil: to be computed
}

// A history holds up to maxVersions sets of secrets. The latest is last.
type history [][]string

func (h history) endsWith(secrets []string) bool {
	return len(h) > 0 && slices.Equal(h[len(h)-1], secrets)
}

func (h history) add(secrets []string) history {
	h = slices.DeleteFunc(h, func(v []string) bool { return slices.Equal(v, secrets) })
	h = append(h, secrets)
	return h[max(0, len(h)-maxVersions):]
}

type componentSecrets struct {
	versions history
	words    []string // non-secret words in its arguments
	files    []string // paths of its credentials
}

// NewSet returns an empty Set.
func NewSet() *Set {
	return &Set{
		components: map[string]*componentSecrets{},
		files:      map[string]*credentialFile{},
		derived:    map[string]history{},
	}
}

// SetNodeName exempts the name of this node and its parts from masking. Configurations send it in
// headers, and peers identify a node's reports by it.
func (s *Set) SetNodeName(name string) {
	if s == nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodeName = name
	s.matcher = nil
}

// Add records the secrets in the arguments of the component with the given ID.
func (s *Set) Add(id string, arguments any) {
	if s == nil {
		return
	}

	found := collectFindings(id, arguments)
	s.mu.Lock()
	defer s.mu.Unlock()

	c := s.components[id]
	if c == nil {
		c = &componentSecrets{}
		s.components[id] = c
	}
	c.files = found.files
	s.addFilesLocked(found.files)

	if slices.Equal(c.words, found.words) && c.versions.endsWith(found.secrets) {
		return
	}

	c.versions = c.versions.add(found.secrets)
	c.words = found.words
	s.matcher = nil
}

// Retain removes the components for which keep returns false.
func (s *Set) Retain(keep func(id string) bool) {
	if s == nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.components, func(id string, _ *componentSecrets) bool { return !keep(id) })
	maps.DeleteFunc(s.derived, func(id string, _ history) bool { return !keep(id) })
	s.removeUnusedFilesLocked()
	s.matcher = nil
}

// Mask returns text with "(redacted)" for each secret. It does not change text.
func (s *Set) Mask(text []byte) []byte {
	if s == nil {
		return text
	}
	return s.loadMatcher().maskPatterns(text)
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
	for _, c := range s.components {
		for _, secret := range slices.Concat(c.versions...) {
			secrets[secret] = true
		}
	}
	for _, f := range s.files {
		for _, secret := range slices.Concat(f.versions...) {
			secrets[secret] = true
		}
	}

	for _, c := range s.components {
		for _, word := range c.words {
			delete(secrets, word)
		}
	}
	s.addDerivedLocked(secrets)

	maps.DeleteFunc(secrets, func(secret string, _ bool) bool { return strings.Contains(s.nodeName, secret) })
	for _, word := range commonWords {
		delete(secrets, word)
	}

	s.matcher = newMatcher(maps.Keys(secrets))
	return s.matcher
}
