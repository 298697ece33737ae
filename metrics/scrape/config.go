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
	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/quarantine"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Config configures how the targets of a Pool are scraped. Targets may override job, scheme, path,
// parameters, interval and timeout by labels.
type Config struct {
	JobName     string        // label job
	Interval    time.Duration // between two slots of a target
	Timeout     time.Duration // of one scrape; at most Interval
	MetricsPath string
	Scheme      string // http or https
	Params      url.Values
	HTTP        config.HTTPClientConfig
	Compression bool // request gzip

	Protocols      []Protocol // in the order of preference
	Fallback       Protocol   // for responses without a usable Content-Type
	EscapingScheme model.EscapingScheme

	scrapecache.Rules      // how a response becomes samples; DefaultType is set by Fallback
	TargetLimit       uint // of the pool; beyond it all scrapes fail; 0: none

	NativeHistograms  bool // ingest native histograms
	ClassicHistograms bool // ingest classic ones in addition to native ones
	ConvertToNHCB     bool // convert classic ones to native ones with custom buckets

	Host           string   // the header Host; empty: the address of the target
	ExcludedLabels []string // do not decide the owner of a target: see owner.ExcludeLabels

	// FinalKeys derives the key of a target from its final URL and series labels instead of its
	// discovered labels. It is for targets that are already relabelled.
	FinalKeys bool

	// Here reports whether only this node can reach a target. This node then scrapes it regardless
	// of the View. Here may be nil.
	Here func(telemetry.Target) bool

	// IsPrivate reports whether a redirect to host:port is rejected. Nil: none is.
	IsPrivate func(addr string) bool

	FailureLog string // file that failed scrapes are logged to; empty: none

	Self     string                 // this node's name in View
	View     *cell.Cell[owner.View] // assigns slots to nodes
	Lease    *schedule.Lease        // how long View may be acted upon; nil: always
	Log      *slog.Logger           // nil discards
	Registry prometheus.Registerer  // nil: metrics are kept but not shown

	// Commons holds the resources that are shared with other pools of the component, and overrides
	// Registry. It may be nil.
	Commons *Commons

	Quarantine *quarantine.Quarantine // sets fatal targets aside; may be nil

	Memory *memory.Account // admits the growth of pages; nil: any

	// Live receives the scrapes and their samples, and Flow counts them. Both may be nil.
	Live *live.Feed
	Flow *live.Flow

	// Dial connects to targets; nil is a plain net.Dialer.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)

	// SendMessage sends a message, on a best-effort basis, to ReceiveMessage of the pool of the
	// same name on another node. It must not block. It is nil if there are no peers.
	SendMessage func(node string, payload []byte)

	// Reaches reports whether a node is alive and supports these messages. If it is nil, no node is
	// reachable.
	Reaches func(node string) bool

	// FindEnded returns the keys of the targets whose series a node does not continue. "" is this node. It may
	// block for seconds. If it is nil, all series continue.
	FindEnded func(node string, targets []status.TargetRef) []owner.Key
}

// keepFixedFields copies the fields that Pool.Update does not replace from the previous
// configuration. settings.inheritFrom keeps Commons.
func (c *Config) keepFixedFields(before *Config) {
	c.Self = before.Self
	c.Log = before.Log
	c.Registry = before.Registry
	c.Dial = before.Dial
	c.SendMessage = before.SendMessage
	c.Reaches = before.Reaches
	c.FindEnded = before.FindEnded
	c.Quarantine = before.Quarantine
}

// Validate returns all errors of c, joined. It does not modify c.
func (c *Config) Validate() error {
	var errs []error
	fail := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }

	if c.Interval < time.Millisecond {
		fail("scrape interval %s is less than a millisecond", c.Interval)
	}
	if c.Timeout <= 0 {
		fail("scrape timeout %s is not positive", c.Timeout)
	}
	if c.Timeout > c.Interval {
		fail("scrape timeout %s is greater than the scrape interval %s", c.Timeout, c.Interval)
	}

	for _, p := range c.Protocols {
		if p.contentType() == "" {
			fail("unknown scrape protocol %q", p)
		}
	}
	if c.Fallback != "" && c.Fallback.contentType() == "" {
		fail("unknown fallback protocol %q", c.Fallback)
	}

	if c.ValidationScheme == model.UnsetValidation {
		fail("name validation scheme is not set")
	}
	if c.View == nil {
		fail("view is not set")
	}
	return errors.Join(errs...)
}
