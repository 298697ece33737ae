package exporter

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/oliver006/redis_exporter/exporter"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Redis returns the component type prometheus.exporter.redis.
func Redis() component.Kind { return exportercore.NewKind("redis", openRedis) }

type redisArguments struct {
	Address           string        `alloy:"redis_addr,attr"`
	ConnectionTimeout time.Duration `alloy:"connection_timeout,attr,optional"` // also applies to reads and writes
	PingOnConnect     bool          `alloy:"ping_on_connect,attr,optional"`
	SetClientName     bool          `alloy:"set_client_name,attr,optional"`
	IsCluster         bool          `alloy:"is_cluster,attr,optional"`
	IsTile38          bool          `alloy:"is_tile38,attr,optional"`

	// Files are read when the arguments change.
	User            string            `alloy:"redis_user,attr,optional"`
	Password        alloytypes.Secret `alloy:"redis_password,attr,optional"`
	PasswordFile    string            `alloy:"redis_password_file,attr,optional"`     // overrides Password
	PasswordMapFile string            `alloy:"redis_password_map_file,attr,optional"` // JSON, from addresses to passwords
	CertFile        string            `alloy:"tls_client_cert_file,attr,optional"`
	KeyFile         string            `alloy:"tls_client_key_file,attr,optional"`
	CAFile          string            `alloy:"tls_ca_cert_file,attr,optional"`
	SkipTLSCheck    bool              `alloy:"skip_tls_verification,attr,optional"`

	Namespace        string `alloy:"namespace,attr,optional"`      // the prefix of metric names
	ConfigCommand    string `alloy:"config_command,attr,optional"` // the name of the CONFIG command; "-": do not send it
	RedisMetricsOnly bool   `alloy:"redis_metrics_only,attr,optional"`
	ExporterMetrics  bool   `alloy:"include_exporter_metrics,attr,optional"` // counts the scrapes of this exporter
	SystemMetrics    bool   `alloy:"incl_system_metrics,attr,optional"`
	ClientList       bool   `alloy:"export_client_list,attr,optional"`
	ClientPort       bool   `alloy:"export_client_port,attr,optional"`

	CheckKeys          []string `alloy:"check_keys,attr,optional"`
	CheckSingleKeys    []string `alloy:"check_single_keys,attr,optional"`
	KeyValues          bool     `alloy:"export_key_values,attr,optional"`
	CheckStreams       []string `alloy:"check_streams,attr,optional"`
	CheckSingleStreams []string `alloy:"check_single_streams,attr,optional"`
	CountKeys          []string `alloy:"count_keys,attr,optional"`
	KeyGroups          []string `alloy:"check_key_groups,attr,optional"` // Lua patterns
	BatchSize          int64    `alloy:"check_key_groups_batch_size,attr,optional"`
	MaxKeyGroups       int64    `alloy:"max_distinct_key_groups,attr,optional"`
	ScriptPath         string   `alloy:"script_path,attr,optional"` // comma-separated
	ScriptPaths        []string `alloy:"script_paths,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *redisArguments) SetToDefault() {
	*a = redisArguments{
		ConnectionTimeout: 15 * time.Second, SetClientName: true, Namespace: "redis", ConfigCommand: "CONFIG",
		KeyValues: true, BatchSize: 10000, MaxKeyGroups: 100,
	}
}

// Validate reports conflicting arguments.
func (a *redisArguments) Validate() error {
	var errs []error
	if a.PasswordFile != "" && a.PasswordMapFile != "" {
		errs = append(errs, errors.New("redis_password_file and redis_password_map_file: set one of them"))
	}
	if (a.CertFile == "") != (a.KeyFile == "") {
		errs = append(errs, errors.New("tls_client_cert_file and tls_client_key_file must be set together"))
	}
	if a.ScriptPath != "" && len(a.ScriptPaths) > 0 {
		errs = append(errs, errors.New("script_path and script_paths: set one of them"))
	}
	return errors.Join(errs...)
}

// FindDefects implements component.DefectFinder.
func (a redisArguments) FindDefects() []component.Defect {
	_, err := parseRedisAddress(a.Address)
	return component.ListDefect(err, "redis_addr")
}

// loadOptions returns the options of redis_exporter. It reads the password and script files.
func (a *redisArguments) loadOptions() (exporter.Options, error) {
	o := exporter.Options{
		User:                         a.User,
		Password:                     string(a.Password),
		Namespace:                    a.Namespace,
		ConfigCommandName:            a.ConfigCommand,
		RedisMetricsOnly:             a.RedisMetricsOnly,
		CheckKeys:                    strings.Join(a.CheckKeys, ","),
		CheckSingleKeys:              strings.Join(a.CheckSingleKeys, ","),
		CheckStreams:                 strings.Join(a.CheckStreams, ","),
		CheckSingleStreams:           strings.Join(a.CheckSingleStreams, ","),
		CountKeys:                    strings.Join(a.CountKeys, ","),
		CheckKeysBatchSize:           a.BatchSize,
		MaxDistinctKeyGroups:         a.MaxKeyGroups,
		DisableExportingKeyValues:    !a.KeyValues,
		ClientCertFile:               a.CertFile,
		ClientKeyFile:                a.KeyFile,
		CaCertFile:                   a.CAFile,
		SkipTLSVerification:          a.SkipTLSCheck,
		InclSystemMetrics:            a.SystemMetrics,
		InclMetricsForEmptyDatabases: true,
		RedactConfigMetrics:          true,
		ExcludeCommandlogMetrics:     true, // it needs COMMAND INFO, which an ACL may forbid
		SetClientName:                a.SetClientName,
		IsTile38:                     a.IsTile38,
		IsCluster:                    a.IsCluster,
		PingOnConnect:                a.PingOnConnect,
		ExportClientList:             a.ClientList,
		ExportClientsInclPort:        a.ClientPort,
		ConnectionTimeouts:           a.ConnectionTimeout,
	}

	if len(a.KeyGroups) > 0 { // the expressions may have commas
		var line bytes.Buffer
		w := csv.NewWriter(&line)
		_ = w.Write(a.KeyGroups)
		w.Flush()
		o.CheckKeyGroups = strings.TrimSpace(line.String())
	}

	if a.PasswordFile != "" {
		password, err := charset.ReadSecret(a.PasswordFile)
		if err != nil {
			return o, fmt.Errorf("read redis_password_file: %w", err)
		}
		o.Password = password
	}

	if a.PasswordMapFile != "" {
		text, err := charset.ReadStream(a.PasswordMapFile)
		if err == nil {
			err = json.Unmarshal(text, &o.PasswordMap)
		}
		if err != nil {
			return o, fmt.Errorf("read redis_password_map_file: %w", err)
		}
	}

	paths := a.ScriptPaths
	if a.ScriptPath != "" {
		paths = strings.Split(a.ScriptPath, ",")
	}
	for _, path := range paths {
		text, err := charset.ReadStream(path)
		if err != nil {
			return o, fmt.Errorf("read script: %w", err)
		}
		if o.LuaScript == nil {
			o.LuaScript = map[string][]byte{}
		}
		o.LuaScript[path] = text
	}
	return o, nil
}

func openRedis(env component.Env, a redisArguments) (*exportercore.Source, error) {
	options, err := a.loadOptions()
	if err != nil {
		return nil, err
	}
	server, err := parseRedisAddress(a.Address)
	if err != nil {
		return nil, err
	}
	options.User, options.Password = server.selectLogin(options)
	options.PasswordMap = nil

	disableLogrus() // the errors also appear in the metrics
	e, err := exporter.NewRedisExporter(server.formatURL(), options)
	if err != nil {
		return nil, err
	}
	collector := redisErrorCollector{
		Collector: newRedisGroupCollector(e, a.Namespace),
		name:      a.Namespace + "_exporter_last_scrape_error",
		ping:      func() error { return server.ping(options, e.CreateClientTLSConfig) },
		log:       env.Log,
	}

	name := "redis_exporter"
	if a.RedisMetricsOnly {
		name = ""
	}
	a.Password = alloytypes.Secret(options.Password) // may be from a file
	g := maskLabel(exportercore.NewRegistry(name, collector), "err", a)

	s := &exportercore.Source{Instance: removeRedisCredentials(a.Address), Metrics: exportercore.NewGathererHandler(g)}
	if a.ExporterMetrics {
		s.Metrics = countScrapes(g)
	}
	return s, nil
}

// removeRedisCredentials returns an address that may become a label.
func removeRedisCredentials(address string) string {
	at := strings.LastIndexByte(address, '@')
	if at < 0 || strings.HasPrefix(address, "unix://") {
		return address
	}

	if scheme, _, hasScheme := strings.Cut(address[:at], "://"); hasScheme {
		return scheme + "://" + address[at+1:]
	}
	return address[at+1:]
}

// countScrapes serves the metrics of g and the number of scrapes.
func countScrapes(g prometheus.Gatherer) http.Handler {
	own := prometheus.NewRegistry()
	return promhttp.InstrumentMetricHandler(own, exportercore.NewGathererHandler(prometheus.Gatherers{g, own}))
}

// A redisErrorCollector logs the error that redis_exporter reports in a label, and replaces it if it
// hides the cause.
type redisErrorCollector struct {
	prometheus.Collector
	name string // of the metric with the error
	ping func() error
	log  *slog.Logger
}

func (c redisErrorCollector) Collect(ch chan<- prometheus.Metric) {
	for m := range supervise.Iterate(c.Collector.Collect) {
		var sample dto.Metric
		isErrorMetric := hasName(m.Desc(), c.name) && m.Write(&sample) == nil
		if isErrorMetric && sample.GetGauge().GetValue() != 0 {
			cause := c.findCause(sample.GetLabel()[0].GetValue())
			c.log.Error("scrape failed", "err", cmp.Or(cause, "unknown"))
			m = prometheus.MustNewConstMetric(m.Desc(), prometheus.GaugeValue, 1, cause)
		}
		ch <- m
	}
}

var (
	// secondaryRedisError matches the error of the exporter's second attempt: after a failed command
	// it uses the closed connection again.
	secondaryRedisError = regexp.MustCompile(`use of closed network connection$`)

	// localAddress matches the part of a network error that would start a new series in each scrape.
	localAddress = regexp.MustCompile(`\S+->`)
)

// findCause returns the label for an error that the exporter has reported.
func (c redisErrorCollector) findCause(reported string) string {
	if secondaryRedisError.MatchString(reported) {
		if err := c.ping(); err != nil {
			reported = strings.ToValidUTF8(err.Error(), "?")
		}
	}
	return localAddress.ReplaceAllString(reported, "")
}
