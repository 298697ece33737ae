package exporter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/grafana/kafka_exporter/exporter"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Kafka is the kind prometheus.exporter.kafka.
func Kafka() component.Kind { return kind("kafka", openKafka) }

type kafkaArguments struct {
	Brokers     []string `alloy:"kafka_uris,attr"`        // HOST:PORT
	Instance    string   `alloy:"instance,attr,optional"` // label; needed with several brokers
	Version     string   `alloy:"kafka_version,attr,optional"`
	ClusterName string   `alloy:"kafka_cluster_name,attr,optional"` // labels for all metrics: "name=value,…"

	UseSASL       bool              `alloy:"use_sasl,attr,optional"`
	SASLHandshake bool              `alloy:"use_sasl_handshake,attr,optional"`
	SASLUsername  string            `alloy:"sasl_username,attr,optional"`
	SASLPassword  alloytypes.Secret `alloy:"sasl_password,attr,optional"`
	SASLMechanism string            `alloy:"sasl_mechanism,attr,optional"`
	SASLNoFast    bool              `alloy:"sasl_disable_pafx_fast,attr,optional"`

	GSSAPIService    string `alloy:"gssapi_service_name,attr,optional"`
	GSSAPIConfigPath string `alloy:"gssapi_kerberos_config_path,attr,optional"`
	GSSAPIRealm      string `alloy:"gssapi_realm,attr,optional"`
	GSSAPIKeyTabPath string `alloy:"gssapi_key_tab_path,attr,optional"`
	GSSAPIAuthType   string `alloy:"gssapi_kerberos_auth_type,attr,optional"` // keytabAuth or userAuth

	UseTLS        bool   `alloy:"use_tls,attr,optional"`
	TLSServerName string `alloy:"tls_server_name,attr,optional"`
	CAFile        string `alloy:"ca_file,attr,optional"`
	CertFile      string `alloy:"cert_file,attr,optional"`
	KeyFile       string `alloy:"key_file,attr,optional"`
	SkipVerify    bool   `alloy:"insecure_skip_verify,attr,optional"`

	ZookeeperLag bool     `alloy:"use_zookeeper_lag,attr,optional"`
	Zookeepers   []string `alloy:"zookeeper_uris,attr,optional"`

	RefreshInterval time.Duration `alloy:"metadata_refresh_interval,attr,optional"`
	OffsetShowAll   bool          `alloy:"offset_show_all,attr,optional"` // also of groups that nobody is in
	TopicWorkers    int           `alloy:"topic_workers,attr,optional"`
	Concurrent      bool          `alloy:"allow_concurrency,attr,optional"` // scrapes at the same time ask each for itself
	CreateTopics    bool          `alloy:"allow_auto_topic_creation,attr,optional"`
	MaxOffsets      int           `alloy:"max_offsets,attr,optional"`
	PruneInterval   int           `alloy:"prune_interval_seconds,attr,optional"` // no effect: RefreshInterval holds

	Topics        string `alloy:"topics_filter_regex,attr,optional"`
	ExcludeTopics string `alloy:"topics_exclude_regex,attr,optional"`
	Groups        string `alloy:"groups_filter_regex,attr,optional"`
	ExcludeGroups string `alloy:"groups_exclude_regex,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *kafkaArguments) SetToDefault() {
	*a = kafkaArguments{
		Version: "2.0.0", SASLHandshake: true, RefreshInterval: time.Minute, OffsetShowAll: true, TopicWorkers: 100, Concurrent: true,
		MaxOffsets: 1000, PruneInterval: 30, Topics: ".*", ExcludeTopics: "^$", Groups: ".*", ExcludeGroups: "^$",
	}
}

// Validate reports what cannot work, joined.
func (a *kafkaArguments) Validate() error {
	var errs []error
	if len(a.Brokers) == 0 || a.Brokers[0] == "" {
		errs = append(errs, errors.New("kafka_uris must name a broker"))
	}
	if len(a.Brokers) > 1 && a.Instance == "" {
		errs = append(errs, errors.New("with several kafka_uris, instance must be set"))
	}
	if a.UseSASL && (a.SASLUsername == "" || a.SASLPassword == "") {
		errs = append(errs, errors.New("use_sasl needs sasl_username and sasl_password"))
	}
	if a.ZookeeperLag && len(a.Zookeepers) == 0 {
		errs = append(errs, errors.New("use_zookeeper_lag needs zookeeper_uris"))
	}
	for name, pattern := range map[string]string{
		"topics_filter_regex": a.Topics, "topics_exclude_regex": a.ExcludeTopics, "groups_filter_regex": a.Groups, "groups_exclude_regex": a.ExcludeGroups,
	} {
		if _, err := regexp.Compile(pattern); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

func (a *kafkaArguments) options() exporter.Options {
	return exporter.Options{
		Uri: a.Brokers, KafkaVersion: a.Version,
		UseSASL: a.UseSASL, UseSASLHandshake: a.SASLHandshake, SaslUsername: a.SASLUsername, SaslPassword: string(a.SASLPassword),
		SaslMechanism: cmp.Or(a.SASLMechanism, "plain"), SaslDisablePAFXFast: a.SASLNoFast,
		ServiceName: a.GSSAPIService, KerberosConfigPath: a.GSSAPIConfigPath, Realm: a.GSSAPIRealm, KeyTabPath: a.GSSAPIKeyTabPath, KerberosAuthType: a.GSSAPIAuthType,
		UseTLS: a.UseTLS, TlsServerName: a.TLSServerName, TlsCAFile: a.CAFile, TlsCertFile: a.CertFile, TlsKeyFile: a.KeyFile, TlsInsecureSkipTLSVerify: a.SkipVerify,
		UseZooKeeperLag: a.ZookeeperLag, UriZookeeper: a.Zookeepers,
		MetadataRefreshInterval: a.RefreshInterval.String(), OffsetShowAll: a.OffsetShowAll, TopicWorkers: a.TopicWorkers,
		AllowConcurrent: a.Concurrent, AllowAutoTopicCreation: a.CreateTopics, MaxOffsets: a.MaxOffsets,
	}
}

// labels returns those that all metrics have. kafka_exporter would give them to the metrics
// of all components.
func (a *kafkaArguments) labels() prometheus.Labels {
	out := prometheus.Labels{}
	for pair := range strings.SplitSeq(a.ClusterName, ",") {
		if name, value, ok := strings.Cut(pair, "="); ok {
			out[strings.TrimSpace(name)] = value
		}
	}
	return out
}

func openKafka(env component.Env, a kafkaArguments) (*source, error) {
	instance := a.Instance
	if len(a.Brokers) == 1 {
		instance = a.Brokers[0]
	}
	answer := newLater()
	return &source{instance: instance, metrics: answer, run: func(ctx context.Context) {
		e := a.connect(ctx, env)
		if e == nil {
			return
		}
		answer.with(metrics("kafka_exporter", prometheus.WrapCollectorWith(a.labels(), e)))
		<-ctx.Done()
		e.Close()
	}}, nil
}

// openExporter connects to a broker, and returns an exporter that validates the responses.
func (a *kafkaArguments) openExporter(log *slog.Logger, dial dialFunc) (e *exporter.Exporter, err error) {
	options := a.options()
	if a.UseSASL && !a.UseTLS {
		if options.Uri, err = filterKafkaBrokers(a.Brokers, dial); err != nil {
			return nil, err
		}
	}
	if e, err = exporter.New(kitLogger(log), options, a.Topics, a.ExcludeTopics, a.Groups, a.ExcludeGroups); err != nil {
		return nil, err
	}
	if err := guardKafka(e, a.Brokers, dial); err != nil {
		e.Close()
		return nil, err
	}
	return e, nil
}

// connect returns an exporter when a broker has answered; nil if ctx is done before.
func (a *kafkaArguments) connect(ctx context.Context, env component.Env) *exporter.Exporter {
	type attempt struct {
		*exporter.Exporter
		err error
	}
	for last := ""; ; {
		done := make(chan attempt)
		supervise.NewGroup(ctx).Go(func() { // it cannot be told to end, but does after its own time limits
			e, err := a.openExporter(env.Log, (&net.Dialer{Timeout: kafkaDialTimeout}).Dial)
			select {
			case done <- attempt{e, err}:
			case <-ctx.Done():
				if err == nil {
					e.Close()
				}
			}
		})
		select {
		case now := <-done:
			if now.err == nil {
				return now.Exporter
			}
			if now.err.Error() != last {
				env.Log.Error("cannot connect to Kafka; trying again", "err", now.err)
			}
			last = now.err.Error()
		case <-ctx.Done():
			return nil
		}
		select {
		case <-time.After(10 * time.Second):
		case <-ctx.Done():
			return nil
		}
	}
}
