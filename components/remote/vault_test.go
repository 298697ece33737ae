package remote

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// A fakeVault follows Vault's API documentation. Logins return the tokens "t1", "t2" and so on;
// only the latest is valid.
type fakeVault struct {
	*httptest.Server

	mu     sync.Mutex
	logins map[string]map[string]any // which body a login path expects
	tokens int
	ttl    int // of a token, in seconds
	down   bool
	secret map[string]any
	seen   []string // calls, with their namespace
}

func newVault(t *testing.T) *fakeVault {
	v := &fakeVault{ttl: 3600, secret: map[string]any{"user": "me", "port": 5432, "list": []string{"x"}}, logins: map[string]map[string]any{
		"/v1/auth/userpass/login/me":  {"password": "hush"},
		"/v1/auth/corp/login/me":      {"password": "hush"},
		"/v1/auth/approle/login":      {"role_id": "r", "secret_id": "unwrapped"},
		"/v1/auth/kubernetes/login":   {"role": "r", "jwt": "pod"},
		"/v1/auth/special/login/here": {"a": "b"},
	}}
	v.Server = httptest.NewServer(v)
	t.Cleanup(v.Close)
	return v
}

func (v *fakeVault) change(f func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	f()
}

func (v *fakeVault) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.seen = append(v.seen, r.Method+" "+r.URL.Path+" "+r.Header.Get("X-Vault-Namespace"))
	respond := func(status int, body map[string]any) {
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(body)
	}
	denied := map[string]any{"errors": []string{"permission denied"}}
	var body map[string]any
	_ = json.NewDecoder(r.Body).Decode(&body)
	token := r.Header.Get("X-Vault-Token")
	good := token == "root" || token == fmt.Sprintf("t%d", v.tokens)
	auth := func() map[string]any {
		return map[string]any{"auth": map[string]any{"client_token": fmt.Sprintf("t%d", v.tokens), "lease_duration": v.ttl, "renewable": true}}
	}
	switch want, login := v.logins[r.URL.Path]; {
	case v.down:
		respond(http.StatusServiceUnavailable, map[string]any{"errors": []string{"Vault is sealed"}})
	case login && fmt.Sprint(body) == fmt.Sprint(want):
		v.tokens++
		respond(http.StatusOK, auth())
	case login:
		respond(http.StatusBadRequest, map[string]any{"errors": []string{"invalid username or password"}})
	case r.URL.Path == "/v1/sys/wrapping/unwrap" && token == "wrap":
		respond(http.StatusOK, map[string]any{"data": map[string]any{"secret_id": "unwrapped"}})
	case !good:
		respond(http.StatusForbidden, denied)
	case r.URL.Path == "/v1/auth/token/lookup-self":
		respond(http.StatusOK, map[string]any{"data": map[string]any{"ttl": 0, "renewable": false}})
	case r.URL.Path == "/v1/auth/token/renew-self":
		respond(http.StatusOK, auth())
	case r.URL.Path == "/v1/secret/data/app/db":
		respond(http.StatusOK, map[string]any{"lease_duration": 0, "data": map[string]any{"data": v.secret, "metadata": map[string]any{"version": 1}}})
	default:
		respond(http.StatusNotFound, map[string]any{"errors": []string{}})
	}
}

func vaultBody(v *fakeVault, auth string) string {
	return fmt.Sprintf(`
		server           = %q
		path             = "secret/app/db"
		reread_frequency = "20ms"
		client_options {
			min_retry_wait = "1ms"
			max_retry_wait = "2ms"
		}
		%s`, v.URL, auth)
}

// hasUser reports whether the secret has this user.
func hasUser(name string) func(vaultExport) bool {
	return func(x vaultExport) bool { return string(x.Data["user"]) == name }
}

func TestRemoteVaultLogsInByEveryMethod(t *testing.T) {
	pod := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(pod, []byte("pod\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f := func(auth string) {
		t.Helper()
		r := componenttest.Start(t, newRemoteVault, vaultBody(newVault(t), auth), nil)
		x := componenttest.AwaitExport(r, hasUser("me"))
		if len(x.Data) != 2 || x.Data["port"] != "5432" { // the list is left out
			t.Errorf("%s: exported %d entries, port %s", auth, len(x.Data), x.Data["port"])
		}
	}
	f(`auth.token { token = "root" }`)
	f("auth.userpass {\n username = \"me\"\n password = \"hush\"\n}")
	f("auth.ldap {\n username = \"me\"\n password = \"hush\"\n mount_path = \"corp\"\n}")
	f("auth.approle {\n role_id = \"r\"\n secret = \"unwrapped\"\n}")
	f("auth.approle {\n role_id = \"r\"\n secret = \"wrap\"\n wrapping_token = true\n}")
	f(fmt.Sprintf("auth.kubernetes {\n role = \"r\"\n service_account_file = %q\n}", pod))
	f("auth.custom {\n path = \"auth/special/login/here\"\n data = {\"a\" = \"b\"}\n}")
}

func TestRemoteVaultFollowsAStandbyToTheActiveServer(t *testing.T) {
	active := newVault(t)
	standby := &fakeVault{Server: httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, active.URL+r.RequestURI, http.StatusTemporaryRedirect)
	}))}
	t.Cleanup(standby.Close)

	r := componenttest.Start(t, newRemoteVault, vaultBody(standby, "auth.userpass {\n username = \"me\"\n password = \"hush\"\n}"), nil)
	componenttest.AwaitExport(r, hasUser("me"))
}

