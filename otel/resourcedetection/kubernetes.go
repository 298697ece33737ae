package resourcedetection

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"
)

func (p *detection) inKubernetes() bool { return p.Getenv("KUBERNETES_SERVICE_HOST") != "" }

// findAPIServer returns the address and the credentials that a block selects.
func (p *detection) findAPIServer(k Kubernetes) (*rest.Config, error) {
	if k.Auth == "kubeConfig" && k.Context != "" {
		return p.KubeconfigContext(k.Context)
	}
	return p.Kubernetes(k.Auth)
}

// queryAPIServer decodes a response of the API server.
func (p *detection) queryAPIServer(ctx context.Context, k Kubernetes, path string, to any) error {
	cfg, err := p.findAPIServer(k)
	if err != nil {
		return err
	}
	c, err := rest.HTTPClientFor(cfg)
	if err != nil {
		return err
	}
	return getJSON(ctx, c, strings.TrimSuffix(cfg.Host, "/")+path, to)
}

// A kubeObject has the fields that detectors read from nodes, namespaces and ConfigMaps.
type kubeObject struct {
	Metadata struct{ UID string }
	Data     map[string]string
}

func (p *detection) detectNode(ctx context.Context) (attributeMap, error) {
	name := p.Getenv(p.cfg.Node.Variable)
	if name == "" {
		return nil, fmt.Errorf("the variable %s is empty; set it to spec.nodeName of the pod", p.cfg.Node.Variable)
	}

	var node kubeObject
	err := p.queryAPIServer(ctx, p.cfg.Node.Kubernetes, "/api/v1/nodes/"+url.PathEscape(name), &node)
	return attributeMap{"k8s.node.name": name, "k8s.node.uid": node.Metadata.UID}, err
}

// detectKubeadm requests only the enabled attributes, since each needs its own permission.
func (p *detection) detectKubeadm(ctx context.Context) (f attributeMap, err error) {
	const system = "/api/v1/namespaces/kube-system"
	var namespace, settings kubeObject
	var cluster struct{ ClusterName string }

	d := p.cfg.listDetectors()["kubeadm"]
	if d.isEnabled("k8s.cluster.uid") {
		err = p.queryAPIServer(ctx, p.cfg.Kubeadm, system, &namespace)
	}
	if err == nil && d.isEnabled("k8s.cluster.name") {
		err = p.queryAPIServer(ctx, p.cfg.Kubeadm, system+"/configmaps/kubeadm-config", &settings)
	}
	if err == nil {
		err = yaml.Unmarshal([]byte(settings.Data["ClusterConfiguration"]), &cluster)
	}

	return attributeMap{"k8s.cluster.uid": namespace.Metadata.UID, "k8s.cluster.name": cluster.ClusterName}, err
}
