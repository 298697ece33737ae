package receivers

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/k8sobjectsreceiver"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/receiver"
	"go.opentelemetry.io/collector/receiver/receiverhelper"
	"go.uber.org/zap"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/base/supervise"
)

// listTimeout is twice the time after which the API server ends a request itself.
const listTimeout = 2 * time.Minute

// KubernetesObjects returns the factory of a receiver for Kubernetes objects, with the configuration
// and the records of the Collector's. That one can neither resume a watch nor retry its first request.
// loadAPI returns the server and the credentials for the arguments auth_type and context.
func KubernetesObjects(p *Positions, loadAPI func(auth, context string) (*rest.Config, error)) receiver.Factory {
	library := k8sobjectsreceiver.NewFactory()
	create := func(
		_ context.Context, set receiver.Settings, cfg component.Config, next consumer.Logs,
	) (receiver.Logs, error) {
		report, err := receiverhelper.NewObsReport(receiverhelper.ObsReportSettings{
			ReceiverID:             set.ID,
			Transport:              "http",
			ReceiverCreateSettings: set,
		})

		r, _ := newReader(set, p, next)
		r.Component = &objectReceiver{cfg: cfg.(*k8sobjectsreceiver.Config), loadAPI: loadAPI, reader: r, report: report}
		return r, err
	}

	return receiver.NewFactory(library.Type(), library.CreateDefaultConfig,
		receiver.WithLogs(create, library.LogsStability()))
}

// An objectReceiver runs an objectStream for each type of object and each of its namespaces.
type objectReceiver struct {
	cfg     *k8sobjectsreceiver.Config
	loadAPI func(auth, context string) (*rest.Config, error)
	reader  *reader
	report  *receiverhelper.ObsReport

	component.ShutdownFunc // set by Start
}

// Start implements component.Component.
func (r *objectReceiver) Start(ctx context.Context, _ component.Host) error {
	api, err := r.loadAPI(string(r.cfg.AuthType), r.cfg.Context)
	if err != nil {
		return err
	}
	api.QPS = max(r.cfg.KubeAPIQPS, 0)
	api.Burst = max(r.cfg.KubeAPIBurst, 0)

	streams, err := r.listStreams(ctx, api)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	running := supervise.NewGroup(ctx)
	for _, s := range streams {
		running.Go(func() { s.run(ctx) })
	}

	r.ShutdownFunc = func(context.Context) error {
		cancel()
		running.Wait()
		return nil
	}
	return nil
}

func (r *objectReceiver) listStreams(ctx context.Context, api *rest.Config) (streams []*objectStream, err error) {
	client, err := dynamic.NewForConfig(api)
	if err != nil {
		return nil, err
	}
	served, err := listResources(api)
	if err != nil {
		return nil, err
	}

	counts := map[string]int{} // of the blocks that watch the same objects
	for _, object := range r.cfg.Objects {
		resource, err := chooseResource(served, object)
		if err != nil {
			if r.cfg.ErrorMode == k8sobjectsreceiver.PropagateError {
				return nil, err
			}
			if r.cfg.ErrorMode == k8sobjectsreceiver.IgnoreError {
				r.reader.log.Info("object skipped", zap.Error(err))
			}
			continue
		}

		namespaces, err := listNamespaces(ctx, client, object)
		if err != nil {
			return nil, err
		}
		for _, namespace := range namespaces {
			key := fmt.Sprint(api.Host, " ", resource.GroupResource(), " ", namespace, " ", object.Mode)
			counts[key]++
			streams = append(streams, &objectStream{
				objectReceiver: r,
				object:         object,
				client:         client.Resource(resource).Namespace(namespace),
				key:            fmt.Sprint(key, " ", counts[key]),
			})
		}
	}

	if len(streams) == 0 {
		return nil, errors.New("the cluster has none of the types of objects, or all namespaces are excluded")
	}
	return streams, nil
}

// listResources returns the preferred version of each type of object, without the groups that fail.
func listResources(api *rest.Config) ([]*metav1.APIResourceList, error) {
	client, err := discovery.NewDiscoveryClientForConfig(api)
	if err != nil {
		return nil, err
	}

	served, err := client.ServerPreferredResources()
	if discovery.IsGroupDiscoveryFailedError(err) {
		return served, nil
	}
	return served, err
}

// chooseResource returns the resource with the name of object: that of its group, or else the first.
func chooseResource(
	served []*metav1.APIResourceList, object *k8sobjectsreceiver.K8sObjectsConfig,
) (found schema.GroupVersionResource, err error) {
	for _, list := range served {
		version, _ := schema.ParseGroupVersion(list.GroupVersion)
		hasName := slices.ContainsFunc(list.APIResources, func(r metav1.APIResource) bool { return r.Name == object.Name })
		if hasName && (found.Empty() || version.Group == object.Group) {
			found = version.WithResource(object.Name)
		}
	}

	if found.Empty() {
		return found, fmt.Errorf("resource not found: %s; kubectl api-resources lists the names", object.Name)
	}
	return found, nil
}

// listNamespaces returns the namespaces in which object is read. The empty name stands for all.
func listNamespaces(
	ctx context.Context, client dynamic.Interface, object *k8sobjectsreceiver.K8sObjectsConfig,
) (names []string, err error) {
	if len(object.Namespaces) > 0 {
		return object.Namespaces, nil
	}
	if len(object.ExcludeNamespaces) == 0 {
		return []string{metav1.NamespaceAll}, nil
	}

	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	resource := schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}
	all, err := client.Resource(resource).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list namespaces: %w", err)
	}

	for _, namespace := range all.Items {
		names = append(names, namespace.GetName())
	}
	for _, filter := range object.ExcludeNamespaces {
		excluded, err := regexp.Compile(filter.Regex)
		if err != nil {
			return nil, err
		}
		names = slices.DeleteFunc(names, excluded.MatchString)
	}
	return names, nil
}
