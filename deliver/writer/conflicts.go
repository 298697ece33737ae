package writer

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/deliver/order"
)

// conflicts has the peers whose backlog this node has rejected because of their account. This node reports
// them, since a peer that stops cannot. It is safe for concurrent use.
type conflicts struct {
	mu     sync.Mutex
	byNode map[string]condition.Condition // Since is the time of the latest rejection
}

// buildOffer describes the settings s of qs for a stream.
func (qs *queueSet) buildOffer(s *Settings, stream string) *account.Offer {
	o := s.Account.BuildOffer(qs.cfg.Cluster.getSelf(), qs.qualify(stream))
	o.IsStopping = qs.stopping.Load() || qs.cfg.Cluster.isLeaving()
	qs.route.describeSettings(o)
	return o
}

// checkAccount returns an error unless the records of a stream may be sent with the settings of qs.
func (qs *queueSet) checkAccount(h header) error {
	s := qs.settings.Load()
	if h.Account == nil { // the sender runs 0.6.0
		if h.Destination != qs.qualify(s.Destination) {
			return fmt.Errorf("the endpoint %.100q has a different URL or tenant", h.Queue)
		}
		return nil
	}

	own := qs.buildOffer(s, h.Stream)
	names := strings.Join(h.Account.ListConflicts(own), ", ")
	qs.reportConflict(h.Account.Node, names)
	if names != "" {
		return fmt.Errorf("the endpoint %.100q may have another tenant or account: it differs in %s", h.Queue, names)
	}
	return nil
}

// reportConflict reports the settings in which a peer differs. If there are none, it ends the report.
func (qs *queueSet) reportConflict(node, names string) {
	c := condition.Condition{
		Code:     condition.BacklogRejected,
		Endpoint: qs.qualify(qs.key) + " of " + node,
		Since:    time.Now().Round(0),
		Detail: fmt.Sprintf("%s does not send these %s, which may be of another tenant or account: the nodes differ in %s",
			qs.cfg.Cluster.getSelf(), qs.cfg.Items, names),
	}

	qs.conflicts.mu.Lock()
	defer qs.conflicts.mu.Unlock()

	if names == "" {
		delete(qs.conflicts.byNode, node)
		qs.ledger.Load().Conditions().Clear(c.Code, c.Endpoint)
		return
	}
	qs.conflicts.byNode[node] = c
	qs.ledger.Load().Conditions().Record(c)
}

// renewConflicts keeps reporting the conflicts of the peers that have left their backlog on disk.
func (qs *queueSet) renewConflicts(now time.Time) {
	qs.conflicts.mu.Lock()
	defer qs.conflicts.mu.Unlock()

	for node, c := range qs.conflicts.byNode {
		isStranded := slices.ContainsFunc(qs.main.coordinator.listSilent(now), func(b order.Backlog) bool { return b.Node == node })
		if isStranded {
			qs.ledger.Load().Conditions().Record(c)
		} else if now.Sub(c.Since) >= condition.EventPeriod {
			delete(qs.conflicts.byNode, node)
		}
	}
}
