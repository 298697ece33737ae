package account

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/deliver"
)

// compare checks the conflicts of the node shop, which has the fault and stops, with the node bank.
func compare(t *testing.T, shop, bank Account, fault Fault, want string) {
	t.Helper()
	offer := shop.BuildOffer("shop", "salt")
	offer.Fault = fault
	offer.IsStopping = true

	got := offer.ListConflicts(bank.BuildOffer("bank", "salt"))
	if strings.Join(got, ", ") != want {
		t.Errorf("with the fault %q, got the conflicts %q; want %q", fault, got, want)
	}
}

func describeClient(c config.HTTPClientConfig) Account { return DescribeHTTP("http://r", nil, c) }

func writeFile(t *testing.T, content string) string {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestOnlyTheWrongPartOfAURLMayDiffer(t *testing.T) {
	f := func(shop, bank string, fault Fault, want string) {
		t.Helper()
		compare(t, DescribeURL("url", shop), DescribeURL("url", bank), fault, want)
	}

	f("http://r/a?x=1&y=2", "http://r/a?y=2&x=1", NoFault, "")
	f("http://r/a?x=1", "http://s/b?x=2", NoFault, "the host of url, the path of url, the query of url")
	f("http://r/a?x=1", "http://s/b?x=2", UnknownPath, "")
	f("http://r/a", "http://s/b", UnknownHost, "")
	f("http://r/a", "http://r/b", UnknownHost, "the path of url")
	f("http://r:1/a", "https://r:2/a", WrongServer, "")
	f("http://r:1/a", "http://r:2/b", WrongServer, "")
	f("http://r/a", "http://r/b", WrongServer, "the path of url")
	f("http://r/a", "http://r/b", Denied, "")
	f("http://r?api_key=a", "http://r?api_key=b", UnknownPath, "the query of url")
	f("http://r?accountID=1", "http://r?accountID=2", UnknownPath, "the query of url")
	f("http://a:x@r", "http://a:y@r", NoFault, "")
	f("http://a:x@r", "http://b:x@r", Denied, "the user of url")
	f("r:4317", "s:4317", NoFault, "the host of url")
}

func TestHeadersCountUnlessTheyNameTheNode(t *testing.T) {
	f := func(name, shop, bank string, fault Fault, isConflict bool) {
		t.Helper()
		want := map[bool]string{true: "the header " + name}[isConflict]
		for _, describe := range []func(string) Account{
			func(value string) Account {
				return DescribeHTTP("http://r", map[string]string{name: value}, config.HTTPClientConfig{})
			},
			func(value string) Account {
				headers := map[string]config.Header{name: {Secrets: []config.Secret{config.Secret(value)}}}
				return describeClient(config.HTTPClientConfig{HTTPHeaders: &config.Headers{Headers: headers}})
			},
			func(value string) Account {
				headers := map[string]config.Header{name: {Files: []string{writeFile(t, value+"\n")}}}
				return describeClient(config.HTTPClientConfig{HTTPHeaders: &config.Headers{Headers: headers}})
			},
		} {
			compare(t, describe(shop), describe(bank), fault, want)
		}
	}
	basic := func(login string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(login)) }

	f("X-Scope-OrgID", "a", "a", NoFault, false)
	f("X-Scope-OrgID", "a", "b", Denied, true)
	f("X-Scope-OrgID", "", "b", Denied, true)
	f("X-Scope-OrgID", "shop", "bank", NoFault, true)
	f("X-Dataset", "shop", "bank", NoFault, true)
	f("X-Team", "a", "b", Denied, true)
	f("X-Collector", "shop", "bank", NoFault, false)
	f("X-Collector", "shop", "shop", NoFault, false)
	f("X-Collector", "shop", "other", NoFault, true)
	f("X-API-Key", "a", "b", NoFault, true)
	f("X-API-Key", "a", "b", Denied, false)
	f("Authorization", basic("a:x"), basic("a:y"), NoFault, false)
	f("Authorization", basic("a:x"), basic("b:x"), Denied, true)
	f("Authorization", basic(":x"), basic(":y"), NoFault, true)
}

