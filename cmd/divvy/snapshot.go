package main

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
)

// A snapshot is the result of reading the files of the configuration, before any conversion.
type snapshot struct {
	files map[string][]byte
	err   error

	mustHaveText bool // loading fails if all files are blank
}

func (s snapshot) equals(other snapshot) bool {
	return maps.EqualFunc(s.files, other.files, bytes.Equal) && fmt.Sprint(s.err) == fmt.Sprint(other.err)
}

// hasText reports whether a file exists and is not blank.
func (s snapshot) hasText(name string) bool { return len(bytes.TrimSpace(s.files[name])) > 0 }

// lacksFileOf reports whether a file that has text in other is blank or missing in s.
func (s snapshot) lacksFileOf(other snapshot) bool {
	for name := range other.files {
		if other.hasText(name) && !s.hasText(name) {
			return true
		}
	}
	return false
}

// validate returns the reason why s must not be loaded, or nil.
func (s snapshot) validate() error {
	if s.err != nil || !s.mustHaveText {
		return s.err
	}

	for name := range s.files {
		if s.hasText(name) {
			return nil
		}
	}
	return errors.New("the configuration is empty; to stop all components, reload it with SIGHUP or /-/reload")
}
