package cluster

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const (
	pollInterval = time.Second

	// startTimeout limits the start of pods, and a rollout.
	startTimeout = 4 * time.Minute
)

// A fixture is a namespace of one test.
type fixture struct {
	t         *testing.T
	namespace string
	dir       string // for the logs of the namespace's pods
}

// newFixture creates a namespace, and deletes it when the test ends. The name has a random part,
// so that no object or storage of an earlier run has an effect.
func newFixture(t *testing.T, name string) *fixture {
	t.Helper()
	fx := &fixture{
		t:         t,
		namespace: "divvy-test-" + name + "-" + strings.ToLower(rand.Text()[:5]),
		dir:       filepath.Join(*logsPath, name),
	}
	fx.must(os.RemoveAll(fx.dir))
	fx.must(os.MkdirAll(fx.dir, 0o755))

	metadata := object{"name": fx.namespace, "labels": object{"pod-security.kubernetes.io/enforce": "privileged"}}
	fx.must(api.post("/api/v1/namespaces", object{"metadata": metadata}))
	t.Cleanup(fx.deleteNamespace)

	// The API server rejects pods until their service account exists.
	fx.waitUntil(time.Minute, "the namespace has a service account", func() error {
		return api.get("/api/v1/namespaces/"+fx.namespace+"/serviceaccounts/default", new(object))
	})
	return fx
}

func (fx *fixture) deleteNamespace() {
	_, err := api.send(http.MethodDelete, "/api/v1/namespaces/"+fx.namespace, "")
	fx.must(err)
}

func (fx *fixture) must(err error) {
	fx.t.Helper()
	if err != nil {
		fx.t.Fatal(err)
	}
}

// logStep records a step with its time, in the test's output and in the file steps.txt.
func (fx *fixture) logStep(format string, args ...any) {
	fx.t.Helper()
	line := formatTime(time.Now()) + " " + fmt.Sprintf(format, args...)
	fx.t.Log(line)

	f, err := os.OpenFile(filepath.Join(fx.dir, "steps.txt"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	fx.must(err)
	defer f.Close()

	fmt.Fprintln(f, line)
}

// formatTime uses UTC, as the logs of the pods do.
func formatTime(t time.Time) string { return t.UTC().Format("15:04:05.000") }

// waitUntil ends the test unless check succeeds in time.
func (fx *fixture) waitUntil(timeout time.Duration, condition string, check func() error) {
	fx.t.Helper()
	if err := poll(timeout, check); err != nil {
		fx.t.Fatalf("%s waited %s until %s: %v", formatTime(time.Now()), timeout, condition, err)
	}
}

// poll calls check until it succeeds or the time is over, and returns its last result.
func poll(timeout time.Duration, check func() error) error {
	deadline := time.Now().Add(timeout)
	ticks := time.Tick(pollInterval)
	for {
		err := check()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		<-ticks
	}
}

// kubectl runs kubectl in the namespace.
func (fx *fixture) kubectl(args ...string) string {
	fx.t.Helper()
	output, err := runCommand("kubectl", append([]string{"--namespace", fx.namespace}, args...)...)
	fx.must(err)
	return output
}
