package exporter

import (
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// findProgram returns the path of an executable, which Debian may install outside PATH. It skips
// the test if there is none, and with -short.
func findProgram(t *testing.T, name, debianPackage string) string {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a server")
	}
	testenv.RequireIntegration(t, name)
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	candidates, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name)
	for _, path := range append(candidates, "/usr/sbin/"+name, "/usr/bin/"+name) {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	t.Skipf("there is no %s on this machine: install %s", name, debianPackage)
	return ""
}

// dropPrivileges makes cmd run as an unprivileged user and makes that user the owner of dir. Some
// servers do not run as root.
func dropPrivileges(t *testing.T, cmd *exec.Cmd, dir string) {
	t.Helper()
	if os.Getuid() != 0 {
		return
	}
	nobody, err := user.Lookup("nobody")
	if err != nil {
		t.Skip("run as root, and there is no user nobody")
	}
	uid, _ := strconv.Atoi(nobody.Uid)
	gid, _ := strconv.Atoi(nobody.Gid)
	for d := dir; d != os.TempDir() && d != "/"; d = filepath.Dir(d) {
		if err := os.Chown(d, uid, gid); err != nil {
			t.Fatal(err)
		}
	}
	cmd.Dir = dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
}

// newDialCheck returns a function that succeeds if the address accepts connections.
func newDialCheck(network, address string) func() error {
	return func() error {
		c, err := net.Dial(network, address)
		if err == nil {
			c.Close()
		}
		return err
	}
}

// startServer runs a server until the test ends, and returns when it is ready.
func startServer(t *testing.T, cmd *exec.Cmd, ready func() error) {
	t.Helper()
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	t.Cleanup(func() {
		cmd.Process.Signal(syscall.SIGTERM)
		select {
		case <-exited:
		case <-time.After(testTimeout):
			cmd.Process.Kill()
			<-exited
		}
	})
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	timeout := time.After(testTimeout)
	for {
		select {
		case err := <-exited:
			exited <- err
			t.Fatalf("%s has exited: %v", cmd.Path, err)
		case <-timeout:
			t.Fatalf("%s did not become ready: %v", cmd.Path, ready())
		case <-tick.C:
			if ready() == nil {
				return
			}
		}
	}
}
