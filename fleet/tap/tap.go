// Package tap lets other nodes read the live data of this node's components.
//
// The first poll of a request subscribes, and a subscription expires when it is no longer polled. A
// client or node that disappears therefore leaves no state behind, and a node that joins needs no
// setup.
package tap

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Request identifies a subscription and describes it.
type Request struct {
	ID        string  `json:"id"`
	Component string  `json:"component"`
	Selector  string  `json:"selector,omitempty"`
	Sample    float64 `json:"sample"` // the share of the items, from 0 to 1

	// IsWhole asks for the whole OTLP requests or log entries that a source forwards. Selector is ignored.
	IsWhole bool `json:"whole,omitempty"`
}

// parseSelector rejects a metric name for a component whose items have none, because no item would
// match.
func (r Request) parseSelector(hasNames bool) (selector.Selector, error) {
	matchers, err := selector.Parse(r.Selector)
	if err != nil {
		return nil, err
	}

	for _, m := range matchers {
		if !hasNames && m.Name == model.MetricNameLabel && !m.Matches("") {
			return nil, fmt.Errorf("the items of %s have no label __name__: write a condition such as job=%q or name=%q",
				r.Component, m.Value, m.Value)
		}
	}
	return matchers, nil
}

// An Item is one element of the stream.
type Item struct {
	Node    string            `json:"node"`
	Outcome string            `json:"outcome"` // one of the constants
	Labels  map[string]string `json:"labels,omitempty"`
	Text    string            `json:"text"`              // as live debugging shows it
	Skipped int               `json:"skipped,omitempty"` // in a notice, the number of items that came too fast
}

// The outcomes of an Item.
const (
	Passed  = "passed"
	Dropped = "dropped"
	Failed  = "failed"
	Notice  = "notice" // the text is about the stream, such as a node that does not respond
)

const (
	// PollInterval is the interval at which a client's node polls all nodes.
	PollInterval = 500 * time.Millisecond

	idleTimeout      = 5 * time.Second
	maxSubscriptions = 16
)

// A Hub holds the subscriptions of one node. It is safe for concurrent use.
type Hub struct {
	node     string
	findFeed func(component string) (*live.Feed, error)
	hasNames func(component string) bool

	mu   sync.Mutex
	open map[Request]*subscription
}

type subscription struct {
	feed    *live.Feed
	watcher *live.Watcher
	expiry  *time.Timer
}

// NewHub returns a Hub. findFeed decides at each poll whether a component may be watched.
// hasNames reports whether its items have metric names.
func NewHub(node string, findFeed func(component string) (*live.Feed, error), hasNames func(component string) bool) *Hub {
	return &Hub{node: node, findFeed: findFeed, hasNames: hasNames, open: map[Request]*subscription{}}
}

// Poll returns the items since the last call with the same request.
func (h *Hub) Poll(r Request) ([]Item, error) {
	feed, err := h.findFeed(r.Component)
	if err != nil {
		return nil, err
	}
	watcher, err := h.subscribe(r, feed)
	if err != nil {
		return nil, err
	}

	texts, lost := watcher.Take()
	var items []Item
	for _, text := range texts {
		text = status.HidePasswords(text)
		if r.IsWhole {
			items = append(items, Item{Node: h.node, Outcome: Passed, Text: text})
			continue
		}

		_, after := parseLabels(text)
		items = append(items, Item{Node: h.node, Outcome: findOutcome(text), Labels: after.Map(), Text: text})
	}

	if lost > 0 {
		text := fmt.Sprintf("%d items came too fast to be shown; use a selector or --sample", lost)
		items = append(items, Item{Node: h.node, Outcome: Notice, Text: text, Skipped: lost})
	}
	return items, nil
}

// subscribe returns the watcher of r's subscription, which it extends or creates.
func (h *Hub) subscribe(r Request, feed *live.Feed) (*live.Watcher, error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if s := h.open[r]; s != nil && s.feed == feed {
		// Reset returns false if the subscription has just expired, and its watcher is being closed.
		isExtended := s.expiry.Reset(idleTimeout)
		if isExtended {
			return s.watcher, nil
		}
	}

	matchers, err := r.parseSelector(h.hasNames(r.Component))
	if err != nil {
		return nil, err
	}
	if len(h.open) >= maxSubscriptions {
		return nil, errors.New("too many taps are open; close one")
	}

	var watcher *live.Watcher
	if r.IsWhole {
		watcher = feed.WatchRequests(r.Sample)
	} else {
		watcher = feed.WatchSelected(r.Sample, func(text string) bool { return matchesText(matchers, text) })
	}

	s := &subscription{feed: feed, watcher: watcher}
	s.expiry = time.AfterFunc(idleTimeout, func() {
		s.watcher.Close()

		h.mu.Lock()
		defer h.mu.Unlock()
		if h.open[r] == s {
			delete(h.open, r)
		}
	})

	h.open[r] = s
	return s.watcher, nil
}
