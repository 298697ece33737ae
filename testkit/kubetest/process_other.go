//go:build !linux

package kubetest

import "syscall"

// newProcAttr returns no attributes, because only Linux can kill a child with its parent.
func newProcAttr() *syscall.SysProcAttr { return nil }
