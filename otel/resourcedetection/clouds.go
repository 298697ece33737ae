package resourcedetection

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"path"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/divvy-collector/divvy/base/httpauth"
)

// get sends a GET request and returns the response body.
func get(ctx context.Context, c *http.Client, url string, header http.Header) ([]byte, error) {
	return sendRequest(ctx, c, http.MethodGet+" "+url, header)
}

// sendRequest returns the body of a successful response. The request has the form "METHOD URL".
func sendRequest(ctx context.Context, c *http.Client, request string, header http.Header) ([]byte, error) {
	method, url, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, header)

	resp, err := c.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(io.LimitReader(resp.Body, 4<<20))
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s %s: %s: %.300s", strings.ToLower(method), url, resp.Status, body)
	}
	return body, err
}

// getJSON sends a GET request and decodes the response body.
func getJSON(ctx context.Context, c *http.Client, url string, to any) error {
	body, err := get(ctx, c, url, nil)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, to)
}

// newDirectClient returns a client that uses no proxy, because a proxy cannot reach link-local
// services.
func newDirectClient() *http.Client {
	dialer := &net.Dialer{Timeout: 2 * time.Second}
	transport := &http.Transport{DisableKeepAlives: true, DialContext: dialer.DialContext}
	return &http.Client{Transport: transport, CheckRedirect: httpauth.CheckRedirect}
}

// readMetadata decodes a JSON or YAML document of the metadata service. The clouds share its
// address, but each serves only its own paths.
func (p *detection) readMetadata(ctx context.Context, path string, header http.Header, to any) error {
	body, err := get(ctx, newDirectClient(), p.Metadata+path, header)
	if err == nil && json.Unmarshal(body, to) != nil {
		err = yaml.Unmarshal(body, to)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errOtherPlatform, err)
	}
	return nil
}

func (p *detection) detectAzure(ctx context.Context) (attributeMap, error) {
	var vm struct {
		Name, Location, Zone, VMID, VMSize, VMScaleSetName, SubscriptionID, ResourceGroupName string

		OSProfile struct{ ComputerName string }
		TagsList  []struct{ Name, Value string }
	}
	const document = "/metadata/instance/compute?api-version=2020-09-01&format=json"
	err := p.readMetadata(ctx, document, http.Header{"Metadata": {"true"}}, &vm)

	f := attributeMap{
		"cloud.provider":           "azure",
		"cloud.platform":           "azure.vm",
		"cloud.region":             vm.Location,
		"cloud.availability_zone":  vm.Zone,
		"cloud.account.id":         vm.SubscriptionID,
		"host.id":                  vm.VMID,
		"host.name":                cmp.Or(vm.OSProfile.ComputerName, vm.Name),
		"azure.vm.name":            vm.Name,
		"azure.vm.size":            vm.VMSize,
		"azure.vm.scaleset.name":   vm.VMScaleSetName,
		"azure.resourcegroup.name": vm.ResourceGroupName,
	}
	for _, tag := range vm.TagsList {
		if matchesAny(p.cfg.Azure.Tags, tag.Name) {
			f["azure.tag."+tag.Name] = tag.Value
		}
	}
	return f, err
}

// detectAKS derives the cluster name from the resource group of the nodes:
// MC_group_cluster_location.
func (p *detection) detectAKS(ctx context.Context) (attributeMap, error) {
	if !p.inKubernetes() {
		return nil, errOtherPlatform
	}

	vm, err := p.detectAzure(ctx)
	name := vm["azure.resourcegroup.name"].(string)
	if parts := strings.Split(name, "_"); len(parts) == 4 && strings.EqualFold(parts[0], "mc") {
		name = parts[2]
	}
	return attributeMap{"cloud.provider": "azure", "cloud.platform": "azure.aks", "k8s.cluster.name": name}, err
}

func (p *detection) detectDigitalOcean(ctx context.Context) (attributeMap, error) {
	var droplet struct {
		ID               json.Number `json:"droplet_id"`
		Hostname, Region string
	}
	err := p.readMetadata(ctx, "/metadata/v1.json", nil, &droplet)

	return attributeMap{
		"cloud.provider": "digitalocean",
		"cloud.region":   droplet.Region,
		"host.id":        droplet.ID.String(),
		"host.name":      droplet.Hostname,
	}, err
}

func (p *detection) detectHetzner(ctx context.Context) (attributeMap, error) {
	var server struct {
		ID               int64  `json:"instance-id"`
		Zone             string `json:"availability-zone"`
		Hostname, Region string
	}
	err := p.readMetadata(ctx, "/hetzner/v1/metadata", nil, &server)

	return attributeMap{
		"cloud.provider":          "hetzner",
		"cloud.platform":          "hetzner.cloud_server",
		"cloud.region":            server.Region,
		"cloud.availability_zone": server.Zone,
		"host.id":                 fmt.Sprint(server.ID),
		"host.name":               server.Hostname,
	}, err
}

