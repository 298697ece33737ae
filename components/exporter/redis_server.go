package exporter

import (
	"cmp"
	"crypto/tls"
	"errors"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis"
	"github.com/oliver006/redis_exporter/exporter"

	"github.com/divvy-collector/divvy/exporters/connguard"
)

// A redisServer is a parsed redis_addr.
type redisServer struct {
	network, address string
	useTLS           bool
	database         int
	url              *url.URL
}

var errRedisAddress = errors.New("it must be HOST:PORT or a URL that begins with redis://, rediss:// or unix://")

func parseRedisAddress(text string) (redisServer, error) {
	scheme, rest, found := strings.Cut(text, "://")
	if !found {
		scheme, rest = "redis", text
	}
	scheme = strings.Replace(strings.ToLower(scheme), "valkey", "redis", 1)

	u, err := url.Parse(scheme + "://" + rest)
	if err != nil || text == "" {
		return redisServer{}, errRedisAddress
	}
	if scheme != "redis" && scheme != "rediss" {
		return redisServer{network: scheme, address: rest, url: u}, nil
	}

	s := redisServer{
		network: "tcp",
		address: net.JoinHostPort(cmp.Or(u.Hostname(), "localhost"), cmp.Or(u.Port(), "6379")),
		useTLS:  scheme == "rediss",
		url:     u,
	}
	s.database, _ = strconv.Atoi(strings.TrimPrefix(u.Path, "/"))
	return s, nil
}

// formatURL returns the address for redis_exporter. It has no credentials, because the exporter
// quotes it in errors, and logs in to the other nodes of a cluster only with those of its options.
func (s redisServer) formatURL() string {
	if s.url.Scheme != "redis" && s.url.Scheme != "rediss" {
		return s.network + "://" + s.address
	}

	u := url.URL{Scheme: s.url.Scheme, Host: s.address, Path: strconv.Itoa(s.database)}
	return u.String()
}

// selectLogin returns the user and the password. Credentials in the URL override the password map,
// which overrides the arguments.
func (s redisServer) selectLogin(o exporter.Options) (user, password string) {
	if inURL, ok := s.url.User.Password(); ok {
		return cmp.Or(s.url.User.Username(), o.User), inURL
	}
	if name := s.url.User.Username(); name != "" {
		return o.User, name // as in redis-cli
	}

	key := *s.url
	if o.User != "" {
		key.User = url.User(o.User)
	}
	return o.User, cmp.Or(o.PasswordMap[key.String()], o.Password)
}

// ping logs in over a new connection, and returns the first error.
func (s redisServer) ping(o exporter.Options, loadTLS func() (*tls.Config, error)) error {
	config, err := loadTLS()
	if err != nil {
		return err
	}

	dial := func(network, address string) (net.Conn, error) {
		if s.useTLS {
			return net.DialTimeout(network, address, o.ConnectionTimeouts)
		}
		return connguard.Dial(network, address, o.ConnectionTimeouts, connguard.Redis)
	}
	conn, err := redis.Dial(s.network, s.address,
		redis.DialNetDial(dial), redis.DialReadTimeout(o.ConnectionTimeouts),
		redis.DialUseTLS(s.useTLS), redis.DialTLSConfig(config),
		redis.DialUsername(o.User), redis.DialPassword(o.Password), redis.DialDatabase(s.database))
	if err != nil {
		return err
	}
	defer conn.Close()

	_, err = conn.Do("PING")
	return err
}
