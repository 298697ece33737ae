package resourcedetection

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
)

// requestToken returns a session token of a metadata service.
func requestToken(ctx context.Context, url, lifetimeHeader string) (string, error) {
	token, err := sendRequest(ctx, newDirectClient(), http.MethodPut+" "+url, http.Header{lifetimeHeader: {"300"}})
	if err != nil {
		return "", fmt.Errorf("%w: %w", errOtherPlatform, err)
	}
	return strings.TrimSpace(string(token)), nil
}

// addValues reads one plain-text document for each attribute in paths.
func (m attributeMap) addValues(ctx context.Context, base string, header http.Header, paths map[string]string) error {
	for attribute, path := range paths {
		value, err := get(ctx, newDirectClient(), base+"/latest/meta-data/"+path, header)
		if err != nil {
			return fmt.Errorf("%w: %w", errOtherPlatform, err)
		}
		m[attribute] = strings.TrimSpace(string(value))
	}
	return nil
}

func (p *detection) detectAkamai(ctx context.Context) (attributeMap, error) {
	token, err := requestToken(ctx, p.Metadata+"/v1/token", "Metadata-Token-Expiry-Seconds")
	if err != nil {
		return nil, err
	}

	var instance struct {
		ID            int64
		Label, Region string
	}
	header := http.Header{"Metadata-Token": {token}, "Accept": {"application/json"}}
	err = p.readMetadata(ctx, "/v1/instance", header, &instance)

	return attributeMap{
		"cloud.provider": "akamai_cloud",
		"cloud.region":   instance.Region,
		"host.id":        fmt.Sprint(instance.ID),
		"host.name":      instance.Label,
	}, err
}

func (p *detection) detectAlibaba(ctx context.Context) (attributeMap, error) {
	token, err := requestToken(ctx, p.AlibabaMetadata+"/latest/api/token", "X-Aliyun-Ecs-Metadata-Token-Ttl-Seconds")
	if err != nil {
		return nil, err
	}

	f := attributeMap{"cloud.provider": "alibaba_cloud", "cloud.platform": "alibaba_cloud_ecs"}
	return f, f.addValues(ctx, p.AlibabaMetadata, http.Header{"X-Aliyun-Ecs-Metadata-Token": {token}}, map[string]string{
		"cloud.account.id":        "owner-account-id",
		"cloud.region":            "region-id",
		"cloud.availability_zone": "zone-id",
		"host.id":                 "instance-id",
		"host.name":               "hostname",
		"host.image.id":           "image-id",
		"host.type":               "instance/instance-type",
	})
}

func (p *detection) detectTencent(ctx context.Context) (attributeMap, error) {
	f := attributeMap{"cloud.provider": "tencent_cloud", "cloud.platform": "tencent_cloud_cvm"}
	return f, f.addValues(ctx, p.TencentMetadata, nil, map[string]string{
		"cloud.account.id":        "app-id",
		"cloud.region":            "placement/region",
		"cloud.availability_zone": "placement/zone",
		"host.id":                 "instance-id",
		"host.name":               "instance-name",
		"host.image.id":           "instance/image-id",
		"host.type":               "instance/instance-type",
	})
}

func (p *detection) detectNova(ctx context.Context) (attributeMap, error) {
	var server struct {
		UUID, Hostname, Name string
		Zone                 string `json:"availability_zone"`
		Meta                 map[string]string
	}
	if err := p.readMetadata(ctx, "/openstack/latest/meta_data.json", nil, &server); err != nil {
		return nil, err
	}

	// The EC2-compatible API is optional.
	flavor, _ := get(ctx, newDirectClient(), p.Metadata+"/latest/meta-data/instance-type", nil)

	f := attributeMap{
		"cloud.provider":          "openstack",
		"cloud.platform":          "openstack_nova",
		"cloud.availability_zone": server.Zone,
		"host.id":                 server.UUID,
		"host.name":               cmp.Or(server.Hostname, server.Name),
		"host.type":               strings.TrimSpace(string(flavor)),
	}

	for key, value := range server.Meta {
		if matchesAny(p.cfg.Nova.Labels, key) {
			f["openstack.nova.meta."+key] = value
		}
	}
	return f, nil
}

func (p *detection) detectOracle(ctx context.Context) (attributeMap, error) {
	var instance struct {
		ID, DisplayName, Shape, CanonicalRegionName, AvailabilityDomain string

		RegionInfo struct{ RealmKey string }
		Metadata   struct {
			Cluster string `json:"oke-cluster-display-name"`
			Realm   string
		}
	}
	err := p.readMetadata(ctx, "/opc/v2/instance/", http.Header{"Authorization": {"Bearer Oracle"}}, &instance)

	return attributeMap{
		"cloud.provider":          "oracle_cloud",
		"cloud.platform":          "oracle_cloud_oke",
		"cloud.region":            instance.CanonicalRegionName,
		"cloud.availability_zone": instance.AvailabilityDomain,
		"host.id":                 instance.ID,
		"host.name":               instance.DisplayName,
		"host.type":               instance.Shape,
		"k8s.cluster.name":        instance.Metadata.Cluster,
		"oracle_cloud.realm":      cmp.Or(instance.Metadata.Realm, instance.RegionInfo.RealmKey),
	}, err
}

func (p *detection) detectScaleway(ctx context.Context) (attributeMap, error) {
	var server struct {
		ID, Name, Organization string

		Type     string `json:"commercial_type"`
		Image    struct{ ID, Name string }
		Location struct {
			Zone string `json:"zone_id"` // such as fr-par-1
		}
	}
	if err := getJSON(ctx, newDirectClient(), p.ScalewayMetadata+"/conf?format=json", &server); err != nil {
		return nil, fmt.Errorf("%w: %w", errOtherPlatform, err)
	}

	zone := server.Location.Zone
	return attributeMap{
		"cloud.provider":          "scaleway_cloud",
		"cloud.platform":          "scaleway_cloud_compute",
		"cloud.account.id":        server.Organization,
		"cloud.availability_zone": zone,
		"cloud.region":            zone[:max(strings.LastIndex(zone, "-"), 0)],
		"host.id":                 server.ID,
		"host.name":               server.Name,
		"host.type":               server.Type,
		"host.image.id":           server.Image.ID,
		"host.image.name":         server.Image.Name,
	}, nil
}

func (p *detection) detectUpCloud(ctx context.Context) (attributeMap, error) {
	var server struct {
		ID               string `json:"instance_id"`
		Cloud            string `json:"cloud_name"`
		Hostname, Region string
	}
	err := p.readMetadata(ctx, "/metadata/v1.json", nil, &server)
	if err == nil && server.ID == "" { // DigitalOcean uses the same path
		err = errOtherPlatform
	}

	return attributeMap{
		"cloud.provider": server.Cloud,
		"cloud.region":   server.Region,
		"host.id":        server.ID,
		"host.name":      server.Hostname,
	}, err
}

func (p *detection) detectVultr(ctx context.Context) (attributeMap, error) {
	var server struct {
		InstanceID, Hostname string

		UUID   string `json:"instance-v2-id"`
		Region struct{ RegionCode string }
	}
	err := p.readMetadata(ctx, "/v1.json", nil, &server)

	return attributeMap{
		"cloud.provider": "vultr",
		"cloud.region":   strings.ToLower(server.Region.RegionCode),
		"host.id":        cmp.Or(server.UUID, server.InstanceID),
		"host.name":      server.Hostname,
	}, err
}
