package helm

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const systemParts = "metrics.scheduler.enabled=true,metrics.controllerManager.enabled=true," +
	"metrics.etcd.addresses={10.0.0.1:2381},metrics.kubeProxy.enabled=true"

var jobSetting = regexp.MustCompile(`(?:job_name|"job"\s+replacement) += "(.+)"`)

// renderMetricsConfig returns the configuration files of a release without logs.
func renderMetricsConfig(t *testing.T, values string) map[string]string {
	t.Helper()
	manifests := render(t, chart, "--show-only=templates/configmap.yaml",
		"--set=metrics.url=http://metrics/write,metrics.monitors.detect=false,"+values)
	return findObject(t, manifests, "ConfigMap").Data
}

func TestPresetSelectsPartsAndJobNames(t *testing.T) {
	f := func(values, want string) {
		t.Helper()
		files := renderMetricsConfig(t, values)
		check(t, validate(t, files))

		var jobs []string
		for _, match := range jobSetting.FindAllStringSubmatch(files["config.alloy"], -1) {
			jobs = append(jobs, match[1])
		}
		if got := strings.Join(slices.Compact(jobs), " "); got != want {
			t.Errorf("%s: the jobs are %q, want %q", values, got, want)
		}
	}

	const rest = "coredns kube-state-metrics node-exporter kubernetes-pods kubernetes-service-endpoints divvy"
	f("preset=", "kubelet cadvisor kube-apiserver node-exporter kubernetes-pods divvy")
	f("preset=standard,namespaces={shop}", "kubelet apiserver "+rest)
	f("preset=minimal,"+systemParts, "kubelet apiserver kube-scheduler kube-controller-manager kube-etcd kube-proxy "+rest)

	// After helm upgrade --reuse-values, the values of new parts are missing.
	f("preset=standard,metrics.kubeState=null,metrics.coreDNS=null,metrics.etcd=null", "kubelet apiserver "+rest)

	const parts = "kubelet cadvisor apiServer scheduler controllerManager etcd kubeProxy coreDNS kubeState hosts annotatedPods annotatedServices self"
	renamed := "preset=minimal," + systemParts
	for part := range strings.FieldsSeq(parts) {
		renamed += fmt.Sprintf(",metrics.%s.jobName=%[1]s", part)
	}
	f(renamed, parts)
}

func TestExcludedNamespacesApplyToServicesButNotToAPIServers(t *testing.T) {
	files := renderMetricsConfig(t, "preset=standard,excludeNamespaces={default,ci}")
	check(t, validate(t, files))

	config := strings.Join(strings.Fields(files["config.alloy"]), " ")
	if !strings.Contains(config, `role = "endpointslice" field = "metadata.namespace!=default,metadata.namespace!=ci"`) {
		t.Error("the Services of excluded namespaces are discovered")
	}
	if strings.Contains(config, `target_label = "namespace" replacement = "default"`) {
		t.Error("the API servers have an excluded namespace")
	}
}

func TestRulesOfAPreset(t *testing.T) {
	files := renderMetricsConfig(t, "preset=minimal,metrics.attachPodLabels={example.org/team},metrics.addToMinimal={node_zfs_.+},"+systemParts)

	// The labels of discovery would make the expected targets hard to read.
	endOfRules := regexp.MustCompile(`}\n\ndiscovery.deduplicate `)
	config := endOfRules.ReplaceAllString(files["config.alloy"], "rule {\nregex = \"__(meta|tmp)_.+\"\naction = \"labeldrop\"\n}\n$0")
	runRuleTests(t, config, "testdata/preset-rules.yaml")
}

func TestOnlyReachableSystemPodsAreScraped(t *testing.T) {
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS(chart)))
	template, err := os.ReadFile("testdata/reachable.yaml")
	check(t, err)
	check(t, os.WriteFile(filepath.Join(dir, "templates/reachable.yaml"), template, 0o644))

	got := findObject(t, render(t, dir, bothURLs, "--show-only=templates/reachable.yaml"), "ConfigMap").Data
	for cluster, want := range map[string]string{
		"managed":  `[]`,
		"kubeadm":  `[]`,
		"unusable": `[]`,
		"opened":   `["controllerManager","etcd","kubeProxy","scheduler"]`,
		"eks":      `["kubeProxy"]`,
	} {
		if got[cluster] != want {
			t.Errorf("%s: got %s, want %s", cluster, got[cluster], want)
		}
	}
}

func TestPermissionsOfAPreset(t *testing.T) {
	f := func(values, granted, denied string) {
		t.Helper()
		got := listPermissions(t, render(t, chart, bothURLs, "--set="+values))
		if !slices.Contains(got, granted) || slices.Contains(got, denied) {
			t.Errorf("%s: got %q, want %q and not %q", values, got, granted, denied)
		}
	}
	f("preset=standard", ":list deployments", ":list secrets")
	f("preset=standard,metrics.kubeState.extraResources={secrets}", ":list secrets", ":list configmaps")
	f("preset=standard,namespaces={shop}", "shop:list deployments", ":list deployments")
	f("preset=standard,namespaces={shop}", "kube-system:list endpointslices", ":list endpointslices")
	f("metrics.scheduler.enabled=true,metrics.apiServer.enabled=false", ":get /metrics", ":list deployments")
}
