//go:build mongodb

package mongodb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.mongodb.org/mongo-driver/bson"
	"go.mongodb.org/mongo-driver/bson/primitive"
	"go.mongodb.org/mongo-driver/mongo"
	"go.mongodb.org/mongo-driver/mongo/options"
	"go.mongodb.org/mongo-driver/mongo/readconcern"
)

// A pbmCollector reports the state of Percona Backup for MongoDB (PBM) from its control collections.
// It replaces the exporter's collector, whose SDK opens unguarded connections and starts goroutines.
type pbmCollector struct {
	connector connector
	target    *mongo.Client // the scraped server, which determines the label self
	log       *slog.Logger
}

// A helloResponse is the response to the command isMaster.
type helloResponse struct {
	Msg               string
	Me                string
	SetName           string `bson:"setName"`
	ConfigServer      int    `bson:"configsvr"`
	ConfigServerState bson.M `bson:"$configServerState"`
	Gossip            *struct {
		ClusterTime primitive.Timestamp `bson:"clusterTime"`
	} `bson:"$clusterTime"`
}

func (h helloResponse) isRouter() bool { return h.Msg == "isdbgrid" }

func (h helloResponse) isConfigServer() bool { return h.ConfigServer == 2 }

// A pbmBackup is a document of admin.pbmBackups.
type pbmBackup struct {
	Name, OpID, Status, Type string
	SizeBytes                int64                         `bson:"size"`
	StartSeconds             int64                         `bson:"start_ts"`
	TransitionSeconds        int64                         `bson:"last_transition_ts"`
	ReplicaSets              []struct{ Name, Node string } `bson:"replsets"`
}

// A pbmAgent is a document of admin.pbmAgents.
type pbmAgent struct {
	Host         string              `bson:"n"`
	ReplicaSet   string              `bson:"rs"`
	State        int                 `bson:"s"`
	StateName    string              `bson:"str"`
	Hidden       bool                `bson:"hdn"`
	DelaySeconds int64               `bson:"delay"`
	Heartbeat    primitive.Timestamp `bson:"hb"`
	Control      struct{ OK bool }   `bson:"pbms"`
	Node         struct{ OK bool }   `bson:"nodes"`
	Storage      struct{ OK bool }   `bson:"stors"`
}

// A member is an element of the configuration of a replica set.
type member struct {
	Host            string
	Hidden          bool
	Arbiter         bool  `bson:"arbiterOnly"`
	DelaySeconds    int64 `bson:"secondaryDelaySecs"`
	OldDelaySeconds int64 `bson:"slaveDelay"` // before MongoDB 5.0
}

// These constants are the values of mongodb_pbm_agent_status.
const (
	agentOK = iota
	agentFailed
	agentLost
)

// maxHeartbeatAgeSeconds is the age of a heartbeat above which its agent is lost.
const maxHeartbeatAgeSeconds = 30

func (p pbmCollector) collect(ctx context.Context, ch chan<- prometheus.Metric) {
	start := time.Now()
	if err := p.sendMetrics(ctx, ch); err != nil {
		p.log.Warn("cannot read the state of PBM", "err", err)
	}
	p.sendGauge(ch, prometheus.NewDesc("collector_scrape_time_ms", "Time taken for scrape by collector", nil,
		prometheus.Labels{"collector": "pbm", "exporter": "mongodb"}), time.Since(start).Milliseconds())
}

func newPBMDesc(name, help string, labels prometheus.Labels) *prometheus.Desc {
	return prometheus.NewDesc("mongodb_pbm_"+name, help, nil, labels)
}

// sendGauge drops a series with a label value that is not UTF-8.
func (p pbmCollector) sendGauge(ch chan<- prometheus.Metric, desc *prometheus.Desc, value int64) {
	m, err := prometheus.NewConstMetric(desc, prometheus.GaugeValue, float64(value))
	if err != nil {
		p.log.Warn("cannot report a series of PBM", "err", err)
		return
	}
	ch <- m
}

func (p pbmCollector) sendMetrics(ctx context.Context, ch chan<- prometheus.Metric) error {
	control, err := p.connectToControlCollections(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = control.Disconnect(ctx) }()
	var config struct{ PITR struct{ Enabled bool } }
	// The documents with the field profile describe additional storage.
	err = control.Database("admin").Collection("pbmConfig").FindOne(ctx, bson.M{"profile": nil}).Decode(&config)
	p.sendGauge(ch, newPBMDesc("cluster_backup_configured", "PBM backups are configured for the cluster", nil), encodeBool(err == nil))
	if errors.Is(err, mongo.ErrNoDocuments) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read pbmConfig: %w", err)
	}
	p.sendGauge(ch, newPBMDesc("cluster_pitr_backup_enabled", "PBM PITR backups are enabled for the cluster", nil), encodeBool(config.PITR.Enabled))
	target, err := runCommand[helloResponse](ctx, p.target, "isMaster")
	if err != nil {
		return err
	}
	return errors.Join(p.sendBackups(ctx, ch, control, target.Me), p.sendAgents(ctx, ch, control, target.Me))
}

