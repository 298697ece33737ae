package remote

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/components/adapter"
	kubeargs "github.com/divvy-collector/divvy/components/kubernetes"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// KubernetesConfigMap returns the component type remote.kubernetes.configmap.
func KubernetesConfigMap() component.Kind {
	build := newRemoteKubernetes(kubernetesConfigMap())
	return component.Of[remoteKubernetesArguments, kubernetesExport]("remote.kubernetes.configmap", build).
		As(accounting.RoleAuxiliary, component.OnlyReads).Fetches()
}

// KubernetesSecret returns the component type remote.kubernetes.secret.
func KubernetesSecret() component.Kind {
	build := newRemoteKubernetes(kubernetesSecret())
	return component.Of[remoteKubernetesArguments, kubernetesExport]("remote.kubernetes.secret", build).
		As(accounting.RoleAuxiliary, component.OnlyReads).Fetches()
}

// remoteKubernetesArguments are the arguments of remote.kubernetes.secret and
// remote.kubernetes.configmap.
type remoteKubernetesArguments struct {
	Namespace string `alloy:"namespace,attr"`
	Name      string `alloy:"name,attr"`

	// A poll must end before the next one begins.
	PollFrequency time.Duration `alloy:"poll_frequency,attr,optional"`
	PollTimeout   time.Duration `alloy:"poll_timeout,attr,optional"`

	Client kubeargs.Client `alloy:"client,block,optional"`
}

// SetToDefault sets the documented defaults.
func (a *remoteKubernetesArguments) SetToDefault() {
	*a = remoteKubernetesArguments{PollFrequency: time.Minute, PollTimeout: 15 * time.Second}
	a.Client.SetToDefault()
}

// Validate returns all argument errors, joined.
func (a *remoteKubernetesArguments) Validate() error {
	errs := []error{
		adapter.CheckPositive("poll_frequency", a.PollFrequency),
		adapter.CheckPositive("poll_timeout", a.PollTimeout),
	}
	if a.Namespace == "" || a.Name == "" {
		errs = append(errs, errors.New("namespace and name must not be empty"))
	}
	return errors.Join(errs...)
}

// kubernetesExport is the entries of an object, by name.
type kubernetesExport struct {
	Data map[string]alloytypes.OptionalSecret `alloy:"data,attr"`
}

// A kubernetesObject is a kind of object whose entries can be exported.
type kubernetesObject struct {
	resource string
	get      func(context.Context, kubernetes.Interface, remoteKubernetesArguments) (map[string]alloytypes.OptionalSecret, error)
}

// kubernetesSecret reads a Secret. Its entries are exported as secrets.
func kubernetesSecret() kubernetesObject {
	get := func(
		ctx context.Context, c kubernetes.Interface, a remoteKubernetesArguments,
	) (map[string]alloytypes.OptionalSecret, error) {
		s, err := c.CoreV1().Secrets(a.Namespace).Get(ctx, a.Name, metav1.GetOptions{})
		if err != nil {
			return nil, err
		}

		out := make(map[string]alloytypes.OptionalSecret, len(s.Data))
		for name, value := range s.Data {
			out[name] = alloytypes.OptionalSecret{IsSecret: true, Value: string(value)}
		}
		return out, nil
	}
	return kubernetesObject{resource: "secrets", get: get}
}

// kubernetesConfigMap reads a ConfigMap. Its entries are not secret, and binary entries are
// omitted.
func kubernetesConfigMap() kubernetesObject {
	get := func(
		ctx context.Context, c kubernetes.Interface, a remoteKubernetesArguments,
	) (map[string]alloytypes.OptionalSecret, error) {
		m, err := c.CoreV1().ConfigMaps(a.Namespace).Get(ctx, a.Name, metav1.GetOptions{})
		if err != nil {
			return nil, err
		}

		out := make(map[string]alloytypes.OptionalSecret, len(m.Data))
		for name, value := range m.Data {
			out[name] = alloytypes.OptionalSecret{Value: value}
		}
		return out, nil
	}
	return kubernetesObject{resource: "configmaps", get: get}
}

// A remoteKubernetes polls an object and exports its entries whenever they change. Dependent
// components wait for the first successful poll. After a failure the last entries remain exported.
type remoteKubernetes struct {
	log    *slog.Logger
	object kubernetesObject
	poll   *cell.Cell[kubernetesPoll]
	out    adapter.Outlet[kubernetesExport]
}

// A kubernetesPoll holds the arguments and the client built from them.
type kubernetesPoll struct {
	args   remoteKubernetesArguments
	client kubernetes.Interface
}

// newRemoteKubernetes returns the build function for a kind of object. Polling starts with Run.
func newRemoteKubernetes(
	object kubernetesObject,
) func(component.Env, remoteKubernetesArguments) (component.Instance[remoteKubernetesArguments], error) {
	return func(env component.Env, a remoteKubernetesArguments) (component.Instance[remoteKubernetesArguments], error) {
		c, err := kube.New(a.Client.Kube())
		if err != nil {
			return nil, err
		}

		r := &remoteKubernetes{
			log:    env.Log,
			object: object,
			poll:   cell.New(kubernetesPoll{a, c}),
			out:    adapter.Outlet[kubernetesExport]{Export: env.Export},
		}
		r.out.Fail(errors.New("no response yet"))
		return r, nil
	}
}

// Update triggers an immediate poll with the new arguments.
func (r *remoteKubernetes) Update(a remoteKubernetesArguments) error {
	c, err := kube.New(a.Client.Kube())
	if err != nil {
		return err
	}
	r.poll.Set(kubernetesPoll{a, c})
	return nil
}

// Run polls until ctx is done.
func (r *remoteKubernetes) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		p, changed := r.poll.Get()
		r.pollUntilChanged(ctx, p, changed)
	}
	return nil
}

// pollUntilChanged polls until ctx is done or the arguments change.
func (r *remoteKubernetes) pollUntilChanged(ctx context.Context, p kubernetesPoll, changed <-chan struct{}) {
	runPeriodically(ctx, changed, p.args.PollFrequency, func() error {
		err := r.pollOnce(ctx, p)
		if err != nil && ctx.Err() == nil && r.out.Fail(err) {
			r.log.Error(r.out.DescribeFailure("cannot read the object"), "err", err)
		}
		return err
	})
}

// pollOnce fetches the object and exports its entries.
func (r *remoteKubernetes) pollOnce(ctx context.Context, p kubernetesPoll) error {
	ctx, cancel := context.WithTimeout(ctx, p.args.PollTimeout)
	defer cancel()

	entries, err := r.object.get(ctx, p.client, p.args)
	if err != nil {
		q := kube.Question{Verb: "get", Resource: r.object.resource, Namespace: p.args.Namespace, Name: p.args.Name}
		return q.Wrap(err)
	}

	r.out.Publish(kubernetesExport{Data: entries}, fmt.Sprintf("polled %d entries", len(entries)))
	return nil
}

// Health reports the outcome of the last poll.
func (r *remoteKubernetes) Health() component.Health { return r.out.Health() }
