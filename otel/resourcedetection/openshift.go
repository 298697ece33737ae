package resourcedetection

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"

	"github.com/divvy-collector/divvy/base/httpauth"
)

const serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount/"

// detectOpenShift reads the cluster's Infrastructure object.
func (p *detection) detectOpenShift(ctx context.Context) (attributeMap, error) {
	address := p.cfg.OpenShift.Address
	if address == "" {
		if !p.inKubernetes() {
			return nil, errOtherPlatform
		}
		address = "https://" + net.JoinHostPort(p.Getenv("KUBERNETES_SERVICE_HOST"), p.Getenv("KUBERNETES_SERVICE_PORT"))
	}

	client, header, err := p.newOpenShiftClient(ctx, address)
	if err != nil {
		return nil, err
	}
	const statusPath = "/apis/config.openshift.io/v1/infrastructures/cluster/status"
	body, err := get(ctx, client, strings.TrimSuffix(address, "/")+statusPath, header)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errOtherPlatform, err)
	}
	return parseInfrastructure(body)
}

// newOpenShiftClient uses the token and the CA of the pod unless the arguments have others.
func (p *detection) newOpenShiftClient(ctx context.Context, address string) (*http.Client, http.Header, error) {
	token := string(p.cfg.OpenShift.Token)
	if token == "" {
		content, err := p.readFile(serviceAccountDir + "token")
		if err != nil {
			return nil, nil, fmt.Errorf("read the token of the service account: %w", err)
		}
		token = strings.TrimSpace(string(content))
	}

	settings := p.cfg.OpenShift.TLS
	verifiesServer := strings.HasPrefix(address, "https:") && !settings.Insecure && !settings.InsecureSkipVerify
	if verifiesServer && settings.CAPem == "" {
		settings.CAFile = cmp.Or(settings.CAFile, filepath.Join(p.Root, serviceAccountDir, "ca.crt"))
	}

	tlsConfig, err := settings.LoadTLSConfig(ctx)
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: tlsConfig}
	client := &http.Client{Transport: transport, CheckRedirect: httpauth.CheckRedirect}
	return client, http.Header{"Authorization": {"Bearer " + token}}, err
}

func parseInfrastructure(body []byte) (attributeMap, error) {
	var infrastructure struct {
		Status struct {
			InfrastructureName string
			PlatformStatus     struct {
				Type                                 string
				AWS, Azure, GCP, IBMCloud, OpenStack struct{ Region, CloudName, Location string }
			}
		}
	}
	err := json.Unmarshal(body, &infrastructure)

	var provider, platform, region string
	switch s := infrastructure.Status.PlatformStatus; strings.ToLower(s.Type) {
	case "aws":
		provider = "aws"
		platform = "aws_openshift"
		region = s.AWS.Region
	case "azure":
		provider = "azure"
		platform = "azure.openshift"
		region = s.Azure.CloudName
	case "gcp":
		provider = "gcp"
		platform = "gcp_openshift"
		region = s.GCP.Region
	case "ibmcloud":
		provider = "ibm_cloud"
		platform = "ibm_cloud_openshift"
		region = s.IBMCloud.Location
	case "openstack":
		region = s.OpenStack.CloudName
	}

	return attributeMap{
		"cloud.provider":   provider,
		"cloud.platform":   platform,
		"cloud.region":     strings.ToLower(region),
		"k8s.cluster.name": infrastructure.Status.InfrastructureName,
	}, err
}
