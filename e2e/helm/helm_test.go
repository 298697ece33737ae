// Package helm tests the chart in deploy/helm with the programs helm and divvy, and generates
// deploy/kubernetes from it. make chart runs the tests.
package helm

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

const chart = "../../deploy/helm/divvy"

var (
	helm    = flag.String("helm", "helm", "Helm's program")
	binary  = flag.String("binary", "../../divvy", "divvy's program")
	rewrite = flag.Bool("rewrite", false, "rewrite the generated files of deploy/kubernetes")
)

const bothURLs = "--set=metrics.url=http://metrics/write,logs.url=http://logs/push"

// An object has the fields of Kubernetes objects that the tests read.
type object struct {
	Kind     string
	Metadata struct{ Name, Namespace string }
	Data     map[string]string
	Rules    []struct{ Verbs, Resources, NonResourceURLs []string }
	Spec     struct {
		Replicas *int
		Template struct {
			Metadata struct{ Labels map[string]string }
			Spec     struct {
				Containers []struct {
					Args []string
					Env  []struct{ Name, Value string }
				}
			}
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// runHelm returns the standard output of Helm. An error includes its messages.
func runHelm(t *testing.T, args ...string) (string, error) {
	t.Helper()
	if testing.Short() {
		t.Skip("needs Helm; make chart runs it")
	}
	testenv.RequireIntegration(t, "Helm and the built binary")

	var messages strings.Builder
	cmd := exec.Command(*helm, args...)
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("run helm: %w: %s%s", err, out, &messages)
	}
	return string(out), nil
}

// render returns the manifests of the release divvy in the namespace divvy.
func render(t *testing.T, dir string, args ...string) string {
	t.Helper()
	text, err := runHelm(t, append([]string{"template", "divvy", dir, "--namespace=divvy"}, args...)...)
	check(t, err)
	return text
}

func parseObjects(t *testing.T, manifests string) (all []object) {
	t.Helper()
	for document := range strings.SplitSeq(manifests, "\n---\n") {
		var o object
		check(t, yaml.Unmarshal([]byte(document), &o))
		all = append(all, o)
	}
	return all
}

func findObject(t *testing.T, manifests, kind string) object {
	t.Helper()
	for _, o := range parseObjects(t, manifests) {
		if o.Kind == kind {
			return o
		}
	}
	t.Fatalf("there is no %s", kind)
	return object{}
}

// validate runs divvy validate for a directory with the given files.
func validate(t *testing.T, files map[string]string) error {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}

	cmd := exec.Command(*binary, "validate", dir)
	cmd.Env = append(os.Environ(), "K8S_NODE_NAME=node")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("run divvy validate: %w: %.3000s", err, out)
	}
	return nil
}
