package detect

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/configopaque"
	"go.opentelemetry.io/collector/config/configtls"
	"go.opentelemetry.io/collector/confmap"
)

// Config says which detectors run, and has a block for each.
type Config struct {
	Detectors []string      `mapstructure:"detectors"` // of two that find an attribute the first counts
	Override  bool          `mapstructure:"override"`  // attributes that data have are replaced
	Timeout   time.Duration `mapstructure:"timeout"`
	Strict    bool          `mapstructure:"fail_on_missing_metadata"` // a platform that is not there is an error

	AKS   Block `mapstructure:"aks"`
	Azure struct {
		Block `mapstructure:",squash"`
		Tags  []*regexp.Regexp `mapstructure:"tags"`
	} `mapstructure:"azure"`
	DigitalOcean Block `mapstructure:"digitalocean"`
	Docker       Block `mapstructure:"docker"`
	EC2          struct {
		Block      `mapstructure:",squash"`
		Tags       []*regexp.Regexp `mapstructure:"tags"`
		FromIMDS   bool             `mapstructure:"tags_from_imds"` // never use the EC2 API
		Attempts   int              `mapstructure:"max_attempts"`
		MaxBackoff time.Duration    `mapstructure:"max_backoff"`
	} `mapstructure:"ec2"`
	ECS Block `mapstructure:"ecs"`
	EKS struct {
		Block `mapstructure:",squash"`
		Node  string `mapstructure:"node_from_env_var"` // the variable with the name of the node
	} `mapstructure:"eks"`
	GCP     Block      `mapstructure:"gcp"`
	Heroku  Block      `mapstructure:"heroku"`
	Hetzner Block      `mapstructure:"hetzner"`
	Kubeadm Kubernetes `mapstructure:"kubeadm"`
	Node    struct {
		Kubernetes `mapstructure:",squash"`
		Variable   string `mapstructure:"node_from_env_var"`
	} `mapstructure:"kubernetes_node"`
	Lambda Block `mapstructure:"lambda"`
	System struct {
		Block   `mapstructure:",squash"`
		Sources []string `mapstructure:"hostname_sources"`
	} `mapstructure:"system"`

	Akamai  Block       `mapstructure:"akamai"`
	Alibaba strictBlock `mapstructure:"alibaba_ecs"`
	Consul  struct {
		Block      `mapstructure:",squash"`
		Address    string              `mapstructure:"address"`
		Datacenter string              `mapstructure:"datacenter"`
		Namespace  string              `mapstructure:"namespace"`
		Token      configopaque.String `mapstructure:"token"`
		Meta       []string            `mapstructure:"meta"` // keys of the node's metadata that become attributes
	} `mapstructure:"consul"`
	Dynatrace struct{} `mapstructure:"dynatrace"`
	Beanstalk Block    `mapstructure:"elasticbeanstalk"`
	Nova      struct {
		Block  `mapstructure:",squash"`
		Strict bool             `mapstructure:"fail_on_missing_metadata"`
		Labels []*regexp.Regexp `mapstructure:"labels"`
	} `mapstructure:"nova"`
	OpenShift struct {
		Block   `mapstructure:",squash"`
		Address string                 `mapstructure:"address"`
		Token   configopaque.String    `mapstructure:"token"`
		TLS     configtls.ClientConfig `mapstructure:"tls"`
	} `mapstructure:"openshift"`
	Oracle   Block       `mapstructure:"oraclecloud"`
	Scaleway Block       `mapstructure:"scaleway"`
	Tencent  strictBlock `mapstructure:"tencent_cvm"`
	UpCloud  strictBlock `mapstructure:"upcloud"`
	Vultr    strictBlock `mapstructure:"vultr"`

	strictEC2 bool // ec2::fail_on_missing_metadata; the released type of EC2 cannot get another field
}

