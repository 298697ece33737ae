package e2e

import (
	"bufio"
	"cmp"
	"context"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A shellBlock is a fenced block of commands on a page of the manual.
type shellBlock struct {
	line     int // of its first command, from 1
	text     string
	hasNeeds bool // a comment above it names something that a test does not have
}

var fencedCommands = regexp.MustCompile("(?ms)^( *<!-- needs: [^\n]+ -->\n)? *```sh\n(.*?)^ *```$")

// readShellBlocks returns the blocks of a page, whose path is relative to the repository.
func readShellBlocks(t *testing.T, path string) (blocks []shellBlock) {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("..", path))
	if err != nil {
		t.Fatal(err)
	}

	page := string(content)
	for _, at := range fencedCommands.FindAllStringSubmatchIndex(page, -1) {
		blocks = append(blocks, shellBlock{
			line:     1 + strings.Count(page[:at[4]], "\n"),
			text:     page[at[4]:at[5]],
			hasNeeds: at[2] >= 0,
		})
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no commands", path)
	}
	return blocks
}

var (
	runCommand       = regexp.MustCompile(`(?m)^ *(\./)?divvy(-slim)? run (.*\\\n)*.*`)
	backgroundSuffix = regexp.MustCompile(`& *(#.*)?$`)
	listenFlag       = regexp.MustCompile(`--server\.http\.listen-addr=(\S+)`)
)

// buildPageScript joins the blocks that a test can run. Each command keeps its line number, and a
// divvy run in the foreground becomes an argument of the function foreground.
func buildPageScript(blocks []shellBlock) (script string) {
	for _, block := range blocks {
		if !block.hasNeeds {
			script += strings.Repeat("\n", block.line-1-strings.Count(script, "\n"))
			script += block.text
		}
	}

	return runCommand.ReplaceAllStringFunc(script, func(command string) string {
		if backgroundSuffix.MatchString(command) {
			return command
		}
		return "foreground " + command
	})
}

// pageShell runs the script $1 of the page $0, and ends at the first command that fails. It writes
// a line to descriptor 3 for each divvy run in the foreground, and an empty line at its end.
const pageShell = `
set -e -o pipefail
trap 'echo "$0:$LINENO: exit code $?"' ERR
trap 'echo >&3' EXIT

# CI runs the other targets itself.
make() {
	case $1 in
	build) ln -sf "$(command -v divvy)" divvy ;;
	demo) ln -sf "$SLIM" divvy-slim ;;
	esac
}

foreground() { (echo "$BASHPID $*" >&3; exec "$@"); }

# Without arguments, the builtin ignores the exit codes of the jobs.
wait() { for job in ${@:-$(jobs -p)}; do builtin wait "$job" || return; done; }

. "$1"
`

// pageTimeout limits the time for all commands of a page.
const pageTimeout = 4 * time.Minute

// A terminal runs the commands of one page, in a sandbox.
type terminal struct {
	t      *testing.T
	dir    string // the working directory
	screen string // the file with the output of all commands
}

// newTerminal prepares an empty directory. If the test fails, it logs the output of the commands
// and the files *.log that they have written.
func newTerminal(t *testing.T) *terminal {
	term := &terminal{t: t, dir: t.TempDir(), screen: filepath.Join(t.TempDir(), "screen")}

	t.Cleanup(func() {
		if !t.Failed() {
			return
		}

		logs, _ := filepath.Glob(filepath.Join(term.dir, "*.log"))
		for _, path := range append(logs, term.screen) {
			text, _ := os.ReadFile(path)
			t.Logf("the end of %s:\n%s", filepath.Base(path), text[max(0, len(text)-8000):])
		}
	})
	return term
}

// readScreen returns the output of the commands so far.
func (term *terminal) readScreen() string {
	text, err := os.ReadFile(term.screen)
	if err != nil {
		term.t.Fatal(err)
	}
	return string(text)
}

// runScript runs the script of a page. When a divvy in the foreground is ready, it calls
// whileRunning with its command line, and then interrupts it as Ctrl-C does.
func (term *terminal) runScript(page, script string, whileRunning func(command string)) {
	ctx, cancel := context.WithTimeout(term.t.Context(), pageTimeout)
	defer cancel()

	shell, reports := term.startShell(ctx, page, script)
	defer reports.Close()

	lines := bufio.NewScanner(reports)
	for lines.Scan() && lines.Text() != "" {
		number, command, _ := strings.Cut(lines.Text(), " ")
		pid, err := strconv.Atoi(number)
		if err != nil {
			term.t.Fatal(err)
		}

		term.awaitReady(pid, command)
		whileRunning(command)
		if err := syscall.Kill(pid, syscall.SIGINT); err != nil {
			term.t.Fatalf("interrupt %s: %v", command, err)
		}
	}

	if err := cmp.Or(lines.Err(), shell.Wait()); err != nil {
		term.t.Fatalf("run the commands of %s: %v", page, err)
	}
}

// startShell starts pageShell, and returns the pipe to its descriptor 3.
func (term *terminal) startShell(ctx context.Context, page, script string) (shell *exec.Cmd, reports *os.File) {
	t := term.t
	scriptPath := filepath.Join(t.TempDir(), filepath.Base(page))
	createFile(t, scriptPath, script)

	screen, err := os.Create(term.screen)
	if err != nil {
		t.Fatal(err)
	}
	defer screen.Close()

	reports, reportWriter, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reportWriter.Close()

	// Jobs in the background keep the pipe open, also after the shell is killed.
	if err := reports.SetReadDeadline(time.Now().Add(pageTimeout)); err != nil {
		t.Fatal(err)
	}

	slim, pathErr := filepath.Abs("../" + slimProgram)
	check(t, pathErr)

	shell = exec.CommandContext(ctx, "bash", "-c", pageShell, page, scriptPath)
	shell.Dir = term.dir
	shell.Env = []string{"HOME=" + t.TempDir(), "SLIM=" + slim, "PATH=" + filepath.Dir(*binary) + ":" + os.Getenv("PATH")}
	shell.Stdout, shell.Stderr = screen, screen
	shell.ExtraFiles = []*os.File{reportWriter}
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	return shell, reports
}

// awaitReady waits until the process of a divvy run is ready.
func (term *terminal) awaitReady(pid int, command string) {
	address := "127.0.0.1:12345"
	if match := listenFlag.FindStringSubmatch(command); match != nil {
		address = match[1]
	}

	client := http.Client{Transport: directTransport, Timeout: processTimeout}
	term.waitUntil(command+" is ready", func() bool {
		if syscall.Kill(pid, 0) != nil {
			term.t.Fatalf("%s has exited before it was ready", command)
		}

		response, err := client.Get("http://" + address + "/-/ready")
		if err != nil {
			return false
		}
		response.Body.Close()
		return response.StatusCode == http.StatusOK
	})
}

func (term *terminal) waitUntil(what string, holds func() bool) {
	term.t.Helper()
	for end := time.Now().Add(processTimeout); !holds(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			term.t.Fatalf("%s: not within %s", what, processTimeout)
		}
	}
}
