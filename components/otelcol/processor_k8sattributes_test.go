package otelcol

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/k8sattributes"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/kubetest"
)

// A resourceSink receives the attributes of the resources at the end of a pipeline.
type resourceSink chan string

func (r resourceSink) kind() kinds.Kind {
	return kinds.Of[struct{}, consumerExports]("test.resources", func(env kinds.Env, _ struct{}) (kinds.Instance[struct{}], error) {
		d := otel.NewGate(env.ID)
		d.Open(otel.Input{Traces: func(_ context.Context, d ptrace.Traces) error {
			r <- fmt.Sprint(d.ResourceSpans().At(0).Resource().Attributes().AsRaw())
			return nil
		}})
		env.Export(consumerExports{Consumer{d}})
		return idleComponent{}, nil
	})
}

type idleComponent struct{}

func (idleComponent) Run(ctx context.Context) error { <-ctx.Done(); return nil }
func (idleComponent) Update(struct{}) error         { return nil }

const listerRole = `
apiVersion: v1
kind: ServiceAccount
metadata: {namespace: shop, name: divvy}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: lister}
rules: [{apiGroups: [""], resources: [pods, namespaces], verbs: [list, watch]}]
`

const listerBinding = `
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: lister}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: lister}
subjects: [{kind: ServiceAccount, namespace: shop, name: divvy}]
`

// Spans get the attributes of their pod once the service account may list pods. Until then the
// health names the missing permissions.
func TestSpansGetPodAttributes(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a Kubernetes API server")
	}
	s := kubetest.Start(t)
	a := reserveAddrs(t, 1)
	got := make(resourceSink, 100)
	s.AddNamespace("shop", map[string]string{"stage": "live"})
	s.SetPod(kubetest.Pod{Namespace: "shop", Name: "web-0", IP: "127.0.0.1", Labels: map[string]string{"team": "a"}})
	s.Apply(listerRole)
	t.Setenv("KUBECONFIG", s.Kubeconfig(s.Token("shop", "divvy")))
	const config = `
otelcol.receiver.otlp "in" {
	http { endpoint = %q }
	output { traces = [otelcol.processor.k8sattributes.pods.input] }
}
otelcol.processor.k8sattributes "pods" {
	auth_type = "kubeConfig"
	extract {
		metadata = ["k8s.pod.name", "container.image.tag"]
		label {
			from = "pod"
			key  = "team"
			tag_name = "team"
		}
		label {
			from = "namespace"
			key  = "stage"
		}
	}
	output { traces = [test.resources.end.input] }
}
test.resources "end" { }`
	n := startNode(t, t.TempDir(), fmt.Sprintf(config, a...), got.kind())
	health := func() string {
		for _, c := range n.Components() {
			if c.Name == "otelcol.processor.k8sattributes" {
				return c.Health.State.String() + " " + c.Health.Message
			}
		}
		return "gone"
	}
	waitFor(t, func() bool {
		h := health()
		return strings.HasPrefix(h, "unhealthy") && strings.Contains(h, "list pods") && strings.Contains(h, "list namespaces")
	}, health)
	sendItem(t, a[0], "traces", "early")
	if one, want := <-got, "map[k8s.pod.ip:127.0.0.1]"; one != want {
		t.Errorf("got %s; want %s", one, want)
	}
	s.Apply(listerBinding)
	waitFor(t, func() bool { return health() == "healthy 1 pods known" }, health)
	sendItem(t, a[0], "traces", "late")
	if one, want := <-got, "map[container.image.tag:1 k8s.namespace.labels.stage:live k8s.pod.ip:127.0.0.1 k8s.pod.name:web-0 team:a]"; one != want {
		t.Errorf("got %s; want %s", one, want)
	}

	// On demand, nothing is watched before the first span, which still gets its attributes.
	t.Setenv(onDemandVariable, "true")
	a = reserveAddrs(t, 1)
	n = startNode(t, t.TempDir(), fmt.Sprintf(config, a...), got.kind())
	waitFor(t, func() bool { return health() == "healthy pods are listed when the first data arrives" }, health)

	sendItem(t, a[0], "traces", "first")
	if one := <-got; !strings.Contains(one, "k8s.pod.name:web-0") {
		t.Errorf("the first span has the attributes %s", one)
	}
}

func TestEnforcedNamespaceRejectsDataWhilePodsAreNotListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a podArguments
		a.Isolation.Enabled = true
		p := &podAttributes{desired: cell.New(a)}
		if err := p.awaitSender(t.Context()); !errors.Is(err, errUnknownSender) {
			t.Errorf("without a table: %v", err)
		}

		f := &k8sattributes.Finder{Table: k8sattributes.NewTable(a.buildTableConfig())}
		p.finder.Store(f)
		p.table.Store(f.Table)
		if err := p.awaitSender(t.Context()); !errors.Is(err, errUnknownSender) {
			t.Errorf("with an incomplete table: %v", err)
		}
	})
}
