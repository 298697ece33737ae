package member

import (
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/cluster/member/alloystate"
)

// Kinds of gossip events, the label of counters.events.
const (
	eventState    = "state_change_message"
	eventUnknown  = "unknown_message"
	eventLocal    = "get_local_state"
	eventRemote   = "merge_remote_state"
	eventJoin     = "node_join"
	eventLeave    = "node_leave"
	eventUpdate   = "node_update"
	eventConflict = "node_conflict"
)

// gossipVersion is the version of memberlist's protocol.
const gossipVersion = 2

// counters holds the metrics that are updated when an event occurs.
type counters struct {
	events     map[string]prometheus.Counter
	broadcasts prometheus.Counter
	publishing prometheus.Histogram
	takeover   prometheus.Histogram
	rejected   *prometheus.CounterVec // by reason
	all        []prometheus.Collector
}

func newCounters(clusterName string) *counters {
	cluster := prometheus.Labels{"cluster_name": sanitizeLabel(clusterName)}
	c := &counters{events: map[string]prometheus.Counter{}}

	events := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name:        "cluster_node_gossip_received_events_total",
		Help:        "Gossip events handled, by kind.",
		ConstLabels: cluster,
	}, []string{"event"})
	for _, kind := range []string{
		eventState, eventUnknown, eventLocal, eventRemote, eventJoin, eventLeave, eventUpdate, eventConflict,
	} {
		c.events[kind] = events.WithLabelValues(kind)
	}

	broadcasts := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name:        "cluster_node_gossip_broadcasts_total",
		Help:        "Messages given to the gossip, by kind.",
		ConstLabels: cluster,
	}, []string{"event"})
	c.broadcasts = broadcasts.WithLabelValues(eventState)

	c.publishing = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:        "cluster_node_update_duration_seconds",
		Help:        "Time to publish a new view.",
		ConstLabels: cluster,
	})
	c.takeover = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:        "divvy_cluster_takeover_seconds",
		Help:        "From the last proof of life of a node to the first view without it.",
		ConstLabels: cluster,
		Buckets:     []float64{0.25, 0.5, 1, 2, 3, 4, 5, 7.5, 10, 15, 30, 60},
	})
	c.rejected = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name:        "divvy_cluster_refused_requests_total",
		Help:        "Requests to the cluster routes that were rejected, by reason.",
		ConstLabels: cluster,
	}, []string{"reason"})

	c.all = []prometheus.Collector{events, broadcasts, c.publishing, c.takeover, c.rejected}
	return c
}

func (c *counters) countEvent(kind string) { c.events[kind].Inc() }

// A collector exports the node's metrics: Alloy's under their original names, and divvy's own with
// the prefix divvy_cluster_. It reads most values from the clusterState during collection.
type collector struct {
	state   *clusterState
	list    *memberlist.Memberlist
	counted []prometheus.Collector

	info, peers, lamport, protocol, health, members  *prometheus.Desc
	updating, observers, minimum, admits             *prometheus.Desc
	transitions, deaths, falseDeaths, postponed      *prometheus.Desc
	disagreements, disagreed, fenced, skew, expected *prometheus.Desc
}

