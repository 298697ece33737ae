package configfile

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
)

// A Snapshot is the result of reading the files of the configuration, before any conversion.
type Snapshot struct {
	Files map[string][]byte
	Err   error

	MustHaveText bool // loading fails if all files are blank
}

// Equals reports whether both have the same files and error.
func (s Snapshot) Equals(other Snapshot) bool {
	return maps.EqualFunc(s.Files, other.Files, bytes.Equal) && fmt.Sprint(s.Err) == fmt.Sprint(other.Err)
}

// hasText reports whether a file exists and is not blank.
func (s Snapshot) hasText(name string) bool { return len(bytes.TrimSpace(s.Files[name])) > 0 }

// LacksFileOf reports whether a file that has text in other is blank or missing in s.
func (s Snapshot) LacksFileOf(other Snapshot) bool {
	for name := range other.Files {
		if other.hasText(name) && !s.hasText(name) {
			return true
		}
	}
	return false
}

// Validate returns the reason why s must not be loaded, or nil.
func (s Snapshot) Validate() error {
	if s.Err != nil || !s.MustHaveText {
		return s.Err
	}

	for name := range s.Files {
		if s.hasText(name) {
			return nil
		}
	}
	return errors.New("the configuration is empty; to stop all components, reload it with SIGHUP or /-/reload")
}
