// Package cluster tests the Helm chart and the image in a real Kubernetes cluster. make cluster-test
// runs it; see docs/dev/testing.md.
//
//	namespace NAME                            namespace NAME-apps
//	  release divvy ◄───── scrapes, lines ───── annotated pods, Jobs
//	    │      ▲
//	    ▼      └─ scrapes ─ pod "targets"
//	  pod "receiver"
//
// All pods except those of divvy run cmd/workload. A test compares the counts of the
// targets and writers with those of the receiver, and reads both through the API server's proxy.
// The clocks of this machine and of the nodes must be synchronised.
package cluster

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"sync"
	"testing"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

var (
	chartPath    = flag.String("chart", "../../deploy/helm/divvy", "`directory` of the chart")
	imagePath    = flag.String("image", "", "image `archive` of make package")
	releasedPath = flag.String("released", "", "`binary` of the latest release")
	workloadPath = flag.String("workload", "", "static `binary` of ./cmd/workload")
	logsPath     = flag.String("logs", "../../.cache/cluster-test", "`directory` for the logs of the pods")

	releasedChartPath = flag.String("released-chart", "", "`directory` of the chart of the latest release")

	loadCommand  = flag.String("load", "", "shell `command` that loads the archive in its argument into every node")
	stopCommand  = flag.String("stop", "", "shell `command` that stops the node in its argument without warning")
	startCommand = flag.String("start", "", "shell `command` that resumes the node in its argument")
)

// TestMain sets these variables if there is an image to test.
var (
	api     *apiProxy
	images  imageTags
	workers []string // names of three nodes that accept pods
)

func TestMain(m *testing.M) {
	flag.Parse()
	if *imagePath == "" {
		os.Exit(m.Run())
	}

	code, err := runInCluster(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(code)
}

func runInCluster(m *testing.M) (code int, err error) {
	// Without the variable, helm and kubectl would use the cluster in ~/.kube/config.
	if os.Getenv("KUBECONFIG") == "" {
		return 0, errors.New("set KUBECONFIG to the file of a test cluster; the tests stop one of its nodes")
	}

	dir, err := os.MkdirTemp("", "cluster-test-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)

	api, err = openProxy(dir)
	if err != nil {
		return 0, err
	}
	defer api.Close()

	workers, err = findWorkers()
	if err != nil {
		return 0, err
	}

	images, err = loadImages(dir)
	if err != nil {
		return 0, err
	}

	return m.Run(), nil
}

// requireCluster skips a test outside make long and make cluster-test.
func requireCluster(t *testing.T) {
	t.Helper()
	testenv.RequireLong(t)
	if api == nil {
		t.Fatal("-image is not set: run make cluster-test")
	}
}

// busy is held by the test that starts and stops many pods. Two such tests at once would delay
// scrapes on a machine with two cores.
var busy sync.Mutex

// runBesideScaling makes t run beside the test of scaling, which mostly waits, but beside no other.
func runBesideScaling(t *testing.T) {
	t.Helper()
	requireCluster(t)
	t.Parallel()

	busy.Lock()
	t.Cleanup(busy.Unlock)
}
