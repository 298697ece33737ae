package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/kubetest"
	"github.com/divvy-collector/divvy/testkit/receivers/loki"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// denialTimeout is how long a component may take to report a missing permission.
const denialTimeout = 5 * time.Second

// podLogsRole grants the permissions that loki.source.podlogs needs in addition to the manifests.
const podLogsRole = `
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: divvy-podlogs}
rules:
  - apiGroups: [monitoring.grafana.com]
    resources: [podlogs]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: divvy-podlogs}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: divvy-podlogs}
subjects: [{kind: ServiceAccount, name: divvy, namespace: divvy}]
`

// PodLogs objects are created, changed and deleted while pods write. The selected logs are read
// with the configured labels, and no line arrives twice.
func podLogsObjects(t *testing.T, api *kubetest.Server, kubelet *kubetest.Kubelet) {
	api = api.With(t)
	api.InstallPodLogs()
	api.AddNamespace("shop", map[string]string{"env": "prod"})
	pods := map[string]*kubetest.Writer{}
	for _, name := range []string{"web", "db"} {
		pods[name] = kubelet.Run(kubetest.Pod{Namespace: "shop", Name: name, Labels: map[string]string{"app": name}})
	}
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	receiver := loki.New(loki.Config{})
	sink := fx.serve(fx.host+":23100", receiver)
	t.Cleanup(func() { sink.Close() })
	d := fx.newDivvy()
	d.env = []string{"KUBECONFIG=" + api.Kubeconfig(api.Token("divvy", "divvy"))}
	d.configure(fmt.Sprintf(`
loki.source.podlogs "all" {
  forward_to = [loki.write.out.receiver]
  client {
    kubeconfig_file = sys.env("KUBECONFIG")
  }
}

loki.write "out" {
  endpoint {
    url = "http://%s:23100/loki/api/v1/push"
  }
}
`, fx.host))
	health := func() string { return d.fetchComponent("loki.source.podlogs.all").Health.Message }
	number := 0
	// write makes a container write a line, which must arrive with these labels. If labels is
	// empty, it must not arrive.
	write := func(c *kubetest.Writer, labels string) {
		t.Helper()
		number++
		text := fmt.Sprint("line ", number)
		c.Write("stdout", "%s", text)
		arrived := func() string {
			lines := receiver.Lines()
			i := slices.IndexFunc(lines, func(l loki.Line) bool { return l.Text == text })
			if i < 0 {
				return ""
			}
			return lines[i].Labels
		}
		if labels != "" {
			fx.waitUntil(20*time.Second, text+" arrives", func() bool { return arrived() != "" })
		} else {
			fx.wait(2 * time.Second)
		}
		if got := arrived(); got != labels {
			t.Errorf("%s has the labels %s; want %s", text, got, labels)
		}
	}
	// apply sets the object's spec, and waits until that many logs are read.
	apply := func(logs int, spec string) {
		t.Helper()
		api.Apply("{apiVersion: monitoring.grafana.com/v1alpha2, kind: PodLogs, metadata: {namespace: shop, name: all}, spec: " + spec + "}")
		fx.waitUntil(20*time.Second, fmt.Sprintf("%d logs are read, not: %s", logs, health()), func() bool {
			return strings.HasPrefix(health(), fmt.Sprintf("reading the logs of %d containers", logs))
		})
	}

	writeAlloyPositions(t, d, pods["web"])
	d.start()
	fx.waitUntil(denialTimeout, "the missing permission is reported", func() bool { return strings.Contains(health(), "list podlogs") })
	api.Apply(podLogsRole)
	const container = `namespaceSelector: {matchLabels: {env: prod}}, relabelings: [{sourceLabels: [__meta_kubernetes_pod_container_name], targetLabel: container}`
	apply(1, `{selector: {matchLabels: {app: web}}, `+container+`]}`)
	write(pods["web"], `{container="app", instance="shop/web:app", job="shop/all"}`)
	write(pods["db"], "")
	apply(0, `{selector: {matchLabels: {app: nobody}}, `+container+`]}`)
	apply(2, `{selector: {}, `+container+`, {targetLabel: team, replacement: shop}]}`)
	write(pods["web"], `{container="app", instance="shop/web:app", job="shop/all", team="shop"}`)
	debugger := pods["web"].Debug("debugger")
	write(debugger, `{container="debugger", instance="shop/web:debugger", job="shop/all", team="shop"}`)

	api.Apply("{apiVersion: monitoring.grafana.com/v1alpha2, kind: PodLogs, metadata: {namespace: shop, name: wrong}, spec: {selector: {}, relabelings: [{regex: '('}]}}")
	fx.waitUntil(20*time.Second, "the invalid object is reported", func() bool { return strings.Contains(health(), "wrong PodLogs: shop/wrong") })
	write(pods["db"], `{container="app", instance="shop/db:app", job="shop/all", team="shop"}`)
	apply(1, `{selector: {}, `+container+`, {sourceLabels: [__meta_kubernetes_pod_container_ephemeral], regex: "true", action: keep}]}`)
	write(debugger, `{container="debugger", instance="shop/web:debugger", job="shop/all"}`)
	api.Delete(kubetest.MustParse("{apiVersion: monitoring.grafana.com/v1alpha2, kind: PodLogs, metadata: {namespace: shop, name: all}}"))
	fx.waitUntil(20*time.Second, "nothing is read", func() bool { return strings.HasPrefix(health(), "reading the logs of 0 containers") })
	fx.wait(6 * time.Second) // a pod that was deleted may have last lines
	write(pods["db"], "")
	if n := receiver.Duplicates(); n > 0 {
		t.Errorf("%d lines arrived twice", n)
	}
	var old []string
	for _, l := range receiver.Lines() {
		if strings.HasPrefix(l.Text, "old") {
			old = append(old, l.Text)
		}
	}
	if !slices.Equal(old, []string{"old, which Alloy has not sent"}) {
		t.Errorf("lines written before the start arrived as %q", old)
	}
}

// writeAlloyPositions makes the pod shop/web write two lines, and leaves an Alloy positions file in
// the storage of d that marks the first as sent.
func writeAlloyPositions(t *testing.T, d *divvy, web *kubetest.Writer) {
	t.Helper()
	at := time.Now()
	web.WriteAt(at, "stdout", "old, which Alloy has sent")
	web.WriteAt(at.Add(time.Millisecond), "stdout", "old, which Alloy has not sent")
	dir := filepath.Join(d.storage, "loki.source.podlogs.all")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintf("positions:\n  ? path: cursor-shop/web:app:%s\n    labels: '{job=\"shop/all\"}'\n  : \"%d\"\n", web.UID(), at.UnixMicro())
	if err := os.WriteFile(filepath.Join(dir, "positions.yml"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
