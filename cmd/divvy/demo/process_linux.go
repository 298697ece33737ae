package demo

import (
	"os/exec"
	"syscall"
)

// killWithParent makes cmd exit when this process exits for any reason, and shields it from the
// Ctrl-C that is meant for the demo. The kernel watches the thread that starts cmd. Go's threads
// live as long as the process unless they are locked, and none is locked here.
func killWithParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}
