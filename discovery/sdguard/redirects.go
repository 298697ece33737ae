package sdguard

import (
	"reflect"

	sd "github.com/prometheus/prometheus/discovery"

	"github.com/divvy-collector/divvy/base/httpauth"
)

// guardRedirects applies httpauth.CheckRedirect to the discoverers whose clients
// httpauth.ConfigureLibraries does not reach.
func guardRedirects(config sd.Config, discoverer sd.Discoverer) {
	d := reflect.Indirect(reflect.ValueOf(discoverer))

	switch {
	case d.Type().String() == "kubernetes.Discovery":
		// All API groups share one client.
		core := getField(d.FieldByName("client").Elem().Elem(), "coreV1").Call(nil)[0]
		httpauth.GuardField(core.Interface(), "restClient", "Client")

	case config.Name() == "openstack":
		// Only a method value refers to the client. It points to its code and its receiver.
		type methodValue struct {
			_        uintptr
			receiver interface{ refresh() }
		}
		method := *(**methodValue)(d.FieldByName("refreshf").Addr().UnsafePointer())
		httpauth.GuardField(method.receiver, "provider", "HTTPClient")
	}
}
