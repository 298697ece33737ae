package writer

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"maps"
	neturl "net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/deliver/httpsend"
	"github.com/divvy-collector/divvy/deliver/order"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// Config holds the settings that the endpoints of one component share.
type Config struct {
	Dir     string        // each queue has a directory below it
	FS      vfs.FS        // nil: the disk
	Log     *slog.Logger  // nil: discard
	Items   string        // plural name of the delivered items, such as "samples"
	Drain   time.Duration // how long delivery continues after Run's context is done
	Dial    httpsend.DialFunc
	Cluster *Cluster // nil: there are no other nodes
}

func (c Config) withDefaults() Config {
	if c.FS == nil {
		c.FS = vfs.OS()
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

// A Cluster connects a component with the components of the same ID on other nodes.
type Cluster struct {
	Self string
	View *cell.Cell[owner.View] // nil: no barriers are placed

	// MinInterval returns order.Barriers.MinInterval without blocking. It may be nil.
	MinInterval func() time.Duration

	// Peers returns the other nodes that may receive messages.
	Peers func() []string

	// Send passes a message to ReceiveMessage on another node. It does not block, and the message
	// may be lost.
	Send func(node string, message []byte)

	// SendUpdate is like Send, but replaces an unsent update about the same queue. It may be nil.
	SendUpdate func(node, queue string, message []byte)

	// These return order.Local.IsOverloaded and order.Local.Starved. They may be nil.
	IsOverloaded func() bool
	ListStarved  func() []string

	// Call passes a request of at most 1 MiB to ReceiveBacklog on another node, and returns the
	// error of that call. If it is nil, backlogs stay on their nodes.
	Call func(ctx context.Context, node string, request []byte) error

	// HandoverTimeout bounds the handover at shutdown.
	HandoverTimeout time.Duration

	// Leaving is closed when the node begins to leave, some seconds before its components stop. It
	// may be nil.
	Leaving <-chan struct{}

	// OrderTimeout replaces order.Policy.PeerTimeout, unless it is 0.
	OrderTimeout time.Duration
}

// canHandOver reports whether there are peers that may accept a backlog. c may be nil.
func (c *Cluster) canHandOver() bool {
	return c != nil && c.Call != nil && len(c.Peers()) > 0
}

// getSelf returns c.Self, or "" if c is nil.
func (c *Cluster) getSelf() string {
	if c == nil {
		return ""
	}
	return c.Self
}

// isLeaving reports whether the node has begun to leave the cluster. c may be nil.
func (c *Cluster) isLeaving() bool { return syncs.IsClosed(c.watchLeaving()) }

// watchLeaving returns c.Leaving, or nil if c is nil.
func (c *Cluster) watchLeaving() <-chan struct{} {
	if c == nil {
		return nil
	}
	return c.Leaving
}

// Settings are the parts of an endpoint that a reload may change, except for Place.Key.
type Settings struct {
	Place    deliver.Place
	Delivery deliver.Settings
	HTTP     *httpsend.Config // nil: the Protocol has a client of its own
	Order    order.Policy

	// IsIdempotent is true if the protocol makes every receiver store a repeated item once. Only then is a
	// slow request repeated before its timeout.
	IsIdempotent bool

	// BatchWait is the longest time for which the records of a tenant wait for a full request.
	BatchWait time.Duration

	// Account decides which nodes may send each other's data.
	Account account.Account

	// Destination replaces Account for peers that run 0.6.0: see HashDestination.
	Destination string
}

// tenantHeader matches the names of headers that select a tenant for 0.6.0.
var tenantHeader = regexp.MustCompile(`(?i)org|tenant|account|project`)

// HashDestination computes a Settings.Destination from the URL, the headers that select a tenant,
// and other names of the tenant. The result must be that of 0.6.0.
func HashDestination(url string, headers map[string]string, tenant ...string) string {
	parts := append([]string{deliver.Place{URL: url}.Redacted()}, tenant...)
	if u, err := neturl.Parse(url); err == nil && u.User != nil {
		parts = append(parts, u.User.Username()) // Redacted hides one without a password
	}

	for _, name := range slices.Sorted(maps.Keys(headers)) {
		if tenantHeader.MatchString(name) {
			parts = append(parts, strings.ToLower(name), headers[name])
		}
	}

	return fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendf(nil, "%q", parts)))
}

// FindUsername returns the basic authentication username, which some services use as the tenant.
func FindUsername(c config.HTTPClientConfig) string {
	if c.BasicAuth == nil {
		return ""
	}
	return c.BasicAuth.Username
}

// A Protocol is the signal-specific part of an endpoint. The functions after Totals may be nil.
type Protocol struct {
	// Signal encodes requests and interprets responses, for all queues of the endpoint.
	Signal deliver.Signal

	// Queue has the fields that depend on the signal: Merges, MaxFlight, Wait, NoSearch, Tenant,
	// Splitter, FindNew, and Came for records without a write time.
	Queue deliver.Config

	// Isolates allows an item that makes the receiver fail to be moved to the quarantine, out of
	// order with its series.
	Isolates bool

	// MaxDeniedAge is the age at which a request is quarantined if the receiver denies access. It is for
	// records with their sender's token, which may have expired. 0: never.
	MaxDeniedAge time.Duration

	// SkipsDrain stops delivery immediately at shutdown. The queue is still handed over.
	SkipsDrain bool

	// Probe sends a request without items.
	Probe func(context.Context) deliver.Answer

	// Totals returns the counters of the signal.
	Totals func() deliver.Totals

	// Separate is like deliver.Config.Separate. isForeign is set unless this process has appended the records.
	Separate func(recs []queue.Record, isForeign bool) [][]queue.Record

	// IsShared reports whether data has arrived whose source can move to another node.
	// Only then is Settings.Order applied. Nil means always.
	IsShared func() bool

	// Load reads the main queue before anything is appended.
	Load func(*queue.Queue)

	// Run runs concurrently with the delivery until its context is done.
	Run func(context.Context)

	// Flush appends the data that the signal holds in memory.
	Flush func() error

	// Stop makes the signal reject further data. The last Flush follows.
	Stop func()

	// Tenants describes the records that must be hidden from older versions: see tenantsDir.
	Tenants *TenantRecords
}

// TenantRecords has the parts of a Protocol that differ for the records in tenantsDir.
type TenantRecords struct {
	Has   func(queue.Record) bool // reports whether a record is one of them
	Queue deliver.Config
	Probe func(context.Context) deliver.Answer
}

// A Quota limits the resources that one or more endpoints share.
type Quota struct {
	disk         *queue.Budget
	tenantQueues atomic.Int32
}

// tryAddTenantQueue counts a tenant queue, unless there are limit of them.
func (q *Quota) tryAddTenantQueue(limit int32) bool {
	for {
		n := q.tenantQueues.Load()
		if n >= limit {
			return false
		}
		if q.tenantQueues.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// NewQuota returns a Quota. Its disk budget is the Place.MaxBytes of the latest Settings.
func NewQuota() *Quota { return &Quota{disk: queue.NewBudget(0)} }
