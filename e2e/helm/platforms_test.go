package helm

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const platforms = "--values=" + chart + "/platforms/"

// renderWithout validates the configuration of a release, and checks that no manifest matches forbidden.
func renderWithout(t *testing.T, forbidden string, args ...string) string {
	t.Helper()
	manifests := render(t, chart, append(args, bothURLs, "--set=preset=standard")...)
	check(t, validate(t, findObject(t, manifests, "ConfigMap").Data))

	if found := regexp.MustCompile(forbidden).FindAllString(manifests, -1); found != nil {
		t.Errorf("%q: the manifests have %q", args, found)
	}
	return manifests
}

func TestOpenShiftAssignsTheUser(t *testing.T) {
	const forbidden = `runAsUser|runAsGroup|fsGroup|hostPath|hostPort`
	renderWithout(t, forbidden, platforms+"openshift.yaml")
	renderWithout(t, forbidden, "--set=controller.type=deployment", "--api-versions=security.openshift.io/v1")
}

func TestAutopilotGetsOnlyWhatItAllows(t *testing.T) {
	const inSystem = `namespace: "kube-system"`
	renderWithout(t, inSystem)
	renderWithout(t, inSystem+"|hostPath", platforms+"gke-autopilot.yaml", "--set=namespaces={shop}")

	manifests := renderWithout(t, inSystem+"|virtual-kubelet", platforms+"gke-autopilot.yaml", platforms+"gke-autopilot-daemonset.yaml")
	if got := listHostPaths(manifests); !slices.Equal(got, []string{"/var/log/pods"}) || !strings.Contains(manifests, "emptyDir") {
		t.Errorf("got the host paths %q, or no emptyDir", got)
	}
}

func listHostPaths(manifests string) (paths []string) {
	for _, match := range regexp.MustCompile(`hostPath:\s+path: (.+)`).FindAllStringSubmatch(manifests, -1) {
		paths = append(paths, match[1])
	}
	return paths
}

// runRuleTests runs divvy test for a configuration and a file of tests, in which the at sign stands for
// the prefix of the labels of discovery.kubernetes.
func runRuleTests(t *testing.T, config, path string) {
	t.Helper()
	tests, err := os.ReadFile(path)
	check(t, err)

	dir := t.TempDir()
	tests = []byte(strings.ReplaceAll(string(tests), "@", "__meta_kubernetes_"))
	check(t, os.WriteFile(filepath.Join(dir, "config.test.yaml"), tests, 0o644))
	check(t, os.WriteFile(filepath.Join(dir, "config.alloy"), []byte(config), 0o644))

	cmd := exec.Command(*binary, "test", dir)
	cmd.Env = append(os.Environ(), "K8S_NODE_NAME=node")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("run divvy test: %v\n%s", err, out)
	}
}

func TestLinesOfEachRuntimeAreUnwrapped(t *testing.T) {
	// After helm upgrade --reuse-values, the value is missing.
	manifests := render(t, chart, bothURLs, "--set=logs.pods.dockerDirectory=null")
	if got := listHostPaths(manifests); !slices.Contains(got, "/var/lib/docker/containers") {
		t.Errorf("got the host paths %q", got)
	}
	runRuleTests(t, findObject(t, manifests, "ConfigMap").Data["config.alloy"], "testdata/runtimes.yaml")

	example, err := os.ReadFile("../../examples/node-logs.alloy")
	check(t, err)
	runRuleTests(t, string(example), "testdata/runtimes.yaml")
}

func TestAliasesSelectTheirOwnPods(t *testing.T) {
	dir := t.TempDir()
	check(t, os.CopyFS(filepath.Join(dir, "charts/divvy"), os.DirFS(chart)))
	const parent = `{apiVersion: v2, name: parent, version: 1.0.0, dependencies: [{name: divvy, version: "*", alias: a}, {name: divvy, version: "*", alias: b}]}`
	check(t, os.WriteFile(filepath.Join(dir, "Chart.yaml"), []byte(parent), 0o644))

	f := func(values string, want ...string) {
		t.Helper()
		var got []string
		for _, o := range parseObjects(t, render(t, dir, "--set=a.logs.url=http://a,b.logs.url=http://b,b.fullnameOverride=two,"+values)) {
			if o.Kind == "DaemonSet" {
				got = append(got, o.Spec.Template.Metadata.Labels["app.kubernetes.io/name"])
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", values, got, want)
		}
	}
	f("a.fullnameOverride=one", "a", "b")
	f("a.fullnameOverride=", "divvy", "b")
	f("a.fullnameOverride=one,a.nameLabel=divvy", "divvy", "b")
}
