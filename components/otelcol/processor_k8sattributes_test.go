package otelcol

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/internal/kubetest"
	"github.com/divvy-collector/divvy/otel"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// resources is the end of a pipeline: the attributes of the resources that arrive there.
type resources chan string

func (r resources) kind() kinds.Kind {
	return kinds.Of[struct{}, consumerExports]("test.resources", func(env kinds.Env, _ struct{}) (kinds.Instance[struct{}], error) {
		d := otel.NewGate(env.ID)
		d.Open(otel.Input{Traces: func(_ context.Context, d ptrace.Traces) error {
			r <- fmt.Sprint(d.ResourceSpans().At(0).Resource().Attributes().AsRaw())
			return nil
		}})
		env.Export(consumerExports{Consumer{d}})
		return resting{}, nil
	})
}

// resting is a component that has nothing to do.
type resting struct{}

func (resting) Run(ctx context.Context) error { <-ctx.Done(); return nil }
func (resting) Update(struct{}) error         { return nil }

const lister = `
apiVersion: v1
kind: ServiceAccount
metadata: {namespace: shop, name: divvy}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: lister}
rules: [{apiGroups: [""], resources: [pods, namespaces], verbs: [list, watch]}]
`

const allowed = `
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: lister}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: lister}
subjects: [{kind: ServiceAccount, namespace: shop, name: divvy}]
`

// Spans get the attributes of the pod that they come from, once the account may see it.
// Until then the component says which right is missing.
func TestSpansAreNotedWithTheirPod(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a Kubernetes API server")
	}
	s, a, got := kubetest.Start(t), free(t, 1), make(resources, 100)
	s.AddNamespace("shop", map[string]string{"stage": "live"})
	s.SetPod(kubetest.Pod{Namespace: "shop", Name: "web-0", IP: "127.0.0.1", Labels: map[string]string{"team": "a"}})
	s.Apply(lister)
	t.Setenv("KUBECONFIG", s.Kubeconfig(s.Token("shop", "divvy")))
	n := start(t, t.TempDir(), fmt.Sprintf(`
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
test.resources "end" { }`, a...), got.kind())
	health := func() string {
		for _, c := range n.Components() {
			if c.Name == "otelcol.processor.k8sattributes" {
				return c.Health.State.String() + " " + c.Health.Message
			}
		}
		return "gone"
	}
	until(t, func() bool {
		h := health()
		return strings.HasPrefix(h, "unhealthy") && strings.Contains(h, "list pods") && strings.Contains(h, "list namespaces")
	}, health)
	send(t, a[0], "traces", "early")
	if one, want := <-got, "map[k8s.pod.ip:127.0.0.1]"; one != want {
		t.Errorf("got %s; want %s", one, want)
	}
	s.Apply(allowed)
	until(t, func() bool { return health() == "healthy 1 pods known" }, health)
	send(t, a[0], "traces", "late")
	if one, want := <-got, "map[container.image.tag:1 k8s.namespace.labels.stage:live k8s.pod.ip:127.0.0.1 k8s.pod.name:web-0 team:a]"; one != want {
		t.Errorf("got %s; want %s", one, want)
	}
}
