package otelcol

import (
	"errors"
	"maps"
	"net"
	"net/http"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/receiver"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/otel/receivers"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

func newObjectsFactory(p *receivers.Positions) receiver.Factory {
	return receivers.KubernetesObjects(p, loadObjectsAPI)
}

// loadObjectsAPI returns the API server of otelcol.receiver.k8sobjects, as the Collector chooses it.
func loadObjectsAPI(auth, context string) (api *rest.Config, err error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	switch {
	case auth == "kubeConfig":
		api, err = loadKubeconfigContext(context)
	case auth == "none" && host != "":
		api = &rest.Config{Host: "https://" + net.JoinHostPort(host, port), Insecure: true}
	default:
		api, err = rest.InClusterConfig()
	}
	if err != nil {
		return nil, err
	}

	api.Proxy = http.ProxyURL(nil)
	return api, nil
}

// rejectLeaderElector is the conversion of k8s_leader_elector. The argument exists so that a
// converted configuration gets this error.
func rejectLeaderElector(any) (any, error) {
	return nil, errors.New("divvy has no such extension; remove this setting, and run one replica, " +
		"or run divvy with --cluster.enabled and add clustering { enabled = true } to this component")
}

// rejectMetadataExporters is the conversion of metadata_exporters.
func rejectMetadataExporters(v any) (any, error) {
	if len(v.([]string)) > 0 {
		return nil, errors.New("no exporter of divvy accepts this metadata; remove this setting, " +
			"and set logs in output to get the metadata as entity events")
	}
	return v, nil
}

// checkKubeletStats finds a metric that needs the capacity of the node, but has no client to get it.
func checkKubeletStats(m values) error {
	metrics, _ := m["metrics"].(values)
	for _, name := range slices.Sorted(maps.Keys(metrics)) {
		isEnabled := metrics[name].(values)["enabled"] == true
		if isEnabled && strings.HasSuffix(name, ".node.utilization") && m["k8s_api_config"] == nil {
			return errors.New("metrics: " + name + " needs the API server; add the block k8s_api_config")
		}
	}
	return nil
}

// volumeAttributes are the resource attributes that otelcol.receiver.kubeletstats accepts, but that
// upstream does not collect.
var volumeAttributes = []string{
	"aws.volume.id", "fs.type", "gce.pd.name", "glusterfs.endpoints.name", "glusterfs.path", "partition",
}

func removeVolumeAttributes(m values) {
	attributes, _ := m["resource_attributes"].(values)
	for _, name := range volumeAttributes {
		delete(attributes, name)
	}
}

// lintVolumeAttributes finds the volumeAttributes that are enabled.
func (k *kind) lintVolumeAttributes(args any) (found []kinds.ArgumentError) {
	m := values{}
	_ = k.schema().translate(reflect.ValueOf(args), m) // the kind's Check reports its errors

	for _, name := range volumeAttributes {
		if ensureSection(m, []string{"resource_attributes", name})["enabled"] == true {
			text := "the resource attribute " + name + " is not collected, as in the Collector; remove it"
			found = append(found, kinds.ArgumentError{Path: []string{"resource_attributes"}, Text: text})
		}
	}
	return found
}

// checkObjects finds the errors of otelcol.receiver.k8sobjects that upstream finds only when it
// has reached the API server.
func checkObjects(m values) error {
	objects, _ := m["objects"].([]any)
	if len(objects) == 0 {
		return errors.New(`add at least one block object, such as object { name = "pods" }`)
	}

	for _, object := range objects {
		if name, _ := object.(values)["name"].(string); name == "" {
			return errors.New(`objects: name is required; write for example name = "pods"`)
		}
	}
	return nil
}

// convertNamespaceFilters rewrites each exact name as a regular expression. Upstream reads only
// the latter, and would treat the filter as one that matches every namespace.
func convertNamespaceFilters(list any) (any, error) {
	for _, item := range list.([]any) {
		filter := item.(values)
		if name, ok := filter["strict"].(string); ok && filter["regexp"] == nil {
			filter["regexp"] = "^" + regexp.QuoteMeta(name) + "$"
			delete(filter, "strict")
		}
	}
	return list, nil
}
