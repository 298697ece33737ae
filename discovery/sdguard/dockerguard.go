package sdguard

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path"
	"reflect"
	"slices"
)

// InstallForDocker makes Prometheus' discoverers for Docker and Swarm accept the entries of a daemon
// that would fail the whole refresh. Other values stay unchanged. It must be called before the
// discoverer runs. Its tests are in components/discovery/platforms.
func InstallForDocker(discoverer any, log *slog.Logger) {
	d := reflect.Indirect(reflect.ValueOf(discoverer))
	name := d.Type().String()
	if name != "moby.Discovery" && name != "moby.DockerDiscovery" {
		return
	}

	repairs := map[string]func([]object){"networks": removeAddressPools}
	if name == "moby.Discovery" && d.FieldByName("role").String() == "services" {
		repairs["services"] = func(services []object) {
			LogSkipped(log, slog.LevelWarn, "the list of services", removeEmptyVirtualIPs(services))
		}
	}

	client := getField(d.FieldByName("client").Elem(), "client").Interface().(*http.Client)
	client.Transport = dockerTransport{client.Transport, repairs}
}

// An object is a decoded object of JSON.
type object = map[string]any

// findMember returns the value at a path of nested objects, or the zero value.
func findMember[T any](value any, names ...string) T {
	for _, name := range names {
		parent, _ := value.(object)
		value = parent[name]
	}

	found, _ := value.(T)
	return found
}

// removeAddressPools removes a field that no label needs. Some daemons write the gateway of an IPv6
// network with a prefix length, which the client rejects.
func removeAddressPools(networks []object) {
	for _, network := range networks {
		delete(network, "IPAM")
	}
}

// removeEmptyVirtualIPs removes the virtual IPs without an address, which a service has in the host's
// network, and describes them.
func removeEmptyVirtualIPs(services []object) (reasons []string) {
	isEmpty := func(ip any) bool { return findMember[string](ip, "Addr") == "" }
	for _, service := range services {
		ips := findMember[[]any](service, "Endpoint", "VirtualIPs")
		if slices.ContainsFunc(ips, isEmpty) {
			findMember[object](service, "Endpoint")["VirtualIPs"] = slices.DeleteFunc(ips, isEmpty)
			reasons = append(reasons, fmt.Sprintf("service %q has a virtual IP without an address",
				findMember[string](service, "Spec", "Name")))
		}
	}
	return reasons
}

// A dockerTransport repairs the lists in responses.
type dockerTransport struct {
	next    http.RoundTripper
	repairs map[string]func([]object) // by the last element of the path
}

func (t dockerTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(req)
	repair := t.repairs[path.Base(req.URL.Path)]
	if err != nil || resp.StatusCode != http.StatusOK || repair == nil {
		return resp, err
	}
	defer resp.Body.Close()

	var list []object
	decoder := json.NewDecoder(resp.Body)
	decoder.UseNumber()
	if err := decoder.Decode(&list); err != nil {
		return nil, err
	}

	repair(list)
	body, _ := json.Marshal(list) // a decoded value can be encoded
	resp.Body = io.NopCloser(bytes.NewReader(body))
	resp.ContentLength = int64(len(body))
	return resp, nil
}
