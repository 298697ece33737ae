package platforms

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// isolateCloudClients hides the credentials of the machine, and returns a server for tokens and
// routes. Clients that use http.DefaultTransport send the requests for every host to that server.
func isolateCloudClients(t testing.TB, routes ...fuzztest.Route) *fuzztest.Server {
	server := fuzztest.StartServer(t, append(routes, newRoute("/token", `{"access_token":"t","expires_in":3600,"token_type":"Bearer"}`))...)
	proxy, _ := fuzztest.StartProxy(t, server)
	address, _ := url.Parse(proxy)
	original := http.DefaultTransport
	http.DefaultTransport = &http.Transport{Proxy: http.ProxyURL(address), TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	t.Cleanup(func() { http.DefaultTransport = original })

	google := filepath.Join(t.TempDir(), "google.json")
	if err := os.WriteFile(google, fmt.Appendf(nil, `{"type":"authorized_user","refresh_token":"r","token_uri":"%s/token"}`, server.URL), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
		"AWS_PROFILE": "", "AWS_CA_BUNDLE": "", "AWS_MAX_ATTEMPTS": "1", "GOOGLE_APPLICATION_CREDENTIALS": google,
		"IDENTITY_ENDPOINT": server.URL + "/token", "IDENTITY_HEADER": "h", "IDENTITY_SERVER_THUMBPRINT": "",
	} {
		t.Setenv(name, value)
	}
	return server
}

// startCloud returns a registry whose HTTP client sends the requests for every host to routes.
func startCloud[A Arguments](t testing.TB, arguments string, routes ...fuzztest.Route) *fuzzedRegistry {
	server := fuzztest.StartServer(t, routes...)
	server.DisableKeepAlives = true // some clients make a transport for each refresh
	proxy, _ := fuzztest.StartProxy(t, server)
	address, _ := url.Parse(proxy)
	c := parseConfig[A](t, server, arguments)
	settings := []reflect.Value{reflect.ValueOf(c).Elem()}
	for field, v := range settings[0].Fields() {
		if field.Anonymous && v.Kind() == reflect.Pointer && !v.IsNil() { // the settings for a role of AWS
			settings = append(settings, v.Elem())
		}
	}
	for _, v := range settings {
		client := v.FieldByName("HTTPClientConfig").Addr().Interface().(*config.HTTPClientConfig)
		client.ProxyURL.URL, client.TLSConfig.InsecureSkipVerify = address, true
	}
	return newRegistry(t, server, c)
}

func startAWS(t testing.TB, role, arguments string, routes ...fuzztest.Route) *fuzzedRegistry {
	return startCloud[AWS](t, `region = "eu-west-1"; access_key = "a"; secret_key = "s"; endpoint = "URL"; role = "`+role+`"; `+arguments, routes...)
}

// newQueryRoute returns a route for an operation in the query protocol of AWS.
func newQueryRoute(operation, result string) fuzztest.Route {
	return newRoute("="+operation, fmt.Sprintf("<R><%sResult>%s</%[1]sResult></R>", operation, result))
}

var ec2Instances = newRoute("=DescribeInstances", `<DescribeInstancesResponse><reservationSet><item><ownerId>1</ownerId><instancesSet><item><instanceId>i</instanceId><imageId>a</imageId>
<instanceState><name>running</name></instanceState><placement><availabilityZone>z</availabilityZone></placement><privateIpAddress>10.0.0.1</privateIpAddress>
<vpcId>v</vpcId><subnetId>s</subnetId><networkInterfaceSet><item><subnetId>s</subnetId><attachment><deviceIndex>0</deviceIndex></attachment></item></networkInterfaceSet>
<tagSet><item><key>a</key><value>b</value></item></tagSet></item></instancesSet></item></reservationSet></DescribeInstancesResponse>`)

func startECS(t testing.TB, arguments string) *fuzzedRegistry {
	const task = `"taskArn":"t","taskDefinitionArn":"d","availabilityZone":"z","desiredStatus":"RUNNING","lastStatus":"RUNNING","tags":[{"key":"a","value":"b"}]`
	return startAWS(t, "ecs", arguments,
		newRoute(".DescribeTasks", `{"tasks":[{`+task+`,"group":"family:f","containerInstanceArn":"c"},{`+task+`,"group":"service:web","attachments":[
{"type":"ElasticNetworkInterface","details":[{"name":"privateIPv4Address","value":"10.0.0.2"},{"name":"networkInterfaceId","value":"e"}]}]}]}`),
		newRoute(".DescribeClusters", `{"clusters":[{"clusterArn":"arn:cluster/shop","clusterName":"shop","tags":[{"key":"a","value":"b"}]}]}`),
		newRoute(".DescribeServices", `{"services":[{"serviceArn":"s","serviceName":"web","status":"ACTIVE","createdAt":1.5}]}`),
		newRoute(".DescribeContainerInstances", `{"containerInstances":[{"containerInstanceArn":"c","ec2InstanceId":"i"}]}`),
		newRoute(".ListClusters", `{"clusterArns":["arn:cluster/shop"]}`), newRoute(".ListServices", `{"serviceArns":["s"]}`), newRoute(".ListTasks", `{"taskArns":["t"]}`),
		newRoute("=DescribeNetworkInterfaces", `<DescribeNetworkInterfacesResponse><networkInterfaceSet><item><networkInterfaceId>e</networkInterfaceId><association><publicIp>10.0.0.3</publicIp></association></item></networkInterfaceSet></DescribeNetworkInterfacesResponse>`),
		ec2Instances)
}

func startMSK(t testing.TB, arguments string) *fuzzedRegistry {
	const cluster = `{"clusterType":"PROVISIONED","clusterArn":"c","tags":{"a":"b"},"provisioned":{"currentBrokerSoftwareInfo":{"configurationRevision":1},
"openMonitoring":{"prometheus":{"jmxExporter":{"enabledInBroker":true},"nodeExporter":{"enabledInBroker":true}}}}}`
	return startAWS(t, "msk", arguments, newRoute("/v2/clusters ", `{"clusterInfoList":[`+cluster+`]}`), newRoute("/v2/clusters/", `{"clusterInfo":`+cluster+`}`),
		newRoute("/nodes", `{"nodeInfoList":[{"brokerNodeInfo":{"brokerId":1,"endpoints":["b"]}},{"controllerNodeInfo":{"endpoints":["c"]}}]}`))
}

var serverlessCaches = newQueryRoute("DescribeServerlessCaches", `<ServerlessCaches><member><ARN>s</ARN><ServerlessCacheName>s</ServerlessCacheName><Status>up</Status>
<Engine>e</Engine><FullEngineVersion>1</FullEngineVersion><MajorEngineVersion>1</MajorEngineVersion><Endpoint><Address>a</Address><Port>1</Port></Endpoint></member></ServerlessCaches>`)

func startElastiCache(t testing.TB) *fuzzedRegistry {
	const endpoint = "<Endpoint><Address>a</Address><Port>1</Port></Endpoint>"
	return startAWS(t, "elasticache", "",
		newQueryRoute("DescribeCacheClusters", `<CacheClusters><CacheCluster><ARN>c</ARN><CacheClusterId>c</CacheClusterId><CacheClusterStatus>up</CacheClusterStatus>
<CacheNodes><CacheNode>`+endpoint+`</CacheNode></CacheNodes></CacheCluster></CacheClusters>`),
		serverlessCaches,
		newQueryRoute("ListTagsForResource", "<TagList><Tag><Key>a</Key><Value>b</Value></Tag></TagList>"))
}

func startAWSRegistries(t testing.TB) []*fuzzedRegistry {
	return []*fuzzedRegistry{
		startECS(t, ""), startMSK(t, ""), startMSK(t, `clusters = ["c"]`), startElastiCache(t),
		startAWS(t, "elasticache", "", serverlessCaches, newQueryRoute("DescribeCacheClusters", ""), newQueryRoute("ListTagsForResource", "")),
		startAWS(t, "rds", "", newQueryRoute("DescribeDBClusters", `<DBClusters><DBCluster><DBClusterArn>c</DBClusterArn><TagList><Tag><Key>a</Key><Value>b</Value></Tag></TagList>
<DBClusterMembers><DBClusterMember><DBInstanceIdentifier>i</DBInstanceIdentifier><IsClusterWriter>true</IsClusterWriter></DBClusterMember></DBClusterMembers></DBCluster></DBClusters>`),
			newQueryRoute("DescribeDBInstances", `<DBInstances><DBInstance><DBInstanceIdentifier>i</DBInstanceIdentifier><Endpoint><Address>a</Address><Port>1</Port></Endpoint>
<DBSubnetGroup><DBSubnetGroupName>g</DBSubnetGroupName></DBSubnetGroup><InstanceCreateTime>2020-01-01T00:00:00Z</InstanceCreateTime></DBInstance></DBInstances>`)),
		startAWS(t, "ec2", "", ec2Instances, newRoute("=DescribeAvailabilityZones", `<DescribeAvailabilityZonesResponse><availabilityZoneInfo><item><zoneName>z</zoneName><zoneId>1</zoneId></item></availabilityZoneInfo></DescribeAvailabilityZonesResponse>`)),
		startAWS(t, "lightsail", "", newRoute(".GetInstances", `{"instances":[{"name":"n","privateIpAddress":"10.0.0.1","blueprintId":"b","bundleId":"b","supportCode":"s",
"location":{"availabilityZone":"z"},"state":{"name":"running"},"ipv6Addresses":["::1"],"tags":[{"key":"a","value":"b"}]}]}`)),
	}
}

// A responseCache keeps Azure's discoverer from repeating requests for network interfaces.
type responseCache interface {
	Keys() []string
	Delete(key string)
}

func startAzure(t testing.TB, arguments string) *fuzzedRegistry {
	const id = `"id":"/subscriptions/s/resourceGroups/g/providers/`
	const machines = `{"value":[{` + id + `Microsoft.Compute/virtualMachines/m","name":"m","type":"t","location":"l","instanceId":"0","tags":{"a":"b"},
"properties":{"hardwareProfile":{"vmSize":"s"},"networkProfile":{"networkInterfaces":[{` + id + `Microsoft.Network/networkInterfaces/n"}]}}}]}`
	r := startCloud[Azure](t, `subscription_id = "s"; managed_identity { client_id = "c" }; `+arguments,
		newRoute("Compute/virtualMachines ", machines),
		newRoute("/networkInterfaces/", `{"properties":{"primary":true,"ipConfigurations":[{"properties":{"privateIPAddress":"10.0.0.1","publicIPAddress":{"properties":{"ipAddress":"10.0.0.2"}}}}]}}`),
		newRoute("/virtualMachines ", machines), newRoute("/virtualMachineScaleSets ", `{"value":[{`+id+`Microsoft.Compute/virtualMachineScaleSets/s","name":"s"}]}`))
	cache := reflect.ValueOf(r.discoverer).Elem().FieldByName("cache")
	r.cache = reflect.NewAt(cache.Type().Elem(), cache.UnsafePointer()).Interface().(responseCache)
	return r
}

func startOpenStack(t testing.TB, role string, routes ...fuzztest.Route) *fuzzedRegistry {
	var catalog []string
	for _, service := range []string{"compute", "network", "load-balancer"} {
		catalog = append(catalog, `{"type":"`+service+`","endpoints":[{"interface":"public","region":"r","url":"URL/`+service+`/v2.0/"}]}`)
	}
	token := fuzztest.Route{Pattern: "/auth/tokens", Status: http.StatusCreated, Body: `{"token":{"expires_at":"2100-01-01T00:00:00Z","catalog":[` + strings.Join(catalog, ",") + `]}}`}
	server := fuzztest.StartServer(t, append(routes, token)...)
	server.Routes[len(routes)].Body = strings.ReplaceAll(token.Body, "URL", server.URL)
	r := newRegistry(t, server, parseConfig[OpenStack](t, server, `identity_endpoint = "URL/v3"; userid = "u"; password = "p"; region = "r"; role = "`+role+`"`))
	r.hasNoProxy = true
	return r
}

// confineLinks changes a response so that each URL with the scheme of HTTP leads to server. It
// removes backslashes, which could hide a scheme, and then replaces the placeholder URL/.
func confineLinks(body []byte, server string) []byte {
	body = bytes.ReplaceAll(body, []byte(`\`), nil)
	for i := range len(body) - 3 {
		if bytes.EqualFold(body[i:i+4], []byte("http")) {
			body[i] = 'x'
		}
	}
	return bytes.ReplaceAll(body, []byte("URL/"), []byte(server+"/"))
}

func startOpenStackRegistries(t testing.TB) []*fuzzedRegistry {
	addresses := newRoute("/floatingips", `{"floatingips":[{"id":"f","port_id":"p","fixed_ip_address":"10.0.0.1","floating_ip_address":"10.0.0.2"}]}`)
	return []*fuzzedRegistry{
		startOpenStack(t, "hypervisor", newRoute("/os-hypervisors", `{"hypervisors":[{"id":1,"host_ip":"10.0.0.1","cpu_info":"","hypervisor_version":1,"free_disk_gb":1,"local_gb":1,"service":{"id":1}}]}`)),
		startOpenStack(t, "instance", addresses, newRoute("/ports", `{"ports":[{"id":"p","device_id":"s"}]}`), newRoute("/servers", `{"servers":[{"id":"s","flavor":{"id":"f"},
"image":{"id":"i"},"metadata":{"a":"b"},"addresses":{"net":[{"addr":"10.0.0.1"}]}}],"servers_links":[{"rel":"previous","href":"URL/servers"}]}`)),
		startOpenStack(t, "loadbalancer", addresses, newRoute("/loadbalancers", `{"loadbalancers":[{"id":"l","vip_address":"10.0.0.1","vip_port_id":"p","tags":["a"]}]}`),
			newRoute("/listeners", `{"listeners":[{"id":"i","protocol":"PROMETHEUS","protocol_port":1,"loadbalancers":[{"id":"l"}]}]}`)),
	}
}

func startTriton(t testing.TB, role, body string) *fuzzedRegistry {
	server := fuzztest.StartServer(t, newRoute("/discover", body))
	_, address := fuzztest.StartProxy(t, server)
	host, port, _ := net.SplitHostPort(address)
	return newRegistry(t, server, parseConfig[Triton](t, server,
		fmt.Sprintf(`account = "a"; dns_suffix = "d"; role = %q; endpoint = %q; port = %s; tls_config { insecure_skip_verify = true }`, role, host, port)))
}

// startDefaultTransportRegistries returns the registries whose clients have no settings for HTTP.
func startDefaultTransportRegistries(t testing.TB) []*fuzzedRegistry {
	server := isolateCloudClients(t, newRoute("/instances", `{"items":[{"id":"1","name":"n","labels":{"a":"b"},"tags":{"items":["a"]},"metadata":{"items":[{"key":"a","value":"b"}]},
"networkInterfaces":[{"name":"nic0","networkIP":"10.0.0.1","accessConfigs":[{"type":"ONE_TO_ONE_NAT","natIP":"10.0.0.2"}]}]}]}`),
		newRoute("/auth/time", "1"), newRoute("/ips", `["10.0.0.1/32","::1"]`), newRoute("/vps ", `["a"]`), newRoute("/server ", `["a"]`),
		newRoute("/vps/", `{"name":"a","vcore":1,"model":{"name":"m","disk":1}}`), newRoute("/server/", `{"name":"a","serverId":1,"linkSpeed":1}`))
	const ovh = `endpoint = "URL/1.0"; application_key = "k"; application_secret = "s"; consumer_key = "c"; service = `
	return []*fuzzedRegistry{
		newRegistry(t, server, parseConfig[GCE](t, server, `project = "p"; zone = "z"`)),
		newRegistry(t, server, parseConfig[OVHCloud](t, server, ovh+`"vps"`)),
		newRegistry(t, server, parseConfig[OVHCloud](t, server, ovh+`"dedicated_server"`)),
	}
}

func startHostingRegistries(t testing.TB) []*fuzzedRegistry {
	const id = `"11111111-1111-1111-1111-111111111111"`
	const scaleway = `api_url = "URL"; access_key = "SCW00000000000000000"; project_id = ` + id + `; secret_key = ` + id + `; role = `
	const page = `{"page":1,"pages":1,"results":1,"data":`
	linode := startCloud[Linode](t, "", newRoute("/instances", page+`[{"id":1,"ipv4":["10.0.0.1"],"ipv6":"::1/128","specs":{"disk":1},"backups":{"enabled":true},"tags":["a"],"created":"2020-01-01T00:00:00"}]}`),
		newRoute("/ips", page+`[{"address":"10.0.0.1","public":true,"rdns":"r"},{"address":"::1"}]}`), newRoute("/ranges", page+`[{"range":"1::","prefix":64,"route_target":"::1"}]}`),
		newRoute("/events", page+`[{"id":1,"created":"2020-01-01T00:00:00","time_remaining":"00:00:01"}]}`))
	return []*fuzzedRegistry{
		linode,
		startCloud[DigitalOcean](t, "", newRoute("/droplets", `{"droplets":[{"id":1,"image":{"slug":"i"},"region":{"slug":"r"},"features":["a"],"tags":["a"],
"networks":{"v4":[{"ip_address":"10.0.0.1","type":"public"}],"v6":[{"ip_address":"::1","type":"public"}]}}],"links":{"pages":{"prev":"/?page=1"}},"meta":{"total":1}}`)),
		startCloud[Hetzner](t, `role = "hcloud"`, newRoute("/servers", `{"servers":[{"id":1,"public_net":{"ipv4":{"ip":"10.0.0.1"},"ipv6":{"ip":"1::/64"}},"private_net":[{"network":1,"ip":"10.0.0.2"}],
"server_type":{"cores":1},"location":{"name":"l"},"datacenter":{"location":{"name":"l"}},"image":{"name":"i"},"labels":{"a":"b"}}],"meta":{"pagination":{"page":1,"last_page":1,"total_entries":1}}}`),
			newRoute("/networks", `{"networks":[{"id":1,"name":"n","ip_range":"10.0.0.0/8"}]}`)),
		startCloud[Hetzner](t, `role = "robot"`, newRoute("/server", `[{"server":{"server_ip":"10.0.0.1","server_number":1,"dc":"d","subnet":[{"ip":"1::","mask":"64"}]}}]`)),
		startCloud[IONOS](t, `datacenter_id = "d"`, newRoute("/servers", `{"id":"s","items":[{"id":"i","metadata":{"state":"s","createdDate":"2020-01-01T00:00:00Z"},
"properties":{"name":"n","availabilityZone":"z","cpuFamily":"c","vmState":"v","type":"t"},"entities":{"nics":{"items":[{"properties":{"ips":["10.0.0.1"]}}]}}}]}`)),
		startCloud[Scaleway](t, scaleway+`"instance"`, newRoute("/servers", `{"total_count":2,"servers":[{"id":"a","zone":"fr-par-1","private_ip":"10.0.0.1","image":{"id":"i"},"location":{"node_id":"n"},
"public_ips":[{"address":"10.0.0.2","family":"inet"}],"tags":["a"]},{"id":"b","zone":"fr-par-1","private_nics":[{"id":"n"}]}]}`),
			newRoute("/ips", `{"total_count":1,"ips":[{"address":"10.0.0.3/24","resource":{"id":"n"}}]}`)),
		startCloud[Scaleway](t, scaleway+`"baremetal"`, newRoute("/servers", `{"total_count":1,"servers":[{"id":"a","offer_id":"o","install":{"os_id":"s"},"ips":[{"address":"10.0.0.1","version":"IPv4"}]}]}`),
			newRoute("/offers", `{"total_count":1,"offers":[{"id":"o","name":"n"}]}`), newRoute("/os", `{"total_count":1,"os":[{"id":"s","name":"n"}]}`)),
		startTriton(t, "container", `{"containers":[{"groups":["g"],"server_uuid":"s","vm_uuid":"v"}]}`),
		startTriton(t, "cn", `{"cns":[{"server_uuid":"s","server_hostname":"h"}]}`),
	}
}

// The first argument of an input selects the registry, so a new one belongs at the end of the list.
func FuzzCloudResponse(f *testing.F) {
	registries := startDefaultTransportRegistries(f)
	registries = append(registries, startAzure(f, ""))
	registries = append(registries, startAWSRegistries(f)...)
	registries = append(registries, startOpenStackRegistries(f)...)
	registries = append(registries, startHostingRegistries(f)...)
	for i, r := range registries {
		for j, route := range r.server.Routes {
			f.Add(uint8(i), uint8(j), []byte(strings.ReplaceAll(route.Body, r.server.URL, "URL")))
		}
	}
	f.Fuzz(func(t *testing.T, registry, route uint8, body []byte) {
		r := fuzztest.Pick(registries, registry)
		fuzztest.CheckAllocation(t, len(body), func() { r.refreshWith(t, route, body) })
	})
}

// refreshWith refreshes while a route returns body.
func (r *fuzzedRegistry) refreshWith(t testing.TB, route uint8, body []byte) (targets int, failure string) {
	if r.hasNoProxy {
		body = confineLinks(body, r.server.URL)
	}
	if r.cache != nil {
		for _, key := range r.cache.Keys() {
			r.cache.Delete(key)
		}
	}
	defer r.server.Replace(route, body)()
	return r.refresh(t)
}
