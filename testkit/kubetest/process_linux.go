package kubetest

import "syscall"

// newProcAttr makes the kernel kill a child when the thread that started it ends.
func newProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
