//go:build demo

package main

import "errors"

// The demo does not wait for the compilation of the large library for the protocol.
func serveEditor(Config, console) error { return errors.New("this build has no language server") }
