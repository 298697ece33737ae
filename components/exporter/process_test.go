package exporter

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// Processes are reported in groups, even if their name is not valid UTF-8.
func TestProcessExportsGroupMetrics(t *testing.T) {
	testenv.RequireLinux(t, "/proc")
	sleep := findProgram(t, "sleep", "coreutils")
	dir := t.TempDir()
	for _, name := range []string{"nap", "gr\xfc\xdfe"} {
		path := filepath.Join(dir, name)
		if err := os.Symlink(sleep, path); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(path, "60")
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		defer cmd.Wait()
		defer cmd.Process.Kill()
	}
	e := startExporter(t, Process(), `gather_smaps = false
	matcher {
		exe = ["nap"]
	}
	matcher {
		name    = "{{.ExeBase}} of {{.Matches.Seconds}}"
		cmdline = ["/gr[^ ]+ (?P<Seconds>\\d+)$"]
	}
	matcher {
		name = "me"
		exe  = ["exporter.test"]
	}`)
	e.scrape("", `namedprocess_namegroup_num_procs{groupname="nap"} 1`, `namedprocess_namegroup_num_procs{groupname="gr`,
		`namedprocess_namegroup_memory_bytes{groupname="nap",memtype="resident"}`, `namedprocess_namegroup_thread_count{groupname="me",threadname="`,
		`namedprocess_scrape_errors 0`, "process_exporter_build_info")
}
