package resourcedetection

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

// Config selects the detectors, and has a block for each.
type Config struct {
	Detectors []string      `mapstructure:"detectors"` // the first to detect an attribute wins
	Override  bool          `mapstructure:"override"`  // replace existing attributes
	Timeout   time.Duration `mapstructure:"timeout"`
	Strict    bool          `mapstructure:"fail_on_missing_metadata"` // a detector fails on other platforms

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
		"alibaba_ecs": c.Alibaba.Strict,
		"ec2":         c.strictEC2,
		"nova":        c.Nova.Strict,
		"tencent_cvm": c.Tencent.Strict,
		"upcloud":     c.UpCloud.Strict,
		"vultr":       c.Vultr.Strict,
	}[name]
}

// A Block holds the settings that all detectors have.
type Block struct {
	Switches Switches `mapstructure:"resource_attributes"`
}

// Switches turn attributes on or off, by name.
type Switches map[string]struct {
	Enabled *bool `mapstructure:"enabled"`
}

// Kubernetes is the block of a detector that queries an API server.
type Kubernetes struct {
	Block   `mapstructure:",squash"`
	Auth    string `mapstructure:"auth_type"` // none, serviceAccount or kubeConfig
	Context string `mapstructure:"context"`   // of kubeConfig; empty: the current context
}

func newConfig() component.Config {
	c := &Config{Detectors: []string{"env"}, Override: true, Timeout: 5 * time.Second}
	c.EC2.Attempts = 3
	c.EC2.MaxBackoff = 20 * time.Second
	c.Kubeadm.Auth = "none"
	c.Node.Auth = "none"
	c.Node.Variable = "K8S_NODE_NAME"
	c.System.Sources = []string{"dns", "os"}
	return c
}

// Validate reports all errors.
func (c *Config) Validate() error {
	var errs []error
	checkOneOf := func(argument string, known []string, values ...string) {
		for _, name := range values {
			if !slices.Contains(known, name) {
				errs = append(errs, fmt.Errorf("%s: divvy has no %q; it has %s", argument, name, strings.Join(known, ", ")))
			}
		}
	}

	authTypes := []string{"none", "serviceAccount", "kubeConfig"}
	checkOneOf("detectors", slices.Sorted(maps.Keys(c.listDetectors())), c.Detectors...)
	checkOneOf("system::hostname_sources", []string{"dns", "os", "cname", "lookup"}, c.System.Sources...)
	checkOneOf("kubeadm::auth_type", authTypes, c.Kubeadm.Auth)
	checkOneOf("kubernetes_node::auth_type", authTypes, c.Node.Auth)

	if c.Timeout <= 0 {
		errs = append(errs, errors.New("'timeout' must be positive"))
	}
	return errors.Join(errs...)
}

// A detector finds attributes of one platform.
type detector struct {
	find func(*detection, context.Context) (attributeMap, error)
	Block
	on, off string // attributes with a switch that are enabled and disabled by default
}

