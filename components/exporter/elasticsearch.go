package exporter

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus-community/elasticsearch_exporter/collector"
	"github.com/prometheus-community/elasticsearch_exporter/pkg/clusterinfo"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Elasticsearch returns the component type prometheus.exporter.elasticsearch.
func Elasticsearch() component.Kind { return exportercore.NewKind("elasticsearch", openElasticsearch) }

type elasticsearchArguments struct {
	Address   string        `alloy:"address,attr,optional" check:"url"`
	Timeout   time.Duration `alloy:"timeout,attr,optional"`
	BasicAuth *struct {
		Username     string            `alloy:"username,attr,optional"`
		Password     alloytypes.Secret `alloy:"password,attr,optional"`
		PasswordFile string            `alloy:"password_file,attr,optional"` // read for each request
	} `alloy:"basic_auth,block,optional"`
	CAFile     string `alloy:"ca,attr,optional" check:"file"`
	CertFile   string `alloy:"client_cert,attr,optional" check:"file"`
	KeyFile    string `alloy:"client_private_key,attr,optional" check:"file"`
	SkipVerify bool   `alloy:"ssl_skip_verify,attr,optional"`

	AllNodes        bool          `alloy:"all,attr,optional"`
	Node            string        `alloy:"node,attr,optional"` // empty: the node at Address
	Indices         bool          `alloy:"indices,attr,optional"`
	IndicesSettings bool          `alloy:"indices_settings,attr,optional"`
	Aliases         bool          `alloy:"aliases,attr,optional"`
	Shards          bool          `alloy:"shards,attr,optional"` // implies Indices
	ClusterSettings bool          `alloy:"cluster_settings,attr,optional"`
	DataStream      bool          `alloy:"data_stream,attr,optional"`
	Snapshots       bool          `alloy:"snapshots,attr,optional"`
	SLM             bool          `alloy:"slm,attr,optional"`
	InfoInterval    time.Duration `alloy:"clusterinfo_interval,attr,optional"` // between requests for the cluster name
}

// SetToDefault sets the documented defaults.
func (a *elasticsearchArguments) SetToDefault() {
	*a = elasticsearchArguments{Address: "http://localhost:9200", Timeout: 5 * time.Second, InfoInterval: 5 * time.Minute, Aliases: true}
}

// Validate reports a password together with a password file.
func (a *elasticsearchArguments) Validate() error {
	if b := a.BasicAuth; b != nil && b.Password != "" && b.PasswordFile != "" {
		return errors.New("basic_auth: set one of password and password_file")
	}
	return nil
}

// FindDefects implements component.DefectFinder.
func (a elasticsearchArguments) FindDefects() []component.Defect {
	return component.ListDefect(checkKeyPair(a.CertFile, a.KeyFile), "client_cert")
}

func checkKeyPair(certFile, keyFile string) error {
	if (certFile == "") != (keyFile == "") {
		return errors.New("set both the certificate and its key, or neither")
	}
	return nil
}

func (a *elasticsearchArguments) newClient() (*http.Client, error) {
	tlsConfig, err := config.NewTLSConfig(&config.TLSConfig{
		CAFile:             a.CAFile,
		CertFile:           a.CertFile,
		KeyFile:            a.KeyFile,
		InsecureSkipVerify: a.SkipVerify,
	})
	if err != nil {
		return nil, err
	}

	var t http.RoundTripper = &http.Transport{
		TLSClientConfig: tlsConfig,
		Proxy:           http.ProxyFromEnvironment,
		IdleConnTimeout: time.Minute,
	}
	if b := a.BasicAuth; b != nil {
		var password config.SecretReader = config.NewInlineSecret(string(b.Password))
		if b.PasswordFile != "" {
			password = httpauth.SecretFile(b.PasswordFile)
		}
		t = config.NewBasicAuthRoundTripper(config.NewInlineSecret(b.Username), password, t)
	}
	return &http.Client{Timeout: a.Timeout, Transport: t, CheckRedirect: httpauth.CheckRedirect}, nil
}