func newCollector(state *clusterState, list *memberlist.Memberlist, c *counters) *collector {
	cluster := prometheus.Labels{"cluster_name": sanitizeLabel(state.cfg.Cluster)}
	m := &collector{state: state, list: list, counted: c.all}
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, labels, cluster)
	}

	m.info = desc("cluster_node_info", "1, with the state of this node.", "state")
	m.peers = desc("cluster_node_peers", "Healthy nodes by state, this one included.", "state")
	m.lamport = prometheus.NewDesc("cluster_node_lamport_time", "Lamport clock of the states.", nil, nil)
	m.protocol = desc("cluster_node_gossip_proto_version", "Version of the gossip protocol.")
	m.health = desc("cluster_node_gossip_health_score", "Health score of this node in the gossip; 0 is healthy.")
	m.members = desc("cluster_node_gossip_alive_peers", "Living members of the gossip, this one included.")
	m.updating = desc("cluster_node_updating", "1 while a new view is being published.")
	m.observers = desc("cluster_node_update_observers", "Observers of new views.")
	m.minimum = desc("cluster_minimum_size", "Members that are needed before any of them owns anything.")
	m.admits = desc("cluster_ready_for_traffic", "1 if there are enough members, or too few for long enough.")

	m.transitions = desc("divvy_cluster_transitions_total", "Announced joins and leaves that took effect.")
	m.deaths = desc("divvy_cluster_deaths_total", "Nodes found dead.")
	m.falseDeaths = desc("divvy_cluster_false_deaths_total", "Times that this node refuted a false report of its death.")
	m.postponed = desc("divvy_cluster_postponed_dates_total",
		"Changes of this node that were postponed because a peer had not acknowledged them.")
	m.disagreements = desc("divvy_cluster_disagreements_total",
		"Times that a peer's view of the cluster differed for over a second.")
	m.disagreed = desc("divvy_cluster_unconverged_seconds",
		"How long some peer's view of the cluster has differed; 0 if all agree.")
	m.fenced = desc("divvy_cluster_fenced_seconds_total", "Time between withdrawing at once and serving again.")
	m.skew = desc("divvy_cluster_clock_skew_seconds", "A peer's clock minus this node's.", "peer")
	m.expected = desc("divvy_cluster_peers_missing", "1 if peers were expected and none was found.")
	return m
}

// Describe sends the descriptions of all metrics.
func (m *collector) Describe(ch chan<- *prometheus.Desc) {
	for _, c := range m.counted {
		c.Describe(ch)
	}

	for _, d := range []*prometheus.Desc{
		m.info, m.peers, m.lamport, m.protocol, m.health, m.members,
		m.updating, m.observers, m.minimum, m.admits,
		m.transitions, m.deaths, m.falseDeaths, m.postponed,
		m.disagreements, m.disagreed, m.fenced, m.skew, m.expected,
	} {
		ch <- d
	}
}

// Collect sends all metrics as they are now.
func (m *collector) Collect(ch chan<- prometheus.Metric) {
	for _, c := range m.counted {
		c.Collect(ch)
	}

	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	counter := func(d *prometheus.Desc, v float64) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, v)
	}

	now := time.Now().Round(0)
	members := m.list.NumMembers()
	health := m.list.GetHealthScore()

	s := m.state
	s.mu.Lock()
	defer s.mu.Unlock()

	gauge(m.info, 1, s.states.Of(s.cfg.Name).String())
	for _, state := range []alloystate.State{alloystate.Viewer, alloystate.Participant, alloystate.Terminating} {
		gauge(m.peers, float64(s.states.Count(state)), state.String())
	}
	gauge(m.lamport, float64(s.states.Now()))
	gauge(m.protocol, gossipVersion)
	gauge(m.health, float64(health))
	gauge(m.members, float64(members))
	gauge(m.updating, 0) // a view is published in one step, while mu is held
	gauge(m.observers, 1)
	gauge(m.minimum, float64(s.cfg.Quorum.Size))
	gauge(m.admits, boolToFloat(s.view.Load().Admits(now)))

	c := s.roster.Counts(now)
	counter(m.transitions, float64(c.Transitions))
	counter(m.deaths, float64(c.Deaths))
	counter(m.falseDeaths, float64(c.FalseDeaths))
	counter(m.postponed, float64(c.Postponed))
	counter(m.disagreements, float64(c.Disagreement))
	gauge(m.disagreed, s.roster.Disagreed(now).Seconds())
	counter(m.fenced, c.Fenced.Seconds())
	for peer, skew := range listReportedSkews(s.roster, now) {
		gauge(m.skew, skew.Seconds(), sanitizeLabel(peer))
	}
	gauge(m.expected, boolToFloat(s.isMissingPeersLocked(now)))
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// sanitizeLabel makes a name valid as a label value.
func sanitizeLabel(name string) string { return strings.ToValidUTF8(name, "?") }
