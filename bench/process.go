package main

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"
)

const testbedAddr = "127.0.0.1:12398"

// checkPortsFree returns an error if the address of the testbed or the collector is in use.
func checkPortsFree() error {
	for _, address := range []string{testbedAddr, collectorAddr} {
		if conn, err := net.Dial("tcp", address); err == nil {
			conn.Close()
			return fmt.Errorf("start the testbed: %s is already in use", address)
		}
	}
	return nil
}

// startTestbed starts the testbed on the second core and waits until it responds.
func (p plan) startTestbed(s scenario) (*exec.Cmd, error) {
	if err := checkPortsFree(); err != nil {
		return nil, err
	}
	args := []string{
		"-addr", testbedAddr, "-targets", strconv.Itoa(s.targets), "-series", strconv.Itoa(s.series - 1),
		"-hosts", strconv.Itoa(s.targets), fmt.Sprintf("-gzip=%t", s.gzip), fmt.Sprintf("-protobuf=%t", s.protobuf),
	}
	cmd := newPinnedCommand(1, p.cache+"/testbed", slices.Concat(args, s.testbedFlags, s.describeHTTPS().Args())...)
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	for range 1500 { // a million series take seconds to render
		if resp, err := http.Post("http://"+testbedAddr+"/mode?"+s.mode, "", nil); err == nil {
			resp.Body.Close()
			return cmd, nil
		}
		time.Sleep(20 * time.Millisecond)
	}
	stopProcess(cmd)
	return nil, fmt.Errorf("start the testbed: %s does not respond", testbedAddr)
}

// startCollector runs c on the first core, on empty storage.
func (p plan) startCollector(s scenario, c collector) (*exec.Cmd, error) {
	dir := p.runDir(c)
	if err := os.RemoveAll(dir); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	if err := p.writeConfig(s, c, 0); err != nil {
		return nil, err
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := newPinnedCommand(0, c.binary, c.args(p.configPath(c), filepath.Join(dir, "storage"), s)...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(os.Environ(), c.env...)
	return cmd, cmd.Start()
}

// runDir returns the directory for the configuration, log and storage of c.
func (p plan) runDir(c collector) string {
	return filepath.Join(p.cache, "run", c.name, c.subdir, c.node)
}

func (p plan) configPath(c collector) string { return filepath.Join(p.runDir(c), "config") }

// writeConfig writes the configuration of c.
func (p plan) writeConfig(s scenario, c collector, variant int) error {
	text, err := c.renderConfig(s, variant)
	if err != nil {
		return err
	}
	if s.aggregation != nil {
		if err := os.WriteFile(p.configPath(c)+streamRulesSuffix, s.renderStreamRules(), 0o644); err != nil {
			return err
		}
	}
	return os.WriteFile(p.configPath(c), []byte(text), 0o644)
}

// reloadCollector gives c another variant of its configuration while it runs.
func (p plan) reloadCollector(s scenario, c collector, variant int) error {
	if err := p.writeConfig(s, c, variant); err != nil {
		return err
	}
	resp, err := http.Post("http://"+collectorAddr+"/-/reload", "", nil)
	if err != nil {
		return fmt.Errorf("reload: %w", err)
	}
	resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("reload: status %s", resp.Status)
	}
	return nil
}

// newPinnedCommand returns a command that runs on one core only. taskset execs the program, so the
// PID is the program's.
func newPinnedCommand(core int, binary string, args ...string) *exec.Cmd {
	return exec.Command("taskset", append([]string{"-c", strconv.Itoa(core), binary}, args...)...)
}

// stopProcess terminates a program and waits for it.
func stopProcess(cmd *exec.Cmd) {
	if cmd.ProcessState != nil {
		return
	}
	cmd.Process.Signal(syscall.SIGTERM)
	done := make(chan struct{})
	go func() { cmd.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(20 * time.Second):
		cmd.Process.Kill()
		<-done
	}
}