func (p pbmCollector) sendBackups(ctx context.Context, ch chan<- prometheus.Metric, control *mongo.Client, self string) error {
	backups, err := findAll[pbmBackup](ctx, control, "pbmBackups", options.Find().SetSort(bson.M{"start_ts": -1}))
	if err != nil {
		return err
	}
	for _, b := range backups {
		endSeconds := time.Now().Unix()
		if slices.Contains([]string{"done", "canceled", "error", "down"}, b.Status) {
			endSeconds = b.TransitionSeconds
		}
		for _, set := range b.ReplicaSets {
			labels := prometheus.Labels{
				"name": b.Name, "opid": b.OpID, "status": b.Status, "type": cmp.Or(b.Type, "logical"),
				"replica_set": set.Name, "host": set.Node, "self": fmt.Sprint(encodeBool(set.Node == self)),
			}
			p.sendGauge(ch, newPBMDesc("backup_size_bytes", "Size of PBM backup", labels), b.SizeBytes)
			p.sendGauge(ch, newPBMDesc("backup_duration_seconds", "Duration of PBM backup", labels), endSeconds-b.StartSeconds)
			p.sendGauge(ch, newPBMDesc("backup_last_transition_ts", "Last transition timestamp of PBM backup (seconds since epoch)", labels), b.TransitionSeconds)
		}
	}
	return nil
}

// sendAgents sends a series for each member of each replica set. A standalone server has none.
func (p pbmCollector) sendAgents(ctx context.Context, ch chan<- prometheus.Metric, control *mongo.Client, self string) error {
	list, err := findAll[pbmAgent](ctx, control, "pbmAgents", options.Find())
	if err != nil {
		return err
	}
	agents := map[[2]string]*pbmAgent{}
	for _, a := range list {
		agents[[2]string{a.ReplicaSet, a.Host}] = &a
	}
	hello, err := runCommand[helloResponse](ctx, control, "isMaster")
	if err != nil || hello.SetName == "" && !hello.isRouter() {
		return err
	}
	if hello.Gossip == nil {
		return errors.New("read cluster time: the response to isMaster has none")
	}
	sets, err := p.fetchReplicaSets(ctx, control, hello)
	if err != nil {
		return err
	}
	for name, members := range sets {
		for _, m := range members {
			agent := agents[[2]string{name, m.Host}]
			labels := prometheus.Labels{"replica_set": name, "host": m.Host, "role": formatRole(m, agent), "self": fmt.Sprint(encodeBool(m.Host == self))}
			p.sendGauge(ch, newPBMDesc("agent_status", "PBM Agent Status", labels), computeAgentStatus(agent, hello.Gossip.ClusterTime))
		}
	}
	return nil
}

// computeAgentStatus accepts nil for a member without an agent.
func computeAgentStatus(a *pbmAgent, now primitive.Timestamp) int64 {
	switch {
	case a == nil:
		return agentFailed
	case int64(now.T)-int64(a.Heartbeat.T) > maxHeartbeatAgeSeconds:
		return agentLost
	case a.Control.OK && a.Node.OK && a.Storage.OK:
		return agentOK
	}
	return agentFailed
}

// formatRole returns the label role from the report of the agent, or without one from the configuration.
func formatRole(m member, a *pbmAgent) string {
	const primary, secondary, arbiter = 1, 2, 7 // MongoDB's member states
	isArbiter, isDelayed, isHidden, otherwise := m.Arbiter, m.DelaySeconds != 0 || m.OldDelaySeconds != 0, m.Hidden, ""
	if a != nil {
		isArbiter, isDelayed, isHidden, otherwise = a.State == arbiter, a.DelaySeconds != 0, a.Hidden, "S"
	}
	switch {
	case isArbiter:
		return "A"
	case a != nil && a.State == primary:
		return "P"
	case a != nil && a.State != secondary:
		return a.StateName
	case isDelayed:
		return "D"
	case isHidden:
		return "H"
	}
	return otherwise
}

