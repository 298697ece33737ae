package exporter

import (
	"errors"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/exporters/mongodb"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// MongoDB returns the component type prometheus.exporter.mongodb.
func MongoDB() component.Kind {
	k := exportercore.NewKind("mongodb", openMongoDB)
	k.IsMissing = mongodb.ErrMissing != nil
	return k
}

type mongodbArguments struct {
	URI        alloytypes.Secret `alloy:"mongodb_uri,attr"`
	Direct     bool              `alloy:"direct_connect,attr,optional"`   // query this member, not the primary
	Discover   bool              `alloy:"discovering_mode,attr,optional"` // find all collections
	Compatible bool              `alloy:"compatible_mode,attr,optional"`  // also export the metric names of old versions
	SlowTime   time.Duration     `alloy:"currentop_slow_time,attr,optional"`

	All        bool              `alloy:"collect_all,attr,optional"` // overrides Collectors
	Collectors mongodbCollectors `alloy:",squash"`
}

type mongodbCollectors struct {
	DBStats       bool `alloy:"enable_db_stats,attr,optional"`
	FreeStorage   bool `alloy:"enable_db_stats_free_storage,attr,optional"`
	Diagnostic    bool `alloy:"enable_diagnostic_data,attr,optional"`
	ReplicaStatus bool `alloy:"enable_replicaset_status,attr,optional"`
	ReplicaConfig bool `alloy:"enable_replicaset_config,attr,optional"`
	CurrentOp     bool `alloy:"enable_currentop_metrics,attr,optional"`
	Top           bool `alloy:"enable_top_metrics,attr,optional"`
	IndexStats    bool `alloy:"enable_index_stats,attr,optional"`
	CollStats     bool `alloy:"enable_coll_stats,attr,optional"`
	Profile       bool `alloy:"enable_profile,attr,optional"`
	Shards        bool `alloy:"enable_shards,attr,optional"`
	FCV           bool `alloy:"enable_fcv,attr,optional"` // feature compatibility version
	PBM           bool `alloy:"enable_pbm_metrics,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *mongodbArguments) SetToDefault() {
	*a = mongodbArguments{Compatible: true, All: true, SlowTime: time.Minute}
}

// Validate reports an invalid URI, and a build without MongoDB support.
func (a *mongodbArguments) Validate() error {
	if _, err := a.parseHosts(); err != nil {
		return err
	}
	return mongodb.ErrMissing
}

// parseHosts returns the hosts and ports of the URI. Unlike a URL, the URI may have several,
// separated by commas.
func (a *mongodbArguments) parseHosts() (string, error) {
	_, rest, ok := strings.Cut(string(a.URI), "://")
	if i := strings.IndexAny(rest, "/?"); i >= 0 {
		rest = rest[:i]
	}

	host := rest[strings.LastIndex(rest, "@")+1:]
	if !ok || host == "" {
		return "", errors.New("mongodb_uri must be a URI such as mongodb://HOST:27017")
	}
	return host, nil
}

func openMongoDB(env component.Env, a mongodbArguments) (*exportercore.Source, error) {
	host, err := a.parseHosts()
	if err != nil {
		return nil, err
	}

	enabled := map[string]bool{}
	exportercore.ForEachField(reflect.ValueOf(a.Collectors), "", func(_ string, field reflect.StructField, v reflect.Value) {
		name, _, _ := strings.Cut(field.Tag.Get("alloy"), ",")
		enabled[name] = a.All || v.Bool()
	})

	return &exportercore.Source{Instance: host, Metrics: mongodb.New(mongodb.Settings{
		URI:           string(a.URI),
		Direct:        a.Direct,
		Discover:      a.Discover || a.All,
		Compatible:    a.Compatible,
		Collectors:    enabled,
		SlowOperation: a.SlowTime,
	}, env.Log)}, nil
}

// ListCredentialFiles implements filewatch.CredentialLister, for options of the URI such as tlsCAFile.
func (a mongodbArguments) ListCredentialFiles() (paths []string) {
	_, query, _ := strings.Cut(string(a.URI), "?")
	options, _ := url.ParseQuery(query) // the driver reports errors
	for name, values := range options {
		if strings.HasSuffix(strings.ToLower(name), "file") {
			paths = append(paths, values...)
		}
	}

	slices.Sort(paths)
	return paths
}