func TestRenewedCredentialsAreOfTheSameAccount(t *testing.T) {
	basic := func(user string, password config.Secret) Account {
		return describeClient(config.HTTPClientConfig{BasicAuth: &config.BasicAuth{Username: user, Password: password}})
	}
	compare(t, basic("a", "x"), basic("a", "y"), NoFault, "")
	compare(t, basic("a", "x"), basic("b", "x"), Denied, "basic_auth > username")
	compare(t, basic("", "x"), basic("", "y"), NoFault, "basic_auth > username")
	compare(t, basic("", ""), basic("a", "x"), NoFault, "basic_auth > username")
	compare(t, basic("", ""), basic("a", "x"), Denied, "")

	oauth := func(client string, secret config.Secret) Account {
		return describeClient(config.HTTPClientConfig{OAuth2: &config.OAuth2{ClientID: client, ClientSecret: secret}})
	}
	compare(t, oauth("a", "x"), oauth("a", "y"), NoFault, "")
	compare(t, oauth("a", "x"), oauth("b", "x"), Denied, "oauth2 > client_id")

	token := func(file string) Account {
		return describeClient(config.HTTPClientConfig{Authorization: &config.Authorization{CredentialsFile: file}})
	}
	jwt := func(claims string) Account {
		return token(writeFile(t, "e30."+base64.RawURLEncoding.EncodeToString([]byte(claims))+"."+rand.Text()))
	}
	const tokens = "bearer_token or authorization"
	compare(t, token(writeFile(t, "a\n")), describeClient(config.HTTPClientConfig{BearerToken: "a"}), NoFault, "")
	compare(t, token(writeFile(t, "a")), token(writeFile(t, "b")), NoFault, tokens)
	compare(t, token("/missing"), token("/missing"), NoFault, tokens)
	compare(t, token("/missing"), token(writeFile(t, "b")), Denied, "")
	compare(t, jwt(`{"sub":"a","exp":1,"kubernetes.io":1}`), jwt(`{"sub":"a","exp":2,"kubernetes.io":2}`), NoFault, "")
	compare(t, jwt(`{"sub":"a","team":1}`), jwt(`{"sub":"a","team":2}`), NoFault, tokens)
	compare(t, jwt(`{"jti":1}`), jwt(`{"jti":2}`), NoFault, tokens)

	certificate := func(name string) Account {
		public, private, _ := ed25519.GenerateKey(nil)
		template := &x509.Certificate{Subject: pkix.Name{CommonName: name}}
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		if err != nil {
			t.Fatal(err)
		}

		file := writeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
		return describeClient(config.HTTPClientConfig{TLSConfig: config.TLSConfig{CertFile: file}})
	}
	compare(t, certificate("a"), certificate("a"), NoFault, "")
	compare(t, certificate("shop"), certificate("bank"), Denied, "the client certificate")
}

// Nodes of different releases compare these bytes.
func TestOfferIsStableAndHasOnlySaltedHashes(t *testing.T) {
	a := Account{DescribeHeader("X-API-Key", "secret")}
	offer := a.BuildOffer("a", "salt")
	offer.Fault = Denied
	text, _ := json.Marshal(offer)
	const want = `{"node":"a","fault":"denied","digests":[{"name":"the header X-API-Key","class":"token","hash":"33ebfa6c5c86fb4e5446513a"}]}`
	if string(text) != want {
		t.Errorf("got %s", text)
	}

	if a.BuildOffer("a", "one").Digests[0] == a.BuildOffer("a", "two").Digests[0] {
		t.Error("the salt has no effect")
	}
}

func TestOutageIsNoFault(t *testing.T) {
	f := func(r deliver.Reply, hasWorked bool, want Fault) {
		t.Helper()
		if got := FindFault(r.Answer(r.Outcome(), deliver.Unnamed), hasWorked); got != want {
			t.Errorf("%+v shows the fault %q; want %q", r, got, want)
		}
	}
	fail := func(text string) deliver.Reply { return deliver.Reply{Err: errors.New(text)} }

	f(deliver.Reply{Status: 200}, false, NoFault)
	f(deliver.Reply{Status: 400, Text: "out of order"}, false, NoFault)
	f(deliver.Reply{Status: 429}, false, NoFault)
	f(deliver.Reply{Status: 502, Text: "lookup mimir: no such host"}, false, NoFault)
	f(fail("context deadline exceeded"), false, NoFault)
	f(fail("connect: connection refused"), true, NoFault)
	f(fail("connect: connection refused"), false, WrongServer)
	f(fail("lookup mimri: no such host"), false, UnknownHost)
	f(fail("unable to read authorization credentials: no such file"), false, Denied)
	f(deliver.Reply{Status: 401, Text: "no org id"}, false, NoFault)
	f(deliver.Reply{Status: 401}, true, Denied)
	f(deliver.Reply{Status: 403}, true, Denied)
	f(deliver.Reply{Status: 404}, true, UnknownPath)
	f(deliver.Reply{Status: 200, Text: "<html>"}, false, UnknownPath)
}

func TestFirstVersionOfStoredIsRead(t *testing.T) {
	content, err := os.ReadFile("testdata/account.v1")
	var s Stored
	if err := errors.Join(err, json.Unmarshal(content, &s)); err != nil {
		t.Fatal(err)
	}

	for url, want := range map[string]Match{"http://a/x?org=1": Same, "http://a/y?org=1": Corrected, "http://a/x?org=2": Foreign} {
		if got := s.Compare(DescribeURL("url", url), "node"); got != want {
			t.Errorf("%s: got %d; want %d", url, got, want)
		}
	}
}