// Unmarshal implements confmap.Unmarshaler.
func (c *Config) Unmarshal(conf *confmap.Conf) error {
	const key = "ec2::fail_on_missing_metadata"
	c.strictEC2, _ = conf.Get(key).(bool)
	conf.Delete(key)
	return conf.Unmarshal(c)
}

// A strictBlock configures a detector that can require its metadata service.
type strictBlock struct {
	Block  `mapstructure:",squash"`
	Strict bool `mapstructure:"fail_on_missing_metadata"`
}

// requiresMetadata reports whether a detector fails on another platform than its own.
func (c *Config) requiresMetadata(name string) bool {
	return c.Strict || map[string]bool{
		"alibaba_ecs": c.Alibaba.Strict, "ec2": c.strictEC2, "nova": c.Nova.Strict,
		"tencent_cvm": c.Tencent.Strict, "upcloud": c.UpCloud.Strict, "vultr": c.Vultr.Strict,
	}[name]
}

// A Block is what every detector is told.
type Block struct {
	Switches Switches `mapstructure:"resource_attributes"`
}

// Switches turn attributes on or off, by name.
type Switches map[string]struct {
	Enabled *bool `mapstructure:"enabled"`
}

// Kubernetes is the block of a detector that asks an API server.
type Kubernetes struct {
	Block   `mapstructure:",squash"`
	Auth    string `mapstructure:"auth_type"` // none, serviceAccount or kubeConfig
	Context string `mapstructure:"context"`   // of kubeConfig; empty: the current context
}

func newConfig() component.Config {
	c := &Config{Detectors: []string{"env"}, Override: true, Timeout: 5 * time.Second}
	c.EC2.Attempts, c.EC2.MaxBackoff = 3, 20*time.Second
	c.Kubeadm.Auth, c.Node.Auth, c.Node.Variable = "none", "none", "K8S_NODE_NAME"
	c.System.Sources = []string{"dns", "os"}
	return c
}

// Validate reports all mistakes.
func (c *Config) Validate() error {
	var errs []error
	among := func(argument string, known []string, written ...string) {
		for _, name := range written {
			if !slices.Contains(known, name) {
				errs = append(errs, fmt.Errorf("%s: divvy has no %q; it has %s", argument, name, strings.Join(known, ", ")))
			}
		}
	}
	logins := []string{"none", "serviceAccount", "kubeConfig"}
	among("detectors", slices.Sorted(maps.Keys(c.detectors())), c.Detectors...)
	among("system::hostname_sources", []string{"dns", "os", "cname", "lookup"}, c.System.Sources...)
	among("kubeadm::auth_type", logins, c.Kubeadm.Auth)
	among("kubernetes_node::auth_type", logins, c.Node.Auth)
	if c.Timeout <= 0 {
		errs = append(errs, errors.New("'timeout' must be positive"))
	}
	return errors.Join(errs...)
}

// A detector finds attributes of one platform.
type detector struct {
	find func(*probe, context.Context) (found, error)
	Block
	on, off string // attributes that have a switch, by its default
}

