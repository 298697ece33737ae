package platforms

import (
	"errors"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/digitalocean"
	"github.com/prometheus/prometheus/discovery/gce"
	"github.com/prometheus/prometheus/discovery/hetzner"
	"github.com/prometheus/prometheus/discovery/ionos"
	"github.com/prometheus/prometheus/discovery/linode"
	"github.com/prometheus/prometheus/discovery/openstack"
	"github.com/prometheus/prometheus/discovery/ovhcloud"
	"github.com/prometheus/prometheus/discovery/scaleway"
	"github.com/prometheus/prometheus/discovery/triton"

	"github.com/divvy-collector/divvy/components/args"
)

// DigitalOcean finds droplets of DigitalOcean.
type DigitalOcean struct {
	RefreshInterval time.Duration      `alloy:"refresh_interval,attr,optional"`
	Port            int                `alloy:"port,attr,optional"`
	BearerToken     alloytypes.Secret  `alloy:"bearer_token,attr,optional"`
	BearerTokenFile string             `alloy:"bearer_token_file,attr,optional"`
	HTTP            transportArguments `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (o *DigitalOcean) SetToDefault() {
	*o = DigitalOcean{RefreshInterval: time.Minute, Port: 80, HTTP: defaultTransportArguments()}
}

// httpClient returns the client settings, including the bearer token.
func (o DigitalOcean) httpClient() *args.HTTPClient {
	c := o.HTTP.withTLS(args.TLS{})
	c.BearerToken = o.BearerToken
	c.BearerTokenFile = o.BearerTokenFile
	return c
}

// Validate checks the arguments.
func (o *DigitalOcean) Validate() error { return validateArguments(*o, o.httpClient()) }

func (o DigitalOcean) buildConfig() (discovery.Config, error) {
	return convertArguments(o, new(digitalocean.SDConfig), o.httpClient())
}

// GCE finds instances of Google Compute Engine.
type GCE struct {
	Project         string        `alloy:"project,attr"`
	Zone            string        `alloy:"zone,attr"`
	Filter          string        `alloy:"filter,attr,optional"`
	RefreshInterval time.Duration `alloy:"refresh_interval,attr,optional"`
	Port            int           `alloy:"port,attr,optional"`
	TagSeparator    string        `alloy:"tag_separator,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (e *GCE) SetToDefault() {
	*e = GCE{RefreshInterval: time.Minute, Port: 80, TagSeparator: ","}
}

// Validate checks the arguments.
func (e *GCE) Validate() error { return validateArguments(*e, new(args.HTTPClient)) }

func (e GCE) buildConfig() (discovery.Config, error) {
	return convertArguments(e, new(gce.SDConfig), nil)
}

