package platforms

import (
	"errors"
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
func (c *Consul) SetToDefault() {
	*c = Consul{
		Server:          "localhost:8500",
		TagSeparator:    ",",
		Scheme:          "http",
		AllowStale:      true,
		RefreshInterval: 30 * time.Second,
	}
	c.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (c *Consul) Validate() error { return validateArguments(*c, &c.HTTP) }

func (c Consul) buildConfig() (discovery.Config, error) {
	return convertArguments(c, new(consul.SDConfig), &c.HTTP)
}

// Eureka finds applications registered with Eureka.
type Eureka struct {
	Server          string          `alloy:"server,attr"`
	RefreshInterval time.Duration   `alloy:"refresh_interval,attr,optional"`
	HTTP            args.HTTPClient `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (e *Eureka) SetToDefault() {
	*e = Eureka{RefreshInterval: 30 * time.Second}
	e.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (e *Eureka) Validate() error { return validateArguments(*e, &e.HTTP) }

func (e Eureka) buildConfig() (discovery.Config, error) {
	return convertArguments(e, new(eureka.SDConfig), &e.HTTP)
}

// Kuma finds data planes of a Kuma mesh.
type Kuma struct {
	Server          string          `alloy:"server,attr"`
	RefreshInterval time.Duration   `alloy:"refresh_interval,attr,optional"`
	FetchTimeout    time.Duration   `alloy:"fetch_timeout,attr,optional"`
	HTTP            args.HTTPClient `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (k *Kuma) SetToDefault() {
	*k = Kuma{RefreshInterval: 30 * time.Second, FetchTimeout: 2 * time.Minute}
	k.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (k *Kuma) Validate() error { return validateArguments(*k, &k.HTTP) }

func (k Kuma) buildConfig() (discovery.Config, error) {
	return convertArguments(k, new(xds.KumaSDConfig), &k.HTTP)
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
func (m *Marathon) SetToDefault() {
	*m = Marathon{RefreshInterval: 30 * time.Second}
	m.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (m *Marathon) Validate() error {
	return errors.Join(validateArguments(*m, &m.HTTP), args.CheckUndecodedTokenFile("auth_token_file", m.AuthTokenFile))
}

func (m Marathon) buildConfig() (discovery.Config, error) {
	return convertArguments(m, new(marathon.SDConfig), &m.HTTP)
}

// Nerve finds services that AirBnB's Nerve keeps in ZooKeeper.
type Nerve struct {
	Servers []string      `alloy:"servers,attr"`
	Paths   []string      `alloy:"paths,attr"`
	Timeout time.Duration `alloy:"timeout,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (n *Nerve) SetToDefault() {
	*n = Nerve{Timeout: 10 * time.Second}
}

// Validate checks the arguments.
func (n *Nerve) Validate() error { return validateArguments(*n, new(args.HTTPClient)) }

func (n Nerve) buildConfig() (discovery.Config, error) {
	return convertArguments(n, new(zookeeper.NerveSDConfig), nil)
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
func (n *Nomad) SetToDefault() {
	*n = Nomad{
		AllowStale:      true,
		Namespace:       "default",
		RefreshInterval: 30 * time.Second,
		Region:          "global",
		Server:          "http://localhost:4646",
		TagSeparator:    ",",
	}
	n.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (n *Nomad) Validate() error { return validateArguments(*n, &n.HTTP) }

func (n Nomad) buildConfig() (discovery.Config, error) {
	return convertArguments(n, new(nomad.SDConfig), &n.HTTP)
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
func (b *PuppetDB) SetToDefault() {
	*b = PuppetDB{RefreshInterval: 30 * time.Second, Port: 80}
	b.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (b *PuppetDB) Validate() error { return validateArguments(*b, &b.HTTP) }

func (b PuppetDB) buildConfig() (discovery.Config, error) {
	return convertArguments(b, new(puppetdb.SDConfig), &b.HTTP)
}

// Serverset finds Finagle's serversets in ZooKeeper.
type Serverset struct {
	Servers []string      `alloy:"servers,attr"`
	Paths   []string      `alloy:"paths,attr"`
	Timeout time.Duration `alloy:"timeout,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (s *Serverset) SetToDefault() {
	*s = Serverset{Timeout: 10 * time.Second}
}

// Validate checks the arguments.
func (s *Serverset) Validate() error { return validateArguments(*s, new(args.HTTPClient)) }

func (s Serverset) buildConfig() (discovery.Config, error) {
	return convertArguments(s, new(zookeeper.ServersetSDConfig), nil)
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
func (u *Uyuni) SetToDefault() {
	*u = Uyuni{
		Entitlement:     "monitoring_entitled",
		Separator:       ",",
		RefreshInterval: time.Minute,
		HTTP:            defaultTransportArguments(),
	}
}

// Validate checks the arguments.
func (u *Uyuni) Validate() error { return validateArguments(*u, u.HTTP.withTLS(u.TLS)) }

func (u Uyuni) buildConfig() (discovery.Config, error) {
	return convertArguments(u, new(uyuni.SDConfig), u.HTTP.withTLS(u.TLS))
}
