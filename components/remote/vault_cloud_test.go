package remote

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/components/componenttest"
)

func TestVaultLogsInWithCloudIdentity(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		query, isAzure := r.URL.Query(), r.Header.Get("Metadata") == "true"
		switch path := r.URL.Path; {
		case strings.HasPrefix(path, "/v1/auth/"): // the token repeats the request
			body, _ := io.ReadAll(r.Body)
			json.NewEncoder(w).Encode(map[string]any{"auth": map[string]string{"client_token": path + " " + string(body)}})
		case path == "/metadata/identity/oauth2/token" && isAzure:
			fmt.Fprintf(w, `{"access_token": "for %s"}`, query.Get("resource"))
		case path == "/metadata/instance" && isAzure:
			io.WriteString(w, `{"compute": {"name": "vm", "vmScaleSetName": "set", "subscriptionId": "sub", "resourceGroupName": "group"}}`)
		case strings.HasSuffix(path, "/default/identity") && r.Header.Get("Metadata-Flavor") == "Google":
			fmt.Fprintf(w, "%s for %s", query.Get("format"), query.Get("audience"))
		case path == "/latest/dynamic/instance-identity/pkcs7":
			io.WriteString(w, "signed")
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key", "AWS_PROFILE": "", "AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
		"AWS_EC2_METADATA_DISABLED": "", "AWS_EC2_METADATA_SERVICE_ENDPOINT": server.URL,
	} {
		t.Setenv(name, value)
	}
	f := func(auth string, wants ...string) {
		t.Helper()
		var a vaultArguments
		if err := componenttest.Evaluate(t, fmt.Sprintf("server = %q\npath = \"a/b\"\n%s", server.URL, strings.ReplaceAll(auth, ";", "\n")), &a, nil); err != nil {
			t.Fatal(err)
		}
		c, err := newVaultClient(a)
		if err != nil {
			t.Fatal(err)
		}
		defer c.http.CloseIdleConnections()
		c.cloud = awsEndpoints{Metadata: server.URL}
		token, err := c.login(t.Context(), a)
		for _, want := range wants {
			if got := fmt.Sprint(token.Text, " ", err); !strings.Contains(got, want) {
				t.Errorf("%s: got %s; want %s", auth, got, want)
			}
		}
	}
	f(`auth.aws { type = "iam" }`, `/v1/auth/aws/login {"iam_http_request_method":"POST"`, `"iam_request_url":"aHR0cHM6Ly9zdHMuYW1hem9uYXdzLmNvbS8="}`)
	f(`auth.aws { type = "ec2"; role = "web"; mount_path = "m" }`, `/v1/auth/m/login {"nonce":"`, `"pkcs7":"signed","role":"web"}`)
	f(`auth.aws { type = "ec2"; ec2_signature_type = "identity" }`, "get instance-identity/document")
	f(`auth.azure { role = "web" }`, `/v1/auth/azure/login {"jwt":"for https://management.azure.com/","resource_group_name":"group",`+
		`"role":"web","subscription_id":"sub","vm_name":"vm","vmss_name":"set"}`)
	f(`auth.azure { role = "web"; resource_url = "api://vault" }`, `"jwt":"for api://vault"`)
	f(`auth.gcp { role = "web"; type = "gce" }`, `/v1/auth/gcp/login {"jwt":"full for `+server.URL+`/vault/web","role":"web"}`)
}
