package remote

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/grafana/alloy/syntax/encoding/alloyjson"

	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// hasEntries returns a predicate that matches these entries, each given as name=value.
func hasEntries(secret bool, want ...string) func(kubernetesExport) bool {
	return func(x kubernetesExport) bool {
		got := []string{}
		for name, value := range x.Data {
			if value.IsSecret == secret {
				got = append(got, name+"="+value.Value)
			}
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	}
}

func TestRemoteKubernetesFollowsItsObject(t *testing.T) {
	t.Parallel()
	f := func(object kubernetesObject, one, two string, secret bool) {
		t.Run(object.resource, func(t *testing.T) {
			c := componenttest.StartAPIServer(t)
			path := "/api/v1/namespaces/shop/" + object.resource + "/db"
			r := componenttest.Start(t, newRemoteKubernetes(object), fmt.Sprintf(`
				namespace      = "shop"
				name           = "db"
				poll_frequency = "20ms"
				poll_timeout   = "19ms"
				client {
					api_server = %q
				}`, c.URL), nil)
			componenttest.AwaitHealth(r, component.Unhealthy, "get "+object.resource+` shop/db: "db" not found`)
			if len(r.Exports) != 0 {
				t.Errorf("exported %v before a successful poll", <-r.Exports)
			}
			c.SetObjects(path, fmt.Sprintf(`{"data": {"user": %q}}`, one))
			componenttest.AwaitExport(r, hasEntries(secret, "user=one"))
			componenttest.AwaitHealth(r, component.Healthy, "polled 1 entries")
			c.SetDenied(path, true)
			componenttest.AwaitHealth(r, component.Unhealthy, "get "+object.resource+" shop/db: db is forbidden")
			if len(r.Exports) != 0 {
				t.Errorf("exported %v after a failed poll", <-r.Exports)
			}
			c.SetDenied(path, false)
			c.SetObjects(path, fmt.Sprintf(`{"data": {"user": %q, "x": ""}}`, two))
			componenttest.AwaitExport(r, hasEntries(secret, "user=two", "x="))
		})
	}
	f(kubernetesConfigMap(), "one", "two", false)
	f(kubernetesSecret(), "b25l", "dHdv", true)
}

func TestEntriesOfSecretsAreNeverShown(t *testing.T) {
	x := kubernetesExport{Data: map[string]alloytypes.OptionalSecret{"password": {IsSecret: true, Value: "hush"}}}
	text, err := alloyjson.MarshalBody(x)
	if err != nil || !strings.Contains(string(text), "password") || strings.Contains(string(text), "hush") {
		t.Errorf("shown as %s, %v", text, err)
	}
}