func TestVaultTokenFollowsNoOtherRedirect(t *testing.T) {
	f := func(from string, status int, to string, want bool) {
		t.Helper()
		sent, _ := http.NewRequest(http.MethodGet, from, nil)
		sent.Header.Set("X-Vault-Token", "hush")
		next, _ := http.NewRequest(http.MethodGet, to, nil)
		next.Response = &http.Response{StatusCode: status, Request: sent}
		if err := checkVaultRedirect(next, []*http.Request{sent}); (err == nil) != want {
			t.Errorf("%s to %s with status %d: %v", from, to, status, err)
		}
	}
	f("https://a/prefix/v1/secret", http.StatusTemporaryRedirect, "https://b/v1/secret", true)
	f("https://a/v1/secret", http.StatusFound, "https://a/moved", true)
	f("https://a/v1/secret", http.StatusFound, "https://b/v1/secret", false)
	f("https://a/v1/secret", http.StatusTemporaryRedirect, "http://b/v1/secret", false)
	f("https://a/v1/secret", http.StatusTemporaryRedirect, "https://b/login", false)
	f("https://a/v1/secret", http.StatusTemporaryRedirect, "https://b", false)
}

func TestRemoteVaultUsesASocketAndADirectoryOfAuthorities(t *testing.T) {
	v, dir := newVault(t), t.TempDir()
	socket, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	agent := &http.Server{Handler: v}
	go agent.Serve(socket)
	defer agent.Close()

	secure := httptest.NewTLSServer(v)
	defer secure.Close()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw})
	if err := os.WriteFile(filepath.Join(dir, "ca.pem"), authority, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("VAULT_CAPATH", dir)

	for _, server := range []string{"unix://" + socket.Addr().String(), secure.URL} {
		body := strings.Replace(vaultBody(v, `auth.token { token = "root" }`), v.URL, server, 1)
		componenttest.AwaitExport(componenttest.Start(t, newRemoteVault, body, nil), hasUser("me"))
	}
}

const userPass = "auth.userpass {\n username = \"me\"\n password = \"hush\"\n}"

func TestRemoteVaultRereadsAfterRevocationAndOutage(t *testing.T) {
	v := newVault(t)
	r := componenttest.Start(t, newRemoteVault, "namespace = \"team\"\n"+vaultBody(v, userPass), nil)
	componenttest.AwaitExport(r, hasUser("me"))
	v.change(func() { v.secret = map[string]any{"user": "you"} })
	componenttest.AwaitExport(r, hasUser("you"))
	v.change(func() { v.tokens, v.secret = 7, map[string]any{"user": "them"} }) // the token is revoked
	componenttest.AwaitExport(r, hasUser("them"))
	v.change(func() { v.down = true })
	componenttest.AwaitHealth(r, component.Unhealthy, "Vault is sealed")
	v.change(func() { v.down, v.secret = false, map[string]any{"user": "us"} })
	componenttest.AwaitExport(r, hasUser("us"))
	v.change(func() {
		for _, call := range v.seen {
			if !strings.HasSuffix(call, " team") {
				t.Errorf("%s is not in the namespace", call)
			}
		}
	})
}

// readCounter returns the value of a counter.
func readCounter(c prometheus.Counter) float64 {
	var m dto.Metric
	_ = c.Write(&m)
	return m.GetCounter().GetValue()
}

func TestRemoteVaultRenewsItsToken(t *testing.T) {
	v := newVault(t)
	v.ttl = 1
	r := componenttest.Start(t, newRemoteVault, strings.Replace(vaultBody(v, userPass), `"20ms"`, `"0s"`, 1), nil)
	componenttest.AwaitExport(r, hasUser("me"))
	renewals, logins := r.Instance.(*remoteVault).renewals, r.Instance.(*remoteVault).logins
	ticker, timeout := time.NewTicker(10*time.Millisecond), time.After(componenttest.Timeout)
	defer ticker.Stop()
	for readCounter(renewals) < 1 {
		select {
		case <-ticker.C:
		case <-timeout:
			t.Fatal("the token is not renewed")
		}
	}
	if n := readCounter(logins); n != 1 {
		t.Errorf("logged in %v times; want once", n)
	}
}

func TestRemoteVaultRejectsInvalidArguments(t *testing.T) {
	f := func(body, want string) {
		t.Helper()
		var a vaultArguments
		if err := componenttest.Evaluate(t, "server = \"http://127.0.0.1\"\n"+body, &a, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", body, err, want)
		}
	}
	f(`path = "a/b"`, "exactly one auth block")
	f("path = \"a\"\n"+userPass, "must be MOUNT/SECRET")
	f("path = \"a/b\"\nauth.gcp {\n role = \"r\"\n type = \"iam\"\n}", "needs iam_service_account")
	f("path = \"a/b\"\nauth.gcp {\n role = \"r\"\n type = \"x\"\n}", "use gce or iam")
	f("path = \"a/b\"\nauth.aws {\n type = \"x\"\n}", "use iam or ec2")
	f("path = \"a/b\"\nauth.aws {\n type = \"ec2\"\n ec2_signature_type = \"x\"\n}", "use pkcs7 or identity")
}
