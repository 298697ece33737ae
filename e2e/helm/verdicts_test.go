package helm

import (
	"regexp"
	"strings"
	"testing"
)

// findVariables returns the variables of the first container in the objects of a kind.
func findVariables(t *testing.T, manifests, kind string) map[string]string {
	t.Helper()
	variables := map[string]string{}
	for _, v := range findObject(t, manifests, kind).Spec.Template.Spec.Containers[0].Env {
		variables[v.Name] = v.Value
	}
	return variables
}

func TestHookChecksTheArgumentsOfThePods(t *testing.T) {
	f := func(want, values string) {
		t.Helper()
		args := findVariables(t, render(t, chart, bothURLs, "--set="+values), "Job")["DIVVY_RUN_ARGS"]
		t.Setenv("DIVVY_RUN_ARGS", args)

		err := validate(t, map[string]string{"config.alloy": ""})
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", values, err, want)
		}
	}

	f("", "extraArgs={--cluster.name=eu,--cluster.wait-for-size=$(SIZE)},tls.enabled=true,tls.existingSecret=later")
	f("unknown flag: --cluster.nane", "extraArgs={--cluster.nane=$(NAME)}")
	f("none of off, advise and on", "extraArgs={--cluster.balance=yes}")
	f("exactly one PATH", "extraArgs={--config.watch,yes}")
}

func TestMembersWatchTheHostsOfTheDaemonSet(t *testing.T) {
	f := func(kind, values string, wantPods, wantHosts bool) {
		t.Helper()
		v := findVariables(t, render(t, chart, bothURLs, values), kind)
		if (v["DIVVY_DAEMONSET_PODS"] != "") != wantPods || strings.Contains(v["DIVVY_DAEMONSET_HOSTS"], "os=linux") != wantHosts {
			t.Errorf("%s: the %s has %q", values, kind, v)
		}
	}

	f("DaemonSet", "--set=metrics.url=", true, true)
	f("DaemonSet", "--set=tolerations[0].key=gpu", true, false)
	f("DaemonSet", large, false, false)
	f("Deployment", large+",largeCluster.nodeSelector.pool=system", true, true)
	f("Deployment", "--set=controller.type=deployment", false, false)
}

func TestSharedConfigurationHasTheHashOfTheAgents(t *testing.T) {
	manifests := render(t, chart, bothURLs, large, "--set=largeCluster.agentConfig=// more", "--show-only=templates/configmap.yaml")
	hashes := regexp.MustCompile(`divvy/config-hash: "(\w+)"`).FindAllStringSubmatch(manifests, -1)

	shared := findObject(t, manifests, "ConfigMap").Data["config.alloy"]
	if len(hashes) != 2 || !strings.HasSuffix(shared, "\n// divvy:agents "+hashes[1][1]) {
		t.Errorf("the hashes are %q, and the configuration is:\n%s", hashes, shared)
	}
}
