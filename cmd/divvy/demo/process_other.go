//go:build !linux

package demo

import "os/exec"

// killWithParent is a no-op outside Linux: if the demo is killed, its nodes keep running.
func killWithParent(*exec.Cmd) {}