func openElasticsearch(env component.Env, a elasticsearchArguments) (*exportercore.Source, error) {
	host, err := parseURLHost("address", a.Address)
	if err != nil {
		return nil, err
	}
	address, _ := url.Parse(a.Address)

	client, err := a.newClient()
	if err != nil {
		return nil, err
	}
	list, err := a.newCollectors(env, address, client)
	if err != nil {
		return nil, err
	}

	handler := exportercore.NewLazyHandler()
	return &exportercore.Source{Instance: host, Metrics: handler, Run: func(ctx context.Context) {
		defer client.CloseIdleConnections()

		info := clusterinfo.New(env.Log, client, address, a.InfoInterval)
		list = append(list, info)
		fanout := clusterInfoFanout{updates: make(chan *clusterinfo.Response, 4)}
		if a.Indices || a.Shards {
			indices := collector.NewIndices(env.Log, client, address, a.Shards, a.Aliases)
			shards := collector.NewShards(env.Log, client, address)
			list = append(list, indices, shards)
			fanout.consumers = []chan *clusterinfo.Response{*indices.ClusterLabelUpdates(), *shards.ClusterLabelUpdates()}
			_ = info.RegisterConsumer(&fanout) // cannot fail for the first consumer
		}

		group := supervise.NewGroup(ctx)
		group.Go(func() {
			_ = info.Run(ctx) // blocks until the first response, for at most ten seconds
			handler.SetHandler(exportercore.NewGathererHandler(maskLabel(exportercore.NewRegistry("elasticsearch_exporter", list...), "url", a)))
		})
		fanout.forwardUpdates(ctx)
		group.Wait()
	}}, nil
}

// newCollectors returns the collectors whose constructors start no goroutines.
func (a *elasticsearchArguments) newCollectors(env component.Env, address *url.URL, client *http.Client) ([]prometheus.Collector, error) {
	// The library creates each collector once per process, with the URL and client of the first
	// caller, so its collectors are replaced here.
	combined, err := collector.NewElasticsearchCollector(env.Log, nil, collector.WithElasticsearchURL(address), collector.WithHTTPClient(client))
	if err != nil {
		return nil, err
	}

	combined.Collectors = map[string]collector.Collector{}
	if combined.Collectors["cluster-info"], err = collector.NewClusterInfo(env.Log, address, client); err != nil {
		return nil, err
	}

	if a.ClusterSettings {
		combined.Collectors["clustersettings"], err = collector.NewClusterSettings(env.Log, address, client)
	}
	if a.Snapshots && err == nil {
		combined.Collectors["snapshots"], err = collector.NewSnapshots(env.Log, address, client)
	}
	if a.SLM && err == nil {
		combined.Collectors["slm"], err = collector.NewSLM(env.Log, address, client)
	}
	if err != nil {
		return nil, err
	}

	node := a.Node
	if node == "" {
		node = "_local"
	}
	list := []prometheus.Collector{
		combined,
		newStatusCollector("cluster_health", client, func(c *http.Client) prometheus.Collector {
			return collector.NewClusterHealth(env.Log, c, address)
		}),
		newStatusCollector("node_stats", client, func(c *http.Client) prometheus.Collector {
			return collector.NewNodes(env.Log, c, address, a.AllNodes, node)
		}),
	}

	if a.IndicesSettings {
		list = append(list, collector.NewIndicesSettings(env.Log, client, address))
	}
	if a.DataStream {
		list = append(list, collector.NewDataStream(env.Log, client, address))
	}
	return list, nil
}

// A clusterInfoFanout forwards updates of the cluster name to collectors.
type clusterInfoFanout struct {
	updates   chan *clusterinfo.Response
	consumers []chan *clusterinfo.Response
}

// ClusterLabelUpdates returns the channel that receives the updates.
func (c *clusterInfoFanout) ClusterLabelUpdates() *chan *clusterinfo.Response { return &c.updates }

// String returns a name for the log.
func (c *clusterInfoFanout) String() string { return "collectors" }

// forwardUpdates forwards updates until ctx is done. It then closes the channels of the consumers,
// which stops their goroutines.
func (c *clusterInfoFanout) forwardUpdates(ctx context.Context) {
	for {
		select {
		case x := <-c.updates:
			for _, ch := range c.consumers {
				ch <- x
			}
		case <-ctx.Done():
			for _, ch := range c.consumers {
				close(ch)
			}
			return
		}
	}
}
