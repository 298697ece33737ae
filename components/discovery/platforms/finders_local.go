package platforms

import (
	"errors"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/common/config"
	sd "github.com/prometheus/prometheus/discovery"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/discovery/consulagent"
	"github.com/divvy-collector/divvy/discovery/process"
)

// Process finds the processes of this machine.
type Process struct {
	Join            []args.Target `alloy:"join,attr,optional"` // targets of containers, whose labels processes get
	RefreshInterval time.Duration `alloy:"refresh_interval,attr,optional"`
	Tell            processLabels `alloy:"discover_config,block,optional"`
}

// processLabels is the discover_config block, which selects the labels of a process.
type processLabels struct {
	Dir         bool `alloy:"cwd,attr,optional"`
	Executable  bool `alloy:"exe,attr,optional"`
	CommandLine bool `alloy:"commandline,attr,optional"`
	User        bool `alloy:"username,attr,optional"`
	UID         bool `alloy:"uid,attr,optional"`
	Container   bool `alloy:"container_id,attr,optional"`
	CGroup      bool `alloy:"cgroup_path,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (p *Process) SetToDefault() {
	*p = Process{RefreshInterval: time.Minute}
	p.Tell = processLabels{Dir: true, Executable: true, CommandLine: true, User: true, UID: true, Container: true}
}

// Validate checks the arguments.
func (p *Process) Validate() error {
	if p.RefreshInterval <= 0 {
		return errors.New(`refresh_interval must be greater than 0, for instance "1m"`)
	}
	return nil
}

func (p Process) buildConfig() (sd.Config, error) {
	return &process.Config{
		Every:       p.RefreshInterval,
		Join:        args.Targets(p.Join),
		Dir:         p.Tell.Dir,
		Executable:  p.Tell.Executable,
		CommandLine: p.Tell.CommandLine,
		User:        p.Tell.User,
		UID:         p.Tell.UID,
		Container:   p.Tell.Container,
		CGroup:      p.Tell.CGroup,
	}, nil
}

// ConsulAgent finds the services that are registered with one Consul agent.
type ConsulAgent struct {
	Server          string            `alloy:"server,attr,optional"`
	Token           alloytypes.Secret `alloy:"token,attr,optional"`
	Datacenter      string            `alloy:"datacenter,attr,optional"`
	TagSeparator    string            `alloy:"tag_separator,attr,optional"`
	Scheme          string            `alloy:"scheme,attr,optional"`
	Username        string            `alloy:"username,attr,optional"`
	Password        alloytypes.Secret `alloy:"password,attr,optional"`
	RefreshInterval time.Duration     `alloy:"refresh_interval,attr,optional"`
	Services        []string          `alloy:"services,attr,optional"`
	Tags            []string          `alloy:"tags,attr,optional"`
	TLS             args.TLS          `alloy:"tls_config,block,optional"`
}

// SetToDefault sets the documented defaults.
func (a *ConsulAgent) SetToDefault() {
	*a = ConsulAgent{
		Server:          "localhost:8500",
		Scheme:          "http",
		TagSeparator:    ",",
		RefreshInterval: 30 * time.Second,
	}
}

// Validate checks the arguments.
func (a *ConsulAgent) Validate() error {
	errs := []error{a.TLS.Validate()}
	if a.Scheme != "http" && a.Scheme != "https" {
		errs = append(errs, errors.New("scheme must be http or https"))
	}
	if a.Server == "" {
		errs = append(errs, errors.New("server must not be empty"))
	}
	if a.RefreshInterval <= 0 {
		errs = append(errs, errors.New(`refresh_interval must be greater than 0, for instance "30s"`))
	}
	return errors.Join(errs...)
}

func (a ConsulAgent) buildConfig() (sd.Config, error) {
	client := config.HTTPClientConfig{FollowRedirects: true, EnableHTTP2: true, TLSConfig: a.TLS.Prometheus()}
	if a.Username != "" {
		client.BasicAuth = &config.BasicAuth{Username: a.Username, Password: config.Secret(a.Password)}
	}

	return &consulagent.Config{
		URL:        a.Scheme + "://" + a.Server,
		Datacenter: a.Datacenter,
		Token:      string(a.Token),
		Separator:  a.TagSeparator,
		Services:   a.Services,
		Tags:       a.Tags,
		Every:      a.RefreshInterval,
		HTTP:       client,
	}, nil
}