// listDetectors returns all detectors by name.
func (c *Config) listDetectors() map[string]detector {
	const (
		cloud  = "cloud.provider cloud.platform "
		region = cloud + "cloud.region "
		zone   = region + "cloud.account.id cloud.availability_zone "
		host   = "host.id host.name "
		faas   = "faas.instance faas.name faas.version "
		logs   = "aws.log.group.names aws.log.stream.names "
	)
	withPrefix := func(prefix, names string) string { return prefix + strings.ReplaceAll(names, " ", " "+prefix) + " " }

	ecs := zone + logs + "aws.log.group.arns aws.log.stream.arns " +
		withPrefix("aws.ecs.", "cluster.arn launchtype task.arn task.family task.id task.revision")
	azure := region + host + "cloud.account.id " +
		withPrefix("azure.", "resourcegroup.name vm.name vm.scaleset.name vm.size")
	beanstalk := cloud + "deployment.environment service.instance.id service.version"
	gcp := zone + host + faas + "host.type k8s.cluster.name " +
		withPrefix("gcp.cloud_run.job.", "execution task_index") +
		withPrefix("gcp.gce.instance.group_manager.", "name region zone")
	gcpOff := "faas.id gcp.gce.instance.hostname gcp.gce.instance.name"
	heroku := "cloud.provider " +
		withPrefix("heroku.", "app.id dyno.id release.commit release.creation_timestamp") +
		withPrefix("service.", "instance.id name version")
	oracle := region + host + "cloud.availability_zone host.type k8s.cluster.name oracle_cloud.realm"
	scaleway := zone + host + "host.image.id host.image.name host.type"
	systemOff := withPrefix("host.", "arch id interface ip mac") +
		withPrefix("host.cpu.", "cache.l2.size family model.id model.name stepping vendor.id") +
		withPrefix("os.", "build.id description name version")

	return map[string]detector{
		"akamai":           {(*detection).detectAkamai, c.Akamai, host + "cloud.provider cloud.region", ""},
		"alibaba_ecs":      {(*detection).detectAlibaba, c.Alibaba.Block, zone + host + "host.image.id host.type", ""},
		"consul":           {(*detection).detectConsul, c.Consul.Block, host + "cloud.region", ""},
		"dynatrace":        {find: (*detection).detectDynatrace},
		"elasticbeanstalk": {(*detection).detectBeanstalk, c.Beanstalk, beanstalk, ""},
		"nova":             {(*detection).detectNova, c.Nova.Block, region + host + "cloud.availability_zone host.type", ""},
		"openshift":        {(*detection).detectOpenShift, c.OpenShift.Block, region + "k8s.cluster.name", ""},
		"oraclecloud":      {(*detection).detectOracle, c.Oracle, oracle, ""},
		"scaleway":         {(*detection).detectScaleway, c.Scaleway, scaleway, ""},
		"tencent_cvm":      {(*detection).detectTencent, c.Tencent.Block, zone + host + "host.image.id host.type", ""},
		"upcloud":          {(*detection).detectUpCloud, c.UpCloud.Block, host + "cloud.provider cloud.region", ""},
		"vultr":            {(*detection).detectVultr, c.Vultr.Block, host + "cloud.provider cloud.region", ""},

		"aks":             {(*detection).detectAKS, c.AKS, cloud, "k8s.cluster.name"},
		"azure":           {(*detection).detectAzure, c.Azure.Block, azure, "cloud.availability_zone"},
		"digitalocean":    {(*detection).detectDigitalOcean, c.DigitalOcean, host + "cloud.provider cloud.region", ""},
		"docker":          {(*detection).detectDocker, c.Docker, "host.name os.type", ""},
		"ec2":             {(*detection).detectEC2, c.EC2.Block, zone + host + "host.image.id host.type", ""},
		"ecs":             {(*detection).detectECS, c.ECS, ecs, ""},
		"eks":             {(*detection).detectEKS, c.EKS.Block, cloud, "cloud.account.id k8s.cluster.name"},
		"env":             {find: (*detection).detectEnv},
		"gcp":             {(*detection).detectGCP, c.GCP, gcp, gcpOff},
		"heroku":          {(*detection).detectHeroku, c.Heroku, heroku, ""},
		"hetzner":         {(*detection).detectHetzner, c.Hetzner, region + host + "cloud.availability_zone", ""},
		"kubeadm":         {(*detection).detectKubeadm, c.Kubeadm.Block, "k8s.cluster.name k8s.cluster.uid", ""},
		"kubernetes_node": {(*detection).detectNode, c.Node.Block, "k8s.node.name k8s.node.uid", ""},
		"lambda":          {(*detection).detectLambda, c.Lambda, region + faas + logs + "faas.max_memory", ""},
		"system":          {(*detection).detectSystem, c.System.Block, "host.name os.type", systemOff},
	}
}

// Attributes returns the sorted attributes of a detector that have a switch.
func Attributes(name string) []string {
	d := new(Config).listDetectors()[name]
	return slices.Sorted(strings.FieldsSeq(d.on + " " + d.off))
}

// isEnabled reports whether an attribute is enabled. Attributes without a switch, such as tags,
// always are.
func (d detector) isEnabled(attribute string) bool {
	if s := d.Switches[attribute]; s.Enabled != nil {
		return *s.Enabled
	}
	return !slices.Contains(strings.Fields(d.off), attribute)
}
