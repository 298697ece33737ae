package postgres

import (
	"cmp"
	"errors"
	"net"
	"net/url"
	"os"
	"regexp"
	"strings"

	"github.com/lib/pq"
)

// defaultConnectTimeout, in seconds, applies unless the source sets connect_timeout. The driver has
// no timeout by default.
const defaultConnectTimeout = "5"

// Instance returns a data source name without credentials: postgresql://HOST:PORT/DATABASE.
func Instance(source string) (string, error) {
	u, err := parseSource(source)
	if err != nil {
		return "", err
	}

	// The query overrides the other parts, and is the only place for the directory of a socket.
	q := u.Query()
	host := u.Host
	if q.Has("host") || q.Has("port") {
		host = cmp.Or(q.Get("host"), u.Hostname(), "localhost")
		if port := cmp.Or(q.Get("port"), u.Port()); port != "" {
			host = net.JoinHostPort(host, port)
		}
	}

	database := cmp.Or(q.Get("dbname"), strings.TrimPrefix(u.Path, "/"))
	return "postgresql://" + cmp.Or(host, "localhost:5432") + "/" + database, nil
}

// ValidateSource returns the error that New would return for a source.
func ValidateSource(source string) error {
	_, err := normaliseSource(source)
	return err
}

// normaliseSource returns a source as a URL with a connect timeout. postgres_exporter does not log
// the password of a URL, unless a value contains a space, at which it splits the "key=value …"
// form. Such values are rejected.
func normaliseSource(source string) (string, error) {
	u, err := parseSource(source)
	if err != nil {
		return "", err
	}

	q := u.Query()
	if !q.Has("connect_timeout") && os.Getenv("PGCONNECT_TIMEOUT") == "" {
		q.Set("connect_timeout", defaultConnectTimeout)
	}
	u.RawQuery = q.Encode()
	u.Path = cmp.Or(u.Path, "/") // without host and path, the result would lack its slashes

	password, _ := u.User.Password()
	values := []string{u.User.Username(), password, u.Path}
	for name := range q {
		values = append(values, q.Get(name))
	}
	for _, v := range values {
		for _, rest := range strings.Split(v, " ")[1:] {
			if !strings.Contains(rest, "=") {
				return "", errors.New("the password or another value has a space, which postgres_exporter cannot read")
			}
		}
	}
	return u.String(), nil
}

// keyValuePattern matches one pair of "key=value …"; the value may be quoted.
var keyValuePattern = regexp.MustCompile(`(?s)^\s*([a-zA-Z_]+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|([^\s'][^\s]*)?)(?:\s+|$)`)

var unescape = strings.NewReplacer(`\'`, `'`, `\\`, `\`)

// parseSource returns a source as a URL. Errors never contain the password.
func parseSource(source string) (*url.URL, error) {
	if strings.HasPrefix(source, "postgres://") || strings.HasPrefix(source, "postgresql://") {
		u, err := url.Parse(source)
		if err != nil {
			return nil, errors.New("this is not a valid URL: escape special characters of the password with encoding.url_encode")
		}
		_, err = pq.NewConfig(source)
		return u, err
	}

	q := url.Values{}
	for source = strings.TrimSpace(source); source != ""; {
		m := keyValuePattern.FindStringSubmatch(source)
		if m == nil {
			return nil, errors.New(`this is neither "host=… user=…" nor a URL that begins with postgresql://`)
		}
		q.Set(m[1], unescape.Replace(m[2]+m[3]))
		source = source[len(m[0]):]
	}

	u := &url.URL{Scheme: "postgresql", Path: "/" + q.Get("dbname")}
	if q.Has("password") {
		u.User = url.UserPassword(q.Get("user"), q.Get("password"))
	} else if q.Has("user") {
		u.User = url.User(q.Get("user"))
	}

	if host := q.Get("host"); host != "" && !strings.ContainsAny(host, "/@,") {
		u.Host = net.JoinHostPort(strings.Trim(host, "[]"), cmp.Or(q.Get("port"), "5432"))
		q.Del("host")
		q.Del("port")
	}

	for _, name := range []string{"dbname", "user", "password"} {
		q.Del(name)
	}
	u.RawQuery = q.Encode()
	_, err := pq.NewConfig(u.String())
	return u, err
}
