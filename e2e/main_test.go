package e2e

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

var (
	outage    = flag.Duration("outage", 20*time.Second, "how long the receiver is down in TestOutage…")
	kills     = flag.Int("kills", 6, "how often TestKill… kills")
	rolling   = flag.Int("rolling", 3, "how many nodes are restarted in TestRollingRestart…")
	restarts  = flag.Int("restarts", 1, "how often all nodes are restarted in TestRollingRestartOfTwenty…")
	pause     = flag.Duration("pause", 10*time.Second, "how long a node is stopped in TestPaused…")
	split     = flag.Duration("split", 20*time.Second, "how long the network is split in TestSplit… and TestOneBrokenLink…")
	changes   = flag.Bool("changes", false, "let nodes join, leave and restart in TestLoad…, too")
	podCount  = flag.Int("pods", 500, "how many pods there are in TestKubernetesChanges…")
	objects   = flag.Int("objects", 2000, "the number of pods that are not targets in TestKubernetesChanges…")
	apiOutage = flag.Duration("api-outage", 20*time.Second, "how long the API server is down in TestKubernetesOutage…")
	alloy     = flag.String("alloy", "", "Grafana Alloy's program, for TestAlloy…")
	binary    = flag.String("binary", "", "test this divvy instead of building one")
	image     = flag.String("image", "", "the archive of divvy's image, for TestChart…")
	atOnce    = flag.Int("at-once", 6, "how many tests run at a time: more than there are cores, since their processes mostly wait")
	startOnly = flag.String("start-only", "", "a regular expression for the pages or arguments that TestEvery… starts")
	racy      = flag.Bool("race-binary", false, "build divvy with the race detector")
)

func TestMain(m *testing.M) {
	flag.Parse()
	flag.Set("test.parallel", fmt.Sprint(*atOnce))
	if *binary != "" || *racy {
		testenv.EnableIntegration()
	}

	var dir string
	runsBinary := testenv.IsIntegrationEnabled() && !testing.Short() && runtime.GOOS == "linux"
	if runsBinary && *binary == "" {
		var err error
		if dir, err = buildBinary(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	code := m.Run()
	// The check also follows a failure, because that test may pass when it is
	// repeated, and the others do not run again.
	if err := goleak.Find(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.RemoveAll(dir)
	os.Exit(code)
}

// requireBinary skips a test that starts processes, unless integration tests are enabled.
func requireBinary(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("runs processes for seconds")
	}
	testenv.RequireIntegration(t, "the built binary")
	testenv.RequireLinux(t, "further loopback addresses, /proc and namespaces")
}

// buildBinary builds divvy into a new directory and points binary to it.
func buildBinary() (dir string, err error) {
	if dir, err = os.MkdirTemp("", "divvy-e2e-"); err != nil {
		return "", err
	}
	*binary = filepath.Join(dir, "divvy")
	args := []string{"build", "-o", *binary}
	if *racy {
		args = append(args, "-race")
	}
	cmd := exec.Command("go", append(args, "github.com/divvy-collector/divvy/cmd/divvy")...)
	if out, err := cmd.CombinedOutput(); err != nil {
		os.RemoveAll(dir)
		return "", fmt.Errorf("build divvy: %w\n%s", err, out)
	}
	return dir, nil
}
