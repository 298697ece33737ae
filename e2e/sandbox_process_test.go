package e2e

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// A sandboxProcess is a divvy in a sandbox, with a directory of configuration files. Its methods return
// errors and fail no test, so that a caller can search for the component that causes a failure.
type sandboxProcess struct {
	dir     string // config/, storage/, log
	address string
	cmd     *exec.Cmd
	exited  chan struct{}
	err     error // of cmd.Wait, once exited is closed
}

// maxDataKiB limits the writable memory of a process, whether or not it is used. An allocation
// beyond it ends the process.
const maxDataKiB = 2 << 20

var processCount atomic.Int32

// startProcess starts divvy with an empty configuration, and waits until it is ready. The
// caller must call close, also after an error.
func startProcess() (*sandboxProcess, error) {
	n := processCount.Add(1)
	p := &sandboxProcess{dir: filepath.Join(os.TempDir(), fmt.Sprint("process", n)), address: fmt.Sprint("127.0.0.1:", 12344+n), exited: make(chan struct{})}
	p.cmd = exec.Command("sh", "-c", fmt.Sprintf(`ulimit -d %d && exec "$@" >log 2>&1`, maxDataKiB), "sh",
		*binary, "run", "--stability.level=experimental", "--server.http.listen-addr="+p.address, "--storage.path=storage", "config")
	p.cmd.Dir, p.cmd.Env = p.dir, append(os.Environ(), sandboxEnvironment...)
	if err := errors.Join(p.writeConfig(nil), p.cmd.Start()); err != nil {
		close(p.exited)
		return p, err
	}
	go func() { p.err = p.cmd.Wait(); close(p.exited) }()
	return p, p.await("divvy is ready", func() error { _, err := p.get("/-/ready"); return err })
}

func (p *sandboxProcess) writeConfig(files map[string]string) error {
	dir := filepath.Join(p.dir, "config")
	err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "empty.alloy"), nil, 0o644))
	for name, text := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name+".alloy"), []byte(text), 0o644))
	}
	return err
}

// close kills the process and removes its files.
func (p *sandboxProcess) close() {
	if p.cmd.Process != nil {
		p.cmd.Process.Kill()
	}
	<-p.exited
	os.RemoveAll(p.dir)
}

// processTimeout limits every wait for a process. It exceeds the 30 seconds of a shutdown.
const processTimeout = 45 * time.Second

// await calls check until it returns nil, the process exits, or the timeout passes.
func (p *sandboxProcess) await(what string, check func() error) error {
	for end := time.Now().Add(processTimeout); ; {
		err := check()
		if err == nil {
			return nil
		} else if time.Now().After(end) {
			return fmt.Errorf("%s: not within %s: %w", what, processTimeout, err)
		}
		select {
		case <-p.exited:
			return fmt.Errorf("divvy exited: %w", cmp.Or(p.err, errors.New("exit status 0")))
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// stop sends SIGTERM, and expects the exit code 0.
func (p *sandboxProcess) stop() error {
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return fmt.Errorf("divvy exited early: %w", err)
	}
	select {
	case <-p.exited:
		return p.err
	case <-time.After(processTimeout):
		return fmt.Errorf("divvy has not stopped within %s", processTimeout)
	}
}

func (p *sandboxProcess) readLog() string {
	text, _ := os.ReadFile(filepath.Join(p.dir, "log"))
	return string(text)
}

var faultPattern = regexp.MustCompile(`(?m)^.*([Pp]anic|\bBUG\b|fatal error|DATA RACE)`)

// explainError returns the first report of a panic or a bug in the log as an error, or else err.
func (p *sandboxProcess) explainError(err error) error {
	if err != nil { // a process that is crashing needs a moment to write its report
		select {
		case <-p.exited:
		case <-time.After(time.Second):
		}
	}
	log := p.readLog()
	if at := faultPattern.FindStringIndex(log); at != nil {
		return errors.New(log[at[0]:min(len(log), at[0]+3000)])
	}
	return err
}

// A statusError is a response with another status than 200.
type statusError struct {
	status int
	body   string
}

func (e statusError) Error() string { return fmt.Sprintf("status %d: %.2000s", e.status, e.body) }

// get returns the body of a page, also with a statusError.
func (p *sandboxProcess) get(path string) (string, error) { return p.scrape(path, processTimeout) }

// scrape is get with the timeout that an exporter is to keep.
func (p *sandboxProcess) scrape(path string, timeout time.Duration) (string, error) {
	request, err := http.NewRequest(http.MethodGet, "http://"+p.address+path, nil)
	if err != nil {
		return "", err
	}
	request.Header.Set("X-Prometheus-Scrape-Timeout-Seconds", fmt.Sprint(timeout.Seconds()))
	response, err := (&http.Client{Transport: directTransport, Timeout: processTimeout}).Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = statusError{response.StatusCode, string(body)}
	}
	return string(body), err
}

func (p *sandboxProcess) getJSON(path string, to any) error {
	body, err := p.get(path)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(body), to)
}

