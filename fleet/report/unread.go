package report

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

// Unread lists the logs that only a dead node could read, such as its files.
type Unread struct {
	Node  string    `json:"node"`
	Died  time.Time `json:"died"`
	Count int       `json:"count"`
	Names []string  `json:"names"` // the first ones
}

const (
	maxUnreadNames = 5

	// A node requests the local logs of each peer that it watches once a minute, starting within
	// noticePeersEvery after the peer has joined.
	noticePeersEvery = 10 * time.Second
	refreshLogsEvery = time.Minute
)

// peerLogs has the last known local logs of peers. It is safe for concurrent use.
type peerLogs struct {
	mu    sync.Mutex
	known map[string]knownLogs
}

type knownLogs struct {
	Unread
	requested time.Time
}

// listLocalLogs returns the logs that no other node would take over from this one.
func (l *logReporter) listLocalLogs() Unread {
	return l.localLogs.Get(l.cfg.Now(), refreshLogsEvery/2, func() Unread {
		u := Unread{Node: l.cfg.Self}
		for _, s := range l.listSources() {
			if !s.Since.IsZero() || !s.Open {
				continue
			}

			u.Count++
			if u.Count <= maxUnreadNames {
				u.Names = append(u.Names, s.Name)
			}
		}
		return u
	})
}

// followPeerLogs remembers the local logs of peers until ctx is done, if this node reads logs too.
func (l *logReporter) followPeerLogs(ctx context.Context) {
	for l.cfg.ReadsLogs != nil && l.cfg.Watched != nil {
		backoff.Sleep(ctx, noticePeersEvery)
		if ctx.Err() != nil {
			return
		}

		if l.cfg.ReadsLogs() {
			l.pollPeerLogs(ctx)
		}
	}
}

// pollPeerLogs requests the local logs of the watched peers that are due.
func (l *logReporter) pollPeerLogs(ctx context.Context) {
	due := l.peerLogs.takeDue(l.cfg.Watched(), l.cfg.Now())
	peers := slices.DeleteFunc(l.cfg.ListLivePeers(), func(p fleet.Peer) bool { return !slices.Contains(due, p.Name) })

	polled := poll.Peers(ctx, l.poller, peers, poll.Request{Want: poll.WantLocalLogs}, func() Unread { return Unread{} })
	l.peerLogs.store(polled.Responses[1:])
}

// takeDue returns the peers that are due for a request, and removes the entries of peers that
// departed long ago.
func (p *peerLogs) takeDue(watched []string, now time.Time) (due []string) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.known == nil {
		p.known = map[string]knownLogs{}
	}
	maps.DeleteFunc(p.known, func(_ string, k knownLogs) bool { return now.Sub(k.requested) > fleet.DeathReportPeriod })

	for _, name := range watched {
		if k := p.known[name]; now.Sub(k.requested) >= refreshLogsEvery {
			p.known[name] = knownLogs{k.Unread, now}
			due = append(due, name)
		}
	}
	return due
}

func (p *peerLogs) store(responses []poll.Response[Unread]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range responses {
		p.known[s.Node] = knownLogs{s.Value, p.known[s.Node].requested}
	}
}

// listUnread returns the logs of the nodes that have died.
func (p *peerLogs) listUnread(deaths []fleet.Event) (list []Unread) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, death := range deaths {
		if u := p.known[death.Node].Unread; u.Count > 0 {
			u.Died = death.At
			list = append(list, u)
		}
	}
	return list
}

// Describe returns u as a sentence.
func (u Unread) Describe() string {
	text := fmt.Sprintf("Node %s died at %s, and no node reads its %s: %s",
		u.Node, humanize.TimeInUTC(u.Died), humanize.CountOf(u.Count, "log"), strings.Join(u.Names, ", "))
	if u.Count > len(u.Names) {
		text += ", …"
	}
	return text
}
