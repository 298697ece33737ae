package mysql

import (
	"context"
	"crypto/tls"
	"database/sql/driver"
	"errors"
	"log"
	"log/slog"
	"net"
	"reflect"

	"github.com/go-sql-driver/mysql"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/mysqld_exporter/collector"

	"github.com/divvy-collector/divvy/internal/exporters/connguard"
	"github.com/divvy-collector/divvy/internal/exporters/sqlguard"
	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

func init() { sqlguard.Replace("mysql", connect) }

// connect opens a connection that validates the counts in each packet.
func connect(ctx context.Context, source string) (result driver.Conn, err error) {
	config, err := mysql.ParseDSN(source)
	if err != nil {
		return nil, err
	}
	if err := config.Apply(mysql.EnableCompression(false)); err != nil {
		return nil, err
	}
	config.Logger = log.Default() // it receives the cause of "invalid connection"
	var socket *loginConn
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		socket = &loginConn{Conn: c}
		return connguard.NewMySQL(socket), nil
	}
	defer func() {
		if result == nil && socket != nil {
			_ = socket.Close() // the driver leaves it open if it panics
		}
	}()
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	c, err := connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	socket.loggedIn = true
	guardAboveTLS(c)
	return c, nil
}

const maxLoginBytes = 1 << 20

// A loginConn limits the bytes of a login, which the guard cannot read if it is encrypted.
type loginConn struct {
	net.Conn
	bytes    int
	loggedIn bool
}

func (c *loginConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.bytes += n; !c.loggedIn && c.bytes > maxLoginBytes {
		return 0, errors.New("the responses to the login are larger than 1 MiB")
	}
	return n, err
}

// guardAboveTLS validates the further packets of an encrypted connection. The driver has no hook
// above TLS, so its field is replaced. During the login it allocates at most 16 MiB for a packet.
func guardAboveTLS(c driver.Conn) {
	stream := (*net.Conn)(reflect.ValueOf(c).Elem().FieldByName("netConn").Addr().UnsafePointer())
	if _, encrypted := (*stream).(*tls.Conn); encrypted {
		*stream = connguard.NewMySQLAfterLogin(*stream)
	}
}

// A guardedScraper returns the panic of a collector as its error. mysqld_exporter runs each
// collector in a goroutine of its own, and a name that is not UTF-8 makes it panic there.
// I stands for a type that the exporter does not export.
type guardedScraper[I any] struct {
	collector.Scraper
	scrape scrapeFunc[I]
}

type scrapeFunc[I any] = func(context.Context, I, chan<- prometheus.Metric, *slog.Logger) error

func guardScraper[I any](s collector.Scraper, scrape scrapeFunc[I]) collector.Scraper {
	return any(guardedScraper[I]{s, scrape}).(collector.Scraper)
}

func (s guardedScraper[I]) Scrape(ctx context.Context, instance I, ch chan<- prometheus.Metric, log *slog.Logger) error {
	return supervise.Catch(func() error { return s.scrape(ctx, instance, ch, log) })
}
