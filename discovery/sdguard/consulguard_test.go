package sdguard

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestIncompleteInstancesFailTheRequest(t *testing.T) {
	f := func(service, body, wantErr string) {
		t.Helper()
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/health/service/moved" {
				http.Redirect(w, r, "/elsewhere", http.StatusFound)
				return
			}
			io.WriteString(w, body)
		}))
		defer server.Close()
		client, err := api.NewClient(&api.Config{Address: server.URL, HttpClient: server.Client()})
		if err != nil {
			t.Fatal(err)
		}
		InstallForConsul(&struct{ client *api.Client }{client})
		instances, _, err := client.Health().Service(service, "", false, nil)
		if (wantErr == "" && (err != nil || len(instances) != 1)) || (wantErr != "" && (err == nil || !strings.Contains(err.Error(), wantErr))) {
			t.Errorf("%s: got %d instances and %v; want the error %q", body, len(instances), err, wantErr)
		}
	}
	f("web", `[{"Node":{"Node":"a"},"Service":{"ID":"b"},"Checks":[{}]}]`, "")
	f("moved", `[{"Node":{},"Service":{}}]`, "")
	f("web", `[null]`, "instance 1 has no node")
	f("moved", `[null]`, "instance 1 has no node")
	f("web", `[{"Node":{},"Service":{}},{"Node":{}}]`, "instance 2 has no node, no service")
	f("web", `[{"Node":{},"Service":{},"node":null}]`, "instance 1 has no node")
	f("web", `[{"Node":{},"Service":{},"Checks":[{},null]}]`, "a check that is null")
	f("web", `[null] trailing`, "invalid character")
}