// A componentDetail is a component as the API describes it.
type componentDetail struct {
	LocalID string
	Health  struct{ State, Message string }
	Exports []struct {
		Name  string
		Value struct{ Value json.RawMessage }
	}
}

// isRunning reports whether the component has been built and has not exited.
func (c componentDetail) isRunning() bool {
	return c.Health.State == "healthy" || c.Health.State == "unhealthy"
}

// listTargetPaths returns the paths and parameters of the targets that an exporter exports.
func (p *sandboxProcess) listTargetPaths(id string) (paths []string, err error) {
	var c componentDetail
	if err := p.getJSON("/api/v0/web/components/"+id, &c); err != nil {
		return nil, err
	}
	var targets []struct {
		Value []struct {
			Key   string
			Value struct{ Value string }
		}
	}
	for _, export := range c.Exports {
		if err := json.Unmarshal(export.Value.Value, &targets); err != nil {
			return nil, fmt.Errorf("decode %s of %s: %w", export.Name, id, err)
		}
	}
	for _, target := range targets {
		path, query := "", url.Values{}
		for _, label := range target.Value {
			if name, ok := strings.CutPrefix(label.Key, "__param_"); ok {
				query.Set(name, label.Value.Value)
			} else if label.Key == "__metrics_path__" {
				path = label.Value.Value
			}
		}
		paths = append(paths, path+"?"+query.Encode())
	}
	return paths, nil
}

// awaitIdle waits for a second in which the process uses less than a tenth of a core. It counts
// CPU time and not the time that passes, so a busy machine does not fail the test.
func (p *sandboxProcess) awaitIdle() error {
	const allowance = 4 * time.Second
	start, err := p.readCPUTime()
	for last := start; err == nil; {
		time.Sleep(time.Second)
		var now time.Duration
		if now, err = p.readCPUTime(); err == nil && now-last < 100*time.Millisecond {
			return nil
		} else if now-start > allowance {
			return fmt.Errorf("divvy spins: it has used %s of CPU time without being idle for a second\n%s", now-start, p.listBusyGoroutines())
		}
		last = now
	}
	return err
}

// listBusyGoroutines returns the stacks of the goroutines that run or are ready to run.
func (p *sandboxProcess) listBusyGoroutines() string {
	dump, err := p.get("/debug/pprof/goroutine?debug=2")
	if err != nil {
		return err.Error()
	}

	stacks := slices.DeleteFunc(strings.Split(dump, "\n\n"), func(stack string) bool {
		header, _, _ := strings.Cut(stack, "\n")
		return !strings.Contains(header, "[runn")
	})
	return strings.Join(stacks, "\n\n")
}

// readCPUTime returns the CPU time that the process has used.
func (p *sandboxProcess) readCPUTime() (time.Duration, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	fields := strings.Fields(string(stat))
	user, _ := strconv.Atoi(fields[13])
	system, _ := strconv.Atoi(fields[14])
	return time.Duration(user+system) * 10 * time.Millisecond, nil
}

// forEach calls f for all items, for up to limit of them at a time.
func forEach[T any](items []T, limit int, f func(T)) {
	var wg sync.WaitGroup
	tokens := make(chan struct{}, limit)
	for _, item := range items {
		tokens <- struct{}{}
		wg.Go(func() {
			defer func() { <-tokens }()
			f(item)
		})
	}
	wg.Wait()
}

var rejectedFile = regexp.MustCompile(`(\w+)\.alloy:\d+:\d+: `)

// loadFiles reloads the process with the files that it accepts. It returns the errors of the other
// files by name.
func (p *sandboxProcess) loadFiles(files map[string]string) (rejected map[string]string, err error) {
	files, rejected = maps.Clone(files), map[string]string{}
	for {
		if err := p.writeConfig(files); err != nil {
			return nil, err
		}
		body, err := p.get("/-/reload")
		before := len(files)
		for _, at := range slices.Backward(rejectedFile.FindAllStringSubmatchIndex(body, -1)) {
			name := body[at[2]:at[3]]
			rejected[name], body = body[at[1]:]+rejected[name], body[:at[0]]
			delete(files, name)
		}
		if len(files) == before {
			return rejected, err
		}
	}
}
