// Package account decides whether one node may send the data of another.
//
// An Account lists the settings of an endpoint that tell its receiver whose data it gets. A node
// sends salted hashes of them with its backlog, as an Offer, and the peer compares them with its own.
// All settings must be equal, unless the sender's are wrong: its Fault then permits those
// differences that could be the correction.
//
// Invariant: a setting of the class Tenant never differs between the sender and the peer.
//
// Limitations: credentials from the environment, such as the role of a cloud instance, are not compared.
// A token that has expired looks wrong to a peer that has started or reloaded since.
package account

import (
	"cmp"
	"net/url"
	"regexp"
	"strings"

	"github.com/prometheus/common/config"
)

// A Class determines which Fault permits a setting to differ. Peers see its value.
type Class string

// The classes.
const (
	Tenant Class = "tenant" // and every setting whose meaning is unknown
	User   Class = "user"   // a login, without its password
	Token  Class = "token"  // a secret that also selects the account
	Host   Class = "host"   // with the scheme and the port
	Path   Class = "path"   // with the query
)

// A Setting is one part of an Account. One with neither a Value nor a File is not set.
type Setting struct {
	// Name is shown to users, and has no secret. Nodes compare it regardless of case, so a release
	// that changes it accepts no backlog from the previous one.
	Name string

	Class Class
	Value string
	File  string // has the value, and is read for each comparison

	IsCertificate bool // the value is in PEM, and only the names in it count
	MayNameNode   bool // it does not count if its value is the node's name
}

// An Account is the list of the settings that count, in any order.
type Account []Setting

// The names of headers and parameters that select a tenant, and of those that hold a credential.
var (
	tenantName = regexp.MustCompile(`(?i)org|tenant|account|project|dataset|workspace`)
	tokenName  = regexp.MustCompile(`(?i)authorization|auth$|token|key$|secret|passw|credential|cookie|signature|honeycomb-team`)
)

// DescribeHeader returns the setting for a header of every request.
func DescribeHeader(name, value string) Setting {
	s := Setting{Name: "the header " + name, Class: Tenant, Value: value}
	switch {
	case tenantName.MatchString(name): // a node may be named after its tenant
	case tokenName.MatchString(name):
		s.Class = Token
	default:
		s.MayNameNode = true
	}
	return s
}

// DescribeURL returns the parts of the URL or the address in the argument with the given name.
func DescribeURL(name, text string) Account {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return Account{{Name: "the host of " + name, Class: Host, Value: text}}
	}

	a := Account{
		{Name: "the host of " + name, Class: Host, Value: u.Scheme + "://" + u.Host},
		{Name: "the path of " + name, Class: Path, Value: u.EscapedPath()},
	}
	password, _ := u.User.Password()
	a = append(a, describeLogin("the user of "+name, u.User.Username(), Setting{Value: password}))

	for parameter := range strings.SplitSeq(u.RawQuery, "&") {
		key, _, _ := strings.Cut(parameter, "=")
		s := Setting{Name: "the query of " + name, Class: Path, Value: parameter}
		if tenantName.MatchString(key) {
			s.Class = Tenant
		} else if tokenName.MatchString(key) {
			s.Class = Token
		}
		a = append(a, s)
	}
	return a
}

// describeLogin returns the user. Without one, the password is a token.
func describeLogin(name, user string, password Setting) Setting {
	if user != "" {
		return Setting{Name: name, Class: User, Value: user}
	}

	password.Name = name
	password.Class = Token
	return password
}

// DescribeHTTP returns the Account of an endpoint with the arguments url and headers, and the usual
// arguments of an HTTP client.
func DescribeHTTP(rawURL string, headers map[string]string, c config.HTTPClientConfig) Account {
	a := DescribeURL("url", rawURL)
	for name, value := range headers {
		a = append(a, DescribeHeader(name, value))
	}

	for name, h := range cmp.Or(c.HTTPHeaders, &config.Headers{}).Headers {
		values := append([]string(nil), h.Values...)
		for _, secret := range h.Secrets {
			values = append(values, string(secret))
		}
		a = append(a, DescribeHeader(name, strings.Join(values, "\n")))

		for _, file := range h.Files {
			s := DescribeHeader(name, "")
			s.File = file
			a = append(a, s)
		}
	}
	return append(a, describeCredentials(c)...)
}

func describeCredentials(c config.HTTPClientConfig) Account {
	const tokenArguments = "bearer_token or authorization"
	a := Account{
		{Name: tokenArguments, Class: Token, Value: string(c.BearerToken), File: c.BearerTokenFile},
		{Name: "the client certificate", Class: User, Value: c.TLSConfig.Cert, File: c.TLSConfig.CertFile, IsCertificate: true},
		{Name: "server_name", Class: Host, Value: c.TLSConfig.ServerName},
	}

	if t := c.Authorization; t != nil {
		a = append(a, Setting{Name: tokenArguments, Class: Token, Value: string(t.Credentials), File: t.CredentialsFile})
	}
	if b := c.BasicAuth; b != nil {
		a = append(a, describeLogin("basic_auth > username", b.Username, Setting{Value: string(b.Password), File: b.PasswordFile}))
	}

	if o := c.OAuth2; o != nil {
		a = append(a,
			Setting{Name: "oauth2 > client_id", Class: User, Value: o.ClientID},
			Setting{Name: "oauth2 > token_url", Class: User, Value: o.TokenURL},
			Setting{Name: "oauth2 > scopes", Class: Token, Value: strings.Join(o.Scopes, " ")},
		)
		for key, value := range o.EndpointParams {
			a = append(a, Setting{Name: "oauth2 > endpoint_params", Class: User, Value: key + "=" + value})
		}
	}
	return a
}
