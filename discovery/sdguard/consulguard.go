package sdguard

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
)

// This file validates responses of Consul before a library decodes them.
//
// Prometheus' discoverer and the Consul exporter dereference the node, service and checks of
// each instance in goroutines of their own, so a null there would end the process. Neither
// accepts an HTTP client, so InstallForConsul finds theirs by reflection.

// InstallForConsul adds the validation to a discoverer or exporter that has a Consul client in its field
// client. Other values stay unchanged. It must be called before the first request.
func InstallForConsul(owner any) {
	v := reflect.Indirect(reflect.ValueOf(owner))
	if v.Kind() != reflect.Struct {
		return
	}

	field := v.FieldByName("client")
	if field.Kind() != reflect.Pointer || field.Type().Elem().PkgPath() != "github.com/hashicorp/consul/api" {
		return
	}

	field = field.Elem().FieldByName("config").FieldByName("HttpClient")
	if field.Type() != reflect.TypeFor[*http.Client]() {
		panic("BUG: the HTTP client of Consul's library has the type " + field.Type().String())
	}

	client := (*http.Client)(field.UnsafePointer())
	client.Transport = transport{client.Transport}
}

// A transport turns an invalid list of instances into an error of the request.
type transport struct{ next http.RoundTripper }

func (t transport) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(req)
	if err != nil || resp.StatusCode != http.StatusOK || !listsInstances(req) {
		return resp, err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	if err == nil {
		err = checkInstances(body)
	}
	if err != nil {
		return nil, fmt.Errorf("read the instances of a service: %w", err)
	}

	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, nil
}

// CloseIdleConnections is called by the method of http.Client with that name.
func (t transport) CloseIdleConnections() { (&http.Client{Transport: t.next}).CloseIdleConnections() }

func listsInstances(req *http.Request) bool {
	for req.Response != nil { // a redirect
		req = req.Response.Request
	}
	return strings.Contains(req.URL.Path, "/v1/health/service/")
}

func checkInstances(body []byte) error {
	var instances []struct {
		Node, Service *struct{}
		Checks        []*struct{}
	}
	if err := json.Unmarshal(body, &instances); err != nil {
		return err
	}

	for i, instance := range instances {
		if instance.Node == nil || instance.Service == nil || slices.Contains(instance.Checks, nil) {
			return fmt.Errorf("instance %d has no node, no service, or a check that is null", i+1)
		}
	}
	return nil
}