// detectors returns all that there are, by name.
func (c *Config) detectors() map[string]detector {
	const (
		cloud  = "cloud.provider cloud.platform "
		region = cloud + "cloud.region "
		zone   = region + "cloud.account.id cloud.availability_zone "
		host   = "host.id host.name "
		faas   = "faas.instance faas.name faas.version "
		logs   = "aws.log.group.names aws.log.stream.names "
	)
	under := func(prefix, names string) string { return prefix + strings.ReplaceAll(names, " ", " "+prefix) + " " }
	return map[string]detector{
		"akamai":           {(*probe).detectAkamai, c.Akamai, host + "cloud.provider cloud.region", ""},
		"alibaba_ecs":      {(*probe).detectAlibaba, c.Alibaba.Block, zone + host + "host.image.id host.type", ""},
		"consul":           {(*probe).detectConsul, c.Consul.Block, host + "cloud.region", ""},
		"dynatrace":        {find: (*probe).detectDynatrace},
		"elasticbeanstalk": {(*probe).detectBeanstalk, c.Beanstalk, cloud + "deployment.environment service.instance.id service.version", ""},
		"nova":             {(*probe).detectNova, c.Nova.Block, region + host + "cloud.availability_zone host.type", ""},
		"openshift":        {(*probe).detectOpenShift, c.OpenShift.Block, region + "k8s.cluster.name", ""},
		"oraclecloud":      {(*probe).detectOracle, c.Oracle, region + host + "cloud.availability_zone host.type k8s.cluster.name oracle_cloud.realm", ""},
		"scaleway":         {(*probe).detectScaleway, c.Scaleway, zone + host + "host.image.id host.image.name host.type", ""},
		"tencent_cvm":      {(*probe).detectTencent, c.Tencent.Block, zone + host + "host.image.id host.type", ""},
		"upcloud":          {(*probe).detectUpCloud, c.UpCloud.Block, host + "cloud.provider cloud.region", ""},
		"vultr":            {(*probe).detectVultr, c.Vultr.Block, host + "cloud.provider cloud.region", ""},

		"aks": {(*probe).aks, c.AKS, cloud, "k8s.cluster.name"},
		"azure": {(*probe).azure, c.Azure.Block,
			region + host + "cloud.account.id " + under("azure.", "resourcegroup.name vm.name vm.scaleset.name vm.size"), "cloud.availability_zone"},
		"digitalocean": {(*probe).digitalOcean, c.DigitalOcean, host + "cloud.provider cloud.region", ""},
		"docker":       {(*probe).docker, c.Docker, "host.name os.type", ""},
		"ec2":          {(*probe).ec2, c.EC2.Block, zone + host + "host.image.id host.type", ""},
		"ecs": {(*probe).ecs, c.ECS,
			zone + logs + "aws.log.group.arns aws.log.stream.arns " + under("aws.ecs.", "cluster.arn launchtype task.arn task.family task.id task.revision"), ""},
		"eks": {(*probe).eks, c.EKS.Block, cloud, "cloud.account.id k8s.cluster.name"},
		"env": {find: (*probe).env},
		"gcp": {(*probe).gcp, c.GCP,
			zone + host + faas + "host.type k8s.cluster.name " + under("gcp.cloud_run.job.", "execution task_index") + under("gcp.gce.instance.group_manager.", "name region zone"),
			"faas.id gcp.gce.instance.hostname gcp.gce.instance.name"},
		"heroku": {(*probe).heroku, c.Heroku,
			"cloud.provider " + under("heroku.", "app.id dyno.id release.commit release.creation_timestamp") + under("service.", "instance.id name version"), ""},
		"hetzner":         {(*probe).hetzner, c.Hetzner, region + host + "cloud.availability_zone", ""},
		"kubeadm":         {(*probe).kubeadm, c.Kubeadm.Block, "k8s.cluster.name k8s.cluster.uid", ""},
		"kubernetes_node": {(*probe).node, c.Node.Block, "k8s.node.name k8s.node.uid", ""},
		"lambda":          {(*probe).lambda, c.Lambda, region + faas + logs + "faas.max_memory", ""},
		"system": {(*probe).system, c.System.Block, "host.name os.type",
			under("host.", "arch id interface ip mac") + under("host.cpu.", "cache.l2.size family model.id model.name stepping vendor.id") + under("os.", "build.id description name version")},
	}
}

// Attributes returns those of a detector that have a switch, in order.
func Attributes(name string) []string {
	d := new(Config).detectors()[name]
	return slices.Sorted(strings.FieldsSeq(d.on + " " + d.off))
}

// wants reports whether an attribute is switched on. Those without a switch are, such as tags.
func (d detector) wants(attribute string) bool {
	if s := d.Switches[attribute]; s.Enabled != nil {
		return *s.Enabled
	}
	return !slices.Contains(strings.Fields(d.off), attribute)
}
