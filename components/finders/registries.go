package finders

import (
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/consul"
	"github.com/prometheus/prometheus/discovery/eureka"
	"github.com/prometheus/prometheus/discovery/marathon"
	"github.com/prometheus/prometheus/discovery/nomad"
	"github.com/prometheus/prometheus/discovery/puppetdb"
	"github.com/prometheus/prometheus/discovery/uyuni"
	"github.com/prometheus/prometheus/discovery/xds"
	"github.com/prometheus/prometheus/discovery/zookeeper"

	"github.com/divvy-collector/divvy/components/args"
)

// Consul finds services in Consul's catalog.
type Consul struct {
	Server          string            `alloy:"server,attr,optional"`
	Token           alloytypes.Secret `alloy:"token,attr,optional"`
	Datacenter      string            `alloy:"datacenter,attr,optional"`
	Namespace       string            `alloy:"namespace,attr,optional"`
	Partition       string            `alloy:"partition,attr,optional"`
	TagSeparator    string            `alloy:"tag_separator,attr,optional"`
	Scheme          string            `alloy:"scheme,attr,optional"`
	Username        string            `alloy:"username,attr,optional"`
	Password        alloytypes.Secret `alloy:"password,attr,optional"`
	AllowStale      bool              `alloy:"allow_stale,attr,optional"`
	Services        []string          `alloy:"services,attr,optional"`
	Tags            []string          `alloy:"tags,attr,optional"`
	NodeMeta        map[string]string `alloy:"node_meta,attr,optional"`
	RefreshInterval time.Duration     `alloy:"refresh_interval,attr,optional"`
	HTTP            args.HTTPClient   `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (a *Consul) SetToDefault() {
	*a = Consul{Server: "localhost:8500", TagSeparator: ",", Scheme: "http", AllowStale: true, RefreshInterval: 30 * time.Second}
	a.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (a *Consul) Validate() error { return validateArguments(*a, &a.HTTP) }

func (a Consul) buildConfig() (discovery.Config, error) {
	return convertArguments(a, new(consul.SDConfig), &a.HTTP)
}

// Eureka finds applications registered with Eureka.
type Eureka struct {
	Server          string          `alloy:"server,attr"`
	RefreshInterval time.Duration   `alloy:"refresh_interval,attr,optional"`
	HTTP            args.HTTPClient `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (a *Eureka) SetToDefault() {
	*a = Eureka{RefreshInterval: 30 * time.Second}
	a.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (a *Eureka) Validate() error { return validateArguments(*a, &a.HTTP) }

func (a Eureka) buildConfig() (discovery.Config, error) {
	return convertArguments(a, new(eureka.SDConfig), &a.HTTP)
}

// Kuma finds data planes of a Kuma mesh.
type Kuma struct {
	Server          string          `alloy:"server,attr"`
	RefreshInterval time.Duration   `alloy:"refresh_interval,attr,optional"`
	FetchTimeout    time.Duration   `alloy:"fetch_timeout,attr,optional"`
	HTTP            args.HTTPClient `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (a *Kuma) SetToDefault() {
	*a = Kuma{RefreshInterval: 30 * time.Second, FetchTimeout: 2 * time.Minute}
	a.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (a *Kuma) Validate() error { return validateArguments(*a, &a.HTTP) }

func (a Kuma) buildConfig() (discovery.Config, error) {
	return convertArguments(a, new(xds.KumaSDConfig), &a.HTTP)
}

// Marathon finds applications of Marathon.
type Marathon struct {
	Servers         []string          `alloy:"servers,attr"`
	RefreshInterval time.Duration     `alloy:"refresh_interval,attr,optional"`
	AuthToken       alloytypes.Secret `alloy:"auth_token,attr,optional"`
	AuthTokenFile   string            `alloy:"auth_token_file,attr,optional"`
	HTTP            args.HTTPClient   `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (a *Marathon) SetToDefault() {
	*a = Marathon{RefreshInterval: 30 * time.Second}
	a.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (a *Marathon) Validate() error { return validateArguments(*a, &a.HTTP) }

func (a Marathon) buildConfig() (discovery.Config, error) {
	return convertArguments(a, new(marathon.SDConfig), &a.HTTP)
}

// Nerve finds services that AirBnB's Nerve keeps in ZooKeeper.
type Nerve struct {
	Servers []string      `alloy:"servers,attr"`
	Paths   []string      `alloy:"paths,attr"`
	Timeout time.Duration `alloy:"timeout,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *Nerve) SetToDefault() {
	*a = Nerve{Timeout: 10 * time.Second}
}

// Validate checks the arguments.
func (a *Nerve) Validate() error { return validateArguments(*a, new(args.HTTPClient)) }

func (a Nerve) buildConfig() (discovery.Config, error) {
	return convertArguments(a, new(zookeeper.NerveSDConfig), nil)
}

// Nomad finds services registered with Nomad.
type Nomad struct {
	AllowStale      bool            `alloy:"allow_stale,attr,optional"`
	Namespace       string          `alloy:"namespace,attr,optional"`
	RefreshInterval time.Duration   `alloy:"refresh_interval,attr,optional"`
	Region          string          `alloy:"region,attr,optional"`
	Server          string          `alloy:"server,attr,optional"`
	TagSeparator    string          `alloy:"tag_separator,attr,optional"`
	HTTP            args.HTTPClient `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (a *Nomad) SetToDefault() {
	*a = Nomad{AllowStale: true, Namespace: "default", RefreshInterval: 30 * time.Second, Region: "global", Server: "http://localhost:4646", TagSeparator: ","}
	a.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (a *Nomad) Validate() error { return validateArguments(*a, &a.HTTP) }

func (a Nomad) buildConfig() (discovery.Config, error) {
	return convertArguments(a, new(nomad.SDConfig), &a.HTTP)
}

// PuppetDB finds resources in PuppetDB.
type PuppetDB struct {
	RefreshInterval   time.Duration   `alloy:"refresh_interval,attr,optional"`
	URL               string          `alloy:"url,attr"`
	Query             string          `alloy:"query,attr"`
	IncludeParameters bool            `alloy:"include_parameters,attr,optional"`
	Port              int             `alloy:"port,attr,optional"`
	HTTP              args.HTTPClient `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (a *PuppetDB) SetToDefault() {
	*a = PuppetDB{RefreshInterval: 30 * time.Second, Port: 80}
	a.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (a *PuppetDB) Validate() error { return validateArguments(*a, &a.HTTP) }

func (a PuppetDB) buildConfig() (discovery.Config, error) {
	return convertArguments(a, new(puppetdb.SDConfig), &a.HTTP)
}

// Serverset finds Finagle's serversets in ZooKeeper.
type Serverset struct {
	Servers []string      `alloy:"servers,attr"`
	Paths   []string      `alloy:"paths,attr"`
	Timeout time.Duration `alloy:"timeout,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *Serverset) SetToDefault() {
	*a = Serverset{Timeout: 10 * time.Second}
}

// Validate checks the arguments.
func (a *Serverset) Validate() error { return validateArguments(*a, new(args.HTTPClient)) }

func (a Serverset) buildConfig() (discovery.Config, error) {
	return convertArguments(a, new(zookeeper.ServersetSDConfig), nil)
}

// Uyuni finds systems that Uyuni manages.
type Uyuni struct {
	Server          string             `alloy:"server,attr"`
	Username        string             `alloy:"username,attr"`
	Password        alloytypes.Secret  `alloy:"password,attr"`
	Entitlement     string             `alloy:"entitlement,attr,optional"`
	Separator       string             `alloy:"separator,attr,optional"`
	RefreshInterval time.Duration      `alloy:"refresh_interval,attr,optional"`
	TLS             args.TLS           `alloy:"tls_config,block,optional"`
	HTTP            transportArguments `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (a *Uyuni) SetToDefault() {
	*a = Uyuni{Entitlement: "monitoring_entitled", Separator: ",", RefreshInterval: time.Minute, HTTP: defaultTransportArguments()}
}

// Validate checks the arguments.
func (a *Uyuni) Validate() error { return validateArguments(*a, a.HTTP.withTLS(a.TLS)) }

func (a Uyuni) buildConfig() (discovery.Config, error) {
	return convertArguments(a, new(uyuni.SDConfig), a.HTTP.withTLS(a.TLS))
}
