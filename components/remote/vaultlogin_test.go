package remote

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// isolateAWS makes the SDK use only fixed credentials and the given metadata service.
func isolateAWS(t *testing.T, metadata string) {
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key", "AWS_SESSION_TOKEN": "session", "AWS_PROFILE": "",
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
		"AWS_EC2_METADATA_DISABLED": "", "AWS_EC2_METADATA_SERVICE_ENDPOINT": metadata,
	} {
		t.Setenv(name, value)
	}
}

func TestAWSPrincipalSignsRequestForSTS(t *testing.T) {
	isolateAWS(t, fuzztest.StartServer(t).URL)
	f := func(region, wantURL string) {
		t.Helper()
		fields, err := proveAWSPrincipal(t.Context(), region, "vault.example.org")
		if err != nil {
			t.Fatal(err)
		}
		if fields["iam_http_request_method"] != "POST" || fields["iam_request_url"] != encodeBase64(wantURL) ||
			fields["iam_request_body"] != encodeBase64("Action=GetCallerIdentity&Version=2011-06-15") {
			t.Errorf("got %v; want a POST to %s", fields, wantURL)
		}
		headers, _ := base64.StdEncoding.DecodeString(fields["iam_request_headers"])
		for _, want := range []string{"Credential=id/", "/" + region + "/sts/aws4_request", ";x-vault-aws-iam-server-id, Signature=", `["vault.example.org"]`, `"X-Amz-Security-Token":["session"]`} {
			if !strings.Contains(string(headers), want) {
				t.Errorf("the headers %s lack %s", headers, want)
			}
		}
	}
	f("us-east-1", "https://sts.amazonaws.com/")
	f("eu-west-1", "https://sts.eu-west-1.amazonaws.com/")
	f("cn-north-1", "https://sts.cn-north-1.amazonaws.com.cn/")
}

func TestEC2InstanceRepeatsItsNonce(t *testing.T) {
	isolateAWS(t, fuzztest.StartServer(t,
		fuzztest.Route{Pattern: "/api/token", Body: "t"}, fuzztest.Route{Pattern: "/instance-identity/pkcs7", Body: "signed\n"},
		fuzztest.Route{Pattern: "/instance-identity/document", Body: "{}\n"}, fuzztest.Route{Pattern: "/instance-identity/signature", Body: "s"},
	).URL)
	first, err := proveEC2Instance(t.Context(), "pkcs7")
	if err != nil || first["pkcs7"] != "signed" || first["nonce"] == "" {
		t.Errorf("pkcs7: got %v, %v", first, err)
	}
	got, err := proveEC2Instance(t.Context(), "identity")
	if want := map[string]string{"identity": "e30K", "signature": "s", "nonce": first["nonce"]}; err != nil || !maps.Equal(got, want) {
		t.Errorf("identity: got %v, %v; want %v", got, err, want)
	}
}

func TestGCPServiceAccountSignsTokenForRole(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /token", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"access_token": "access", "expires_in": 3600}`)
	})
	mux.HandleFunc("POST /v1/projects/-/serviceAccounts/me@example.org:signJwt", func(w http.ResponseWriter, r *http.Request) {
		var request struct{ Payload string }
		var claims struct {
			Sub, Aud string
			Exp      int64
		}
		_ = json.NewDecoder(r.Body).Decode(&request)
		_ = json.Unmarshal([]byte(request.Payload), &claims)
		if left := time.Until(time.Unix(claims.Exp, 0)); left <= 0 || left > 15*time.Minute {
			t.Errorf("the token expires in %s", left)
		}
		fmt.Fprintf(w, `{"signedJwt": "%s, %s, %s"}`, r.Header.Get("Authorization"), claims.Sub, claims.Aud)
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	file := filepath.Join(t.TempDir(), "credentials.json")
	if err := os.WriteFile(file, fmt.Appendf(nil, `{"type": "authorized_user", "refresh_token": "r", "token_uri": "%s/token"}`, server.URL), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", file)
	e := awsEndpoints{IAMCredentials: server.URL}
	if got, err := e.ProveGCPServiceAccount(t.Context(), "me@example.org", "web"); err != nil || got["jwt"] != "Bearer access, me@example.org, vault/web" {
		t.Errorf("got %v, %v", got, err)
	}
	if _, err := e.ProveGCPServiceAccount(t.Context(), "other", "web"); err == nil || !strings.Contains(err.Error(), "sign a token as other: 404") {
		t.Errorf("an unknown account gives %v", err)
	}
}

func FuzzIdentityResponse(f *testing.F) {
	server := fuzztest.StartServer(f,
		fuzztest.Route{Pattern: "/oauth2/token", Body: `{"access_token":"t"}`},
		fuzztest.Route{Pattern: "/metadata/instance", Body: `{"compute":{"name":"vm","vmScaleSetName":"s"}}`},
		fuzztest.Route{Pattern: "/default/identity", Body: "t"},
		fuzztest.Route{Pattern: ":signJwt", Body: `{"signedJwt":"t"}`},
	)
	for i, route := range server.Routes {
		f.Add(uint8(i), []byte(route.Body))
		f.Add(uint8(i), []byte("{}"))
		f.Add(uint8(i), []byte(" "))
	}
	e := awsEndpoints{Metadata: server.URL, IAMCredentials: server.URL}
	f.Fuzz(func(t *testing.T, route uint8, body []byte) {
		defer server.Replace(route, body)()
		fuzztest.CheckAllocation(t, len(body), func() {
			azure, azureErr := e.ProveAzureIdentity(t.Context(), "r")
			gce, gceErr := e.ProveGCEInstance(t.Context(), "s", "r")
			signed, signErr := e.signToken(t.Context(), http.DefaultClient, "a", "r")
			if (azureErr == nil && azure["jwt"] == "") || (gceErr == nil && gce["jwt"] == "") || (signErr == nil && signed == "") {
				t.Error("an empty token is accepted")
			}
		})
	})
}
