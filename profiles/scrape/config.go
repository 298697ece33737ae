package scrape

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/quarantine"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Config configures a Pool. Target labels may override the job, scheme, path, prefix and
// parameters.
type Config struct {
	JobName  string        // value of the job label
	Interval time.Duration // between two slots of a target
	Timeout  time.Duration // per profile, in addition to its duration

	Host           string          // the header Host; empty: the address of the target
	ExcludedLabels []string        // do not decide the owner of a target: see owner.ExcludeLabels
	Memory         *memory.Account // admits large responses; may be nil

	// Lasting is the duration of timed profiles, in whole seconds. Zero means a second less than
	// Interval.
	Lasting time.Duration

	Scheme     string // http or https
	PathPrefix string // before each type's path
	Params     url.Values
	HTTP       config.HTTPClientConfig
	Types      []Type // in display order; names must be unique
	Limits     Limits

	// Drain is how long Run waits for profiles in flight once its ctx is done. Zero means until
	// they finish or time out.
	Drain time.Duration

	Self       string                 // this node's name in View
	View       *cell.Cell[owner.View] // determines the owner of each slot
	Quarantine *quarantine.Quarantine // sets fatal targets aside; may be nil
	Lease      *schedule.Lease        // how long View may be acted upon; nil: always
	Log        *slog.Logger           // nil discards
	Registry   prometheus.Registerer  // nil: metrics are not exposed
	Live       *live.Feed             // receives a line for each profile; may be nil
	Flow       *live.Flow             // counts profiles; may be nil

	// Dial connects to targets; nil is a plain net.Dialer.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)

	// SendMessage sends a message to ReceiveMessage of the pool of the same name on another node.
	// Delivery is not guaranteed. It must not block. Nil means that there are no peers.
	SendMessage func(node string, message []byte)

	// Reaches reports whether a node can receive messages. Nil means that no node can.
	Reaches func(node string) bool
}

// A Type is a profile type.
type Type struct {
	Name  string // such as memory; the __name__ label, after removing any godeltaprof_ prefix
	Path  string // on the target
	Lasts bool   // a timed profile, requested with seconds=N
}

// Limits are the sizes beyond which a profile fails. Zero selects the default.
type Limits struct {
	Body    int64 // bytes as received; 16 MiB
	Profile int64 // decompressed bytes; 64 MiB
}

const (
	defaultBodyLimit    = 16 << 20
	defaultProfileLimit = 64 << 20
)

// Validate returns all errors in c, joined. It does not modify c.
func (c *Config) Validate() error {
	var errs []error
	fail := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }

	if c.Interval < time.Millisecond {
		fail("scrape interval %s is less than a millisecond", c.Interval)
	}
	if c.Timeout <= 0 {
		fail("scrape timeout %s is not positive", c.Timeout)
	}
	if c.View == nil {
		fail("view is not set")
	}

	seen := map[string]bool{}
	for _, t := range c.Types {
		if seen[t.Name] || t.Name == "" {
			fail("profile type %q has an empty or duplicate name", t.Name)
		}
		seen[t.Name] = true
		if t.Lasts && c.profileSeconds() < 1 {
			fail("profile %s cannot last %s: it needs at least one second, and must end before the next profile",
				t.Name, c.profileDuration())
		}
	}
	return errors.Join(errs...)
}

// profileDuration returns the duration of timed profiles.
func (c *Config) profileDuration() time.Duration {
	if c.Lasting > 0 {
		return c.Lasting
	}
	return c.Interval - time.Second
}

// profileSeconds returns profileDuration in whole seconds, as targets require.
func (c *Config) profileSeconds() int { return int(c.profileDuration() / time.Second) }

// maxBodyBytes returns the size limit of a response body.
func (l *Limits) maxBodyBytes() int64 {
	if l.Body > 0 {
		return l.Body
	}
	return defaultBodyLimit
}

// maxProfileBytes returns the size limit of a decompressed profile.
func (l *Limits) maxProfileBytes() int64 {
	if l.Profile > 0 {
		return l.Profile
	}
	return defaultProfileLimit
}