// Hetzner finds servers of Hetzner Cloud or Robot.
type Hetzner struct {
	Role            string          `alloy:"role,attr"`
	RefreshInterval time.Duration   `alloy:"refresh_interval,attr,optional"`
	Port            int             `alloy:"port,attr,optional"`
	HTTP            args.HTTPClient `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (h *Hetzner) SetToDefault() {
	*h = Hetzner{RefreshInterval: time.Minute, Port: 80}
	h.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (h *Hetzner) Validate() error { return validateArguments(*h, &h.HTTP) }

func (h Hetzner) buildConfig() (discovery.Config, error) {
	return convertArguments(h, new(hetzner.SDConfig), &h.HTTP)
}

// IONOS finds servers of IONOS Cloud.
type IONOS struct {
	DatacenterID    string          `alloy:"datacenter_id,attr"`
	RefreshInterval time.Duration   `alloy:"refresh_interval,attr,optional"`
	Port            int             `alloy:"port,attr,optional"`
	HTTP            args.HTTPClient `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (s *IONOS) SetToDefault() {
	*s = IONOS{RefreshInterval: time.Minute, Port: 80}
	s.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (s *IONOS) Validate() error { return validateArguments(*s, &s.HTTP) }

func (s IONOS) buildConfig() (discovery.Config, error) {
	return convertArguments(s, new(ionos.SDConfig), &s.HTTP)
}

// Linode finds instances of Linode.
type Linode struct {
	RefreshInterval time.Duration   `alloy:"refresh_interval,attr,optional"`
	Port            int             `alloy:"port,attr,optional"`
	TagSeparator    string          `alloy:"tag_separator,attr,optional"`
	Region          string          `alloy:"region,attr,optional"`
	HTTP            args.HTTPClient `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (l *Linode) SetToDefault() {
	*l = Linode{RefreshInterval: time.Minute, Port: 80, TagSeparator: ","}
	l.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (l *Linode) Validate() error { return validateArguments(*l, &l.HTTP) }

func (l Linode) buildConfig() (discovery.Config, error) {
	return convertArguments(l, new(linode.SDConfig), &l.HTTP)
}

// OpenStack finds instances of OpenStack Nova.
type OpenStack struct {
	IdentityEndpoint            string            `alloy:"identity_endpoint,attr,optional"`
	Username                    string            `alloy:"username,attr,optional"`
	UserID                      string            `alloy:"userid,attr,optional"`
	Password                    alloytypes.Secret `alloy:"password,attr,optional"`
	ProjectName                 string            `alloy:"project_name,attr,optional"`
	ProjectID                   string            `alloy:"project_id,attr,optional"`
	DomainName                  string            `alloy:"domain_name,attr,optional"`
	DomainID                    string            `alloy:"domain_id,attr,optional"`
	ApplicationCredentialName   string            `alloy:"application_credential_name,attr,optional"`
	ApplicationCredentialID     string            `alloy:"application_credential_id,attr,optional"`
	ApplicationCredentialSecret alloytypes.Secret `alloy:"application_credential_secret,attr,optional"`
	Role                        string            `alloy:"role,attr"`
	Region                      string            `alloy:"region,attr"`
	RefreshInterval             time.Duration     `alloy:"refresh_interval,attr,optional"`
	Port                        int               `alloy:"port,attr,optional"`
	AllTenants                  bool              `alloy:"all_tenants,attr,optional"`
	Availability                string            `alloy:"availability,attr,optional"`
	TLS                         args.TLS          `alloy:"tls_config,block,optional"`
}

// SetToDefault sets the documented defaults.
func (s *OpenStack) SetToDefault() {
	*s = OpenStack{RefreshInterval: time.Minute, Port: 80, Availability: "public"}
}

// Validate checks the arguments.
func (s *OpenStack) Validate() error { return validateArguments(*s, &args.HTTPClient{TLS: s.TLS}) }

func (s OpenStack) buildConfig() (discovery.Config, error) {
	return convertArguments(s, new(openstack.SDConfig), &args.HTTPClient{TLS: s.TLS})
}

// OVHCloud finds servers of OVHcloud.
type OVHCloud struct {
	Endpoint          string            `alloy:"endpoint,attr,optional"`
	ApplicationKey    string            `alloy:"application_key,attr"`
	ApplicationSecret alloytypes.Secret `alloy:"application_secret,attr"`
	ConsumerKey       alloytypes.Secret `alloy:"consumer_key,attr"`
	RefreshInterval   time.Duration     `alloy:"refresh_interval,attr,optional"`
	Service           string            `alloy:"service,attr"`
}

// SetToDefault sets the documented defaults.
func (c *OVHCloud) SetToDefault() {
	*c = OVHCloud{Endpoint: "ovh-eu", RefreshInterval: time.Minute}
}

// Validate checks the arguments.
func (c *OVHCloud) Validate() error { return validateArguments(*c, new(args.HTTPClient)) }

func (c OVHCloud) buildConfig() (discovery.Config, error) {
	return convertArguments(c, new(ovhcloud.SDConfig), nil)
}

// Scaleway finds servers of Scaleway.
type Scaleway struct {
	ProjectID       string             `alloy:"project_id,attr"`
	Role            string             `alloy:"role,attr"`
	APIURL          string             `alloy:"api_url,attr,optional"`
	Zone            string             `alloy:"zone,attr,optional"`
	AccessKey       string             `alloy:"access_key,attr"`
	SecretKey       alloytypes.Secret  `alloy:"secret_key,attr,optional"`
	SecretKeyFile   string             `alloy:"secret_key_file,attr,optional"`
	NameFilter      string             `alloy:"name_filter,attr,optional"`
	TagsFilter      []string           `alloy:"tags_filter,attr,optional"`
	RefreshInterval time.Duration      `alloy:"refresh_interval,attr,optional"`
	Port            int                `alloy:"port,attr,optional"`
	TLS             args.TLS           `alloy:"tls_config,block,optional"`
	HTTP            transportArguments `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (s *Scaleway) SetToDefault() {
	*s = Scaleway{
		APIURL:          "https://api.scaleway.com",
		Zone:            "fr-par-1",
		RefreshInterval: time.Minute,
		Port:            80,
		HTTP:            defaultTransportArguments(),
	}
}

// Validate checks the arguments.
func (s *Scaleway) Validate() error {
	return errors.Join(validateArguments(*s, s.HTTP.withTLS(s.TLS)), args.CheckUndecodedTokenFile("secret_key_file", s.SecretKeyFile))
}

func (s Scaleway) buildConfig() (discovery.Config, error) {
	return convertArguments(s, new(scaleway.SDConfig), s.HTTP.withTLS(s.TLS))
}

// Triton finds containers or nodes of Triton.
type Triton struct {
	Account         string        `alloy:"account,attr"`
	Role            string        `alloy:"role,attr,optional"`
	DNSSuffix       string        `alloy:"dns_suffix,attr"`
	Endpoint        string        `alloy:"endpoint,attr"`
	Groups          []string      `alloy:"groups,attr,optional"`
	Port            int           `alloy:"port,attr,optional"`
	RefreshInterval time.Duration `alloy:"refresh_interval,attr,optional"`
	Version         int           `alloy:"version,attr,optional"`
	TLS             args.TLS      `alloy:"tls_config,block,optional"`
}

// SetToDefault sets the documented defaults.
func (t *Triton) SetToDefault() {
	*t = Triton{Role: "container", Port: 9163, RefreshInterval: time.Minute, Version: 1}
}

// Validate checks the arguments.
func (t *Triton) Validate() error { return validateArguments(*t, &args.HTTPClient{TLS: t.TLS}) }

func (t Triton) buildConfig() (discovery.Config, error) {
	return convertArguments(t, new(triton.SDConfig), &args.HTTPClient{TLS: t.TLS})
}
