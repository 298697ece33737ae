package kubetest

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A process is a child process, which may have exited.
type process struct {
	pid  int
	done chan struct{} // closed when the process has exited
}

// startProcess starts a program, and appends its output to the file at logPath.
//
// The kernel kills the child if this process dies first. The signal is sent when the thread that
// started the child exits, so that thread stays locked while the child runs.
func startProcess(t testing.TB, logPath string, args ...string) *process {
	t.Helper()
	out, err := os.OpenFile(logPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = newProcAttr()
	p := &process{done: make(chan struct{})}
	started := make(chan error)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		defer close(p.done)
		defer out.Close()
		err := cmd.Start()
		started <- err
		if err == nil {
			cmd.Wait()
		}
	}()
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	p.pid = cmd.Process.Pid
	return p
}

func (p *process) hasExited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// kill kills p and waits for it to exit.
func (p *process) kill() {
	if !p.hasExited() {
		syscall.Kill(p.pid, syscall.SIGKILL)
	}
	<-p.done
}

// cpuTime returns the CPU time that p has used, or 0 if it has exited.
func (p *process) cpuTime() time.Duration {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.pid))
	_, after, _ := strings.Cut(string(text), ") ")
	fields := strings.Fields(after)
	if len(fields) < 13 {
		return 0
	}
	user, _ := strconv.Atoi(fields[11])
	system, _ := strconv.Atoi(fields[12])
	return time.Duration(user+system) * 10 * time.Millisecond // a clock tick is 10 ms
}