func (p *detection) detectHeroku(context.Context) (attributeMap, error) {
	v := func(name string) string { return p.Getenv("HEROKU_" + name) }
	if v("DYNO_ID")+v("APP_ID") == "" {
		return nil, errOtherPlatform
	}

	return attributeMap{
		"cloud.provider":                    "heroku",
		"service.instance.id":               v("DYNO_ID"),
		"service.name":                      v("APP_NAME"),
		"service.version":                   v("RELEASE_VERSION"),
		"heroku.app.id":                     v("APP_ID"),
		"heroku.release.commit":             v("SLUG_COMMIT"),
		"heroku.release.creation_timestamp": v("RELEASE_CREATED_AT"),
	}, nil
}

// detectGCP distinguishes Google's platforms by their environment variables.
func (p *detection) detectGCP(ctx context.Context) (attributeMap, error) {
	base := p.Metadata + "/computeMetadata/v1/"
	header := http.Header{"Metadata-Flavor": {"Google"}}
	project, err := get(ctx, newDirectClient(), base+"project/project-id", header)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errOtherPlatform, err)
	}

	instance := func(name string) string {
		text, _ := get(ctx, newDirectClient(), base+"instance/"+name, header) // each platform lacks some
		return string(text)
	}
	last := func(name string) string { // of projects/1/zones/europe-west1-b
		_, end := path.Split(instance(name))
		return end
	}

	v := p.Getenv
	f := attributeMap{"cloud.provider": "gcp", "cloud.account.id": string(project)}
	serverless := func(platform, name, version string) {
		maps.Copy(f, attributeMap{
			"cloud.platform": platform,
			"cloud.region":   last("region"),
			"faas.name":      v(name),
			"faas.version":   v(version),
			"faas.instance":  cmp.Or(v("GAE_INSTANCE"), instance("id")),
		})
	}

	switch location := instance("attributes/cluster-location"); {
	case p.inKubernetes() && location != "":
		maps.Copy(f, attributeMap{
			"cloud.platform":   "gcp_kubernetes_engine",
			"k8s.cluster.name": instance("attributes/cluster-name"),
			"host.id":          instance("id"),
			"host.name":        instance("name"),
		})
		if strings.Count(location, "-") == 1 {
			f["cloud.region"] = location
		} else {
			f["cloud.availability_zone"] = location
		}
	case v("FUNCTION_TARGET") != "":
		serverless("gcp_cloud_functions", "K_SERVICE", "K_REVISION")
	case v("K_CONFIGURATION") != "":
		serverless("gcp_cloud_run", "K_SERVICE", "K_REVISION")
	case v("CLOUD_RUN_JOB") != "":
		serverless("gcp_cloud_run", "CLOUD_RUN_JOB", "")
		f["gcp.cloud_run.job.execution"] = v("CLOUD_RUN_EXECUTION")
		f["gcp.cloud_run.job.task_index"] = v("CLOUD_RUN_TASK_INDEX")
	case v("GAE_SERVICE") != "":
		serverless("gcp_app_engine", "GAE_SERVICE", "GAE_VERSION")
		f["cloud.availability_zone"] = last("zone")
	default:
		f.addComputeEngine(last("zone"), instance)
	}
	return f, ctx.Err()
}

// addComputeEngine adds the attributes of a virtual machine. instance returns one value of its
// metadata.
func (m attributeMap) addComputeEngine(zone string, instance func(name string) string) {
	name := instance("name")
	maps.Copy(m, attributeMap{
		"cloud.platform":            "gcp_compute_engine",
		"cloud.availability_zone":   zone,
		"cloud.region":              zone[:max(strings.LastIndex(zone, "-"), 0)],
		"host.id":                   instance("id"),
		"host.name":                 name,
		"host.type":                 instance("machine-type"),
		"gcp.gce.instance.name":     name,
		"gcp.gce.instance.hostname": instance("hostname"),
	})

	// projects/1/zones/europe-west1-b/instanceGroupManagers/web, or the same with regions
	by := strings.Split(instance("attributes/created-by"), "/")
	if len(by) == 6 && by[4] == "instanceGroupManagers" {
		m["gcp.gce.instance.group_manager.name"] = by[5]
		m["gcp.gce.instance.group_manager."+strings.TrimSuffix(by[2], "s")] = by[3]
	}
}
