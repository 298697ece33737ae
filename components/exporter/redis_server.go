package exporter

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/oliver006/redis_exporter/exporter"

	"github.com/divvy-collector/divvy/internal/exporters/relay"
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
		network: "tcp", address: net.JoinHostPort(cmp.Or(u.Hostname(), "localhost"), cmp.Or(u.Port(), "6379")),
		useTLS: scheme == "rediss", url: u,
	}
	s.database, _ = strconv.Atoi(strings.TrimPrefix(u.Path, "/"))
	return s, nil
}

// listLoginCommands returns AUTH and SELECT, where needed. Credentials in the URL override the
// password map, which overrides the arguments.
func (s redisServer) listLoginCommands(o exporter.Options) (commands [][]string) {
	key := *s.url
	if o.User != "" {
		key.User = url.User(o.User)
	}
	user := o.User
	password := cmp.Or(o.PasswordMap[strings.Replace(key.String(), ":@"+key.Host, "@"+key.Host, 1)], o.Password)
	if inURL, ok := s.url.User.Password(); ok {
		user, password = cmp.Or(s.url.User.Username(), user), inURL
	} else if name := s.url.User.Username(); name != "" {
		password = name // as in redis-cli
	}
	switch {
	case password != "" && user != "":
		commands = append(commands, []string{"AUTH", user, password})
	case password != "":
		commands = append(commands, []string{"AUTH", password})
	}
	if s.database != 0 {
		commands = append(commands, []string{"SELECT", strconv.Itoa(s.database)})
	}
	return commands
}

// newDialer returns a function that connects to the server or to another node of its cluster.
// It calls loadTLS each time, so that renewed certificates take effect.
func (s redisServer) newDialer(loadTLS func() (*tls.Config, error)) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (_ net.Conn, err error) {
		var config *tls.Config
		if s.useTLS {
			if config, err = loadTLS(); err != nil {
				return nil, err
			}
		}
		return relay.Dial(ctx, s.network, address, config)
	}
}
