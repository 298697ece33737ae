package exporter

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/base/kafkalogin"
	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/exporters/kafka"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Kafka returns the component type prometheus.exporter.kafka.
func Kafka() component.Kind { return exportercore.NewKind("kafka", openKafka) }

type kafkaArguments struct {
	Brokers     []string `alloy:"kafka_uris,attr"`        // HOST:PORT
	Instance    string   `alloy:"instance,attr,optional"` // the instance label; required with several brokers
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
	OffsetShowAll   bool          `alloy:"offset_show_all,attr,optional"` // include unassigned partitions
	TopicWorkers    int           `alloy:"topic_workers,attr,optional"`
	Concurrent      bool          `alloy:"allow_concurrency,attr,optional"` // concurrent scrapes do not share a result
	CreateTopics    bool          `alloy:"allow_auto_topic_creation,attr,optional"`
	MaxOffsets      int           `alloy:"max_offsets,attr,optional"`
	PruneInterval   int           `alloy:"prune_interval_seconds,attr,optional"` // no effect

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

// Validate reports all invalid arguments.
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
		"topics_filter_regex":  a.Topics,
		"topics_exclude_regex": a.ExcludeTopics,
		"groups_filter_regex":  a.Groups,
		"groups_exclude_regex": a.ExcludeGroups,
	} {
		if _, err := regexp.Compile(pattern); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

// loadConfig returns the configuration of the collector. It reads the files for TLS.
func (a *kafkaArguments) loadConfig(log *slog.Logger) (c kafka.Config, err error) {
	c = kafka.Config{
		Brokers:         a.Brokers,
		Version:         a.Version,
		Log:             log,
		Topics:          kafka.Filter{Include: regexp.MustCompile(a.Topics), Exclude: regexp.MustCompile(a.ExcludeTopics)},
		Groups:          kafka.Filter{Include: regexp.MustCompile(a.Groups), Exclude: regexp.MustCompile(a.ExcludeGroups)},
		AssignedOnly:    !a.OffsetShowAll,
		RefreshInterval: a.RefreshInterval,
		Workers:         a.TopicWorkers,
		ShareResults:    !a.Concurrent,
		CreateTopics:    a.CreateTopics,
		MaxOffsets:      a.MaxOffsets,
	}
	if a.ZookeeperLag {
		c.ZooKeepers = a.Zookeepers
	}

	if a.UseSASL {
		credentials := kafkalogin.Kerberos{
			User:       a.SASLUsername,
			Realm:      a.GSSAPIRealm,
			Password:   string(a.SASLPassword),
			UseKeytab:  a.GSSAPIAuthType == "keytabAuth",
			KeytabPath: a.GSSAPIKeyTabPath,
			ConfigPath: a.GSSAPIConfigPath,
			Service:    a.GSSAPIService,
			NoFAST:     a.SASLNoFast,
		}
		c.SASL = &kafka.SASL{Mechanism: a.SASLMechanism, NoHandshake: !a.SASLHandshake, Credentials: credentials}
	}

	if a.UseTLS {
		c.TLS, err = a.loadTLS(log)
	}
	return c, err
}

func (a *kafkaArguments) loadTLS(log *slog.Logger) (*tls.Config, error) {
	c := &tls.Config{ServerName: a.TLSServerName, InsecureSkipVerify: a.SkipVerify}
	if a.CAFile != "" {
		pem, err := charset.ReadStream(a.CAFile)
		if err != nil {
			return nil, fmt.Errorf("read ca_file: %w", err)
		}
		c.RootCAs = x509.NewCertPool()
		c.RootCAs.AppendCertsFromPEM(pem)
	}

	if a.CertFile == "" && a.KeyFile == "" {
		return c, nil
	}

	certPEM, certErr := charset.ReadStream(a.CertFile)
	keyPEM, keyErr := charset.ReadStream(a.KeyFile)
	if certErr != nil && keyErr != nil { // Alloy accepts this, too
		log.Warn("cannot read cert_file and key_file; connecting without a certificate", "err", errors.Join(certErr, keyErr))
		return c, nil
	}

	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	err = cmp.Or(certErr, keyErr, err)
	if err != nil {
		return nil, fmt.Errorf("load cert_file and key_file: %w", err)
	}
	c.Certificates = []tls.Certificate{pair}
	return c, nil
}

// parseLabels returns the labels that all metrics have.
func (a *kafkaArguments) parseLabels() prometheus.Labels {
	out := prometheus.Labels{}
	for pair := range strings.SplitSeq(a.ClusterName, ",") {
		if name, value, ok := strings.Cut(pair, "="); ok {
			out[strings.TrimSpace(name)] = value
		}
	}
	return out
}

func openKafka(env component.Env, a kafkaArguments) (*exportercore.Source, error) {
	instance := a.Instance
	if len(a.Brokers) == 1 {
		instance = a.Brokers[0]
	}

	handler := exportercore.NewLazyHandler()
	return &exportercore.Source{Instance: instance, Metrics: handler, Run: func(ctx context.Context) {
		c := a.connect(ctx, env.Log)
		if c == nil {
			return
		}
		defer c.Close()

		handler.SetHandler(exportercore.NewMetricsHandler("kafka_exporter", prometheus.WrapCollectorWith(a.parseLabels(), c)))
		<-ctx.Done()
	}}, nil
}

// connect returns a collector when a broker has responded, or nil if ctx is done first.
func (a *kafkaArguments) connect(ctx context.Context, log *slog.Logger) *kafka.Collector {
	for last := ""; ; {
		var c *kafka.Collector
		config, err := a.loadConfig(log)
		if err == nil {
			c, err = kafka.Open(ctx, config)
		}
		if err == nil || ctx.Err() != nil {
			return c
		}

		if err.Error() != last {
			log.Error("cannot connect to Kafka; trying again", "err", err)
		}
		last = err.Error()
		if !backoff.Sleep(ctx, 10*time.Second) {
			return nil
		}
	}
}