// fetchReplicaSets returns the members of each replica set of the deployment, by the name of the set.
func (p pbmCollector) fetchReplicaSets(ctx context.Context, control *mongo.Client, hello helloResponse) (map[string][]member, error) {
	if !hello.isRouter() && !hello.isConfigServer() && hello.ConfigServerState == nil {
		members, err := fetchMembers(ctx, control)
		return map[string][]member{hello.SetName: members}, err
	}
	shards, err := runCommand[struct{ Map map[string]string }](ctx, control, "getShardMap")
	if err != nil {
		return nil, err
	}
	sets := map[string][]member{}
	for _, address := range shards.Map {
		name, hosts := parseReplicaSetAddress(address)
		if _, ok := sets[name]; ok {
			continue
		}
		if sets[name], err = p.fetchMembersFrom(ctx, hosts); err != nil {
			return nil, fmt.Errorf("read replica set %q: %w", name, err)
		}
	}
	return sets, nil
}

func (p pbmCollector) fetchMembersFrom(ctx context.Context, hosts []string) ([]member, error) {
	client, err := p.connectToPrimary(ctx, hosts)
	if err != nil {
		return nil, err
	}
	defer func() { _ = client.Disconnect(ctx) }()
	return fetchMembers(ctx, client)
}

func fetchMembers(ctx context.Context, client *mongo.Client) ([]member, error) {
	response, err := runCommand[struct{ Config struct{ Members []member } }](ctx, client, "replSetGetConfig")
	return response.Config.Members, err
}

// connectToControlCollections returns a client for the config servers if the target belongs to a
// shard, and otherwise for the deployment of the target.
func (p pbmCollector) connectToControlCollections(ctx context.Context) (*mongo.Client, error) {
	client, err := p.connectToPrimary(ctx, nil)
	if err != nil {
		return nil, err
	}
	var keep bool
	defer func() { // the driver can panic
		if !keep {
			_ = client.Disconnect(ctx)
		}
	}()
	hosts, err := findConfigServers(ctx, client)
	if err != nil {
		return nil, err
	}
	if keep = hosts == nil; keep {
		return client, nil
	}
	return p.connectToPrimary(ctx, hosts)
}

// connectToPrimary discovers the deployment from hosts, or from the hosts of the URI if hosts is nil.
func (p pbmCollector) connectToPrimary(ctx context.Context, hosts []string) (*mongo.Client, error) {
	return p.connector.connect(ctx, func(o *options.ClientOptions) {
		o.SetDirect(false).SetReadConcern(cmp.Or(o.ReadConcern, readconcern.Majority()))
		if hosts != nil {
			o.Hosts, o.ReplicaSet = hosts, nil
		}
	})
}

// findConfigServers returns nil unless the server belongs to a shard.
func findConfigServers(ctx context.Context, client *mongo.Client) ([]string, error) {
	hello, err := runCommand[helloResponse](ctx, client, "isMaster")
	if err != nil || hello.SetName == "" || hello.isConfigServer() {
		return nil, err
	}
	flags, err := runCommand[struct {
		Parsed struct {
			Sharding struct {
				Role string `bson:"clusterRole"`
			}
		}
	}](ctx, client, "getCmdLineOpts")
	if err != nil || flags.Parsed.Sharding.Role == "" && hello.ConfigServerState == nil {
		return nil, err
	}
	var identity struct {
		Address string `bson:"configsvrConnectionString"`
	}
	if err := client.Database("admin").Collection("system.version").FindOne(ctx, bson.M{"_id": "shardIdentity"}).Decode(&identity); err != nil {
		return nil, fmt.Errorf("read shard identity: %w", err)
	}
	if !strings.Contains(identity.Address, "/") {
		return nil, fmt.Errorf("parse shard identity: %q is not the address of a replica set", identity.Address)
	}
	_, hosts := parseReplicaSetAddress(identity.Address)
	return hosts, nil
}

// parseReplicaSetAddress parses "name/host,host". An address without a name is its own name.
func parseReplicaSetAddress(address string) (name string, hosts []string) {
	name, list, _ := strings.Cut(address, "/")
	return name, strings.Split(cmp.Or(list, name), ",")
}

// runCommand runs a command without arguments in the database admin.
func runCommand[T any](ctx context.Context, client *mongo.Client, name string) (response T, err error) {
	if err := client.Database("admin").RunCommand(ctx, bson.M{name: 1}).Decode(&response); err != nil {
		return response, fmt.Errorf("run %s: %w", name, err)
	}
	return response, nil
}

// findAll returns the documents of a collection in the database admin.
func findAll[T any](ctx context.Context, client *mongo.Client, collection string, o *options.FindOptions) (documents []T, err error) {
	cursor, err := client.Database("admin").Collection(collection).Find(ctx, bson.M{}, o)
	if err == nil {
		err = cursor.All(ctx, &documents)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", collection, err)
	}
	return documents, nil
}

func encodeBool(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
