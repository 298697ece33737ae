package resourcedetection

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	consul "github.com/hashicorp/consul/api"
)

// readAgentFile reads a file that the agent of a platform writes.
func (p *detection) readAgentFile(path string) ([]byte, error) {
	content, err := p.readFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: %w", errOtherPlatform, err)
	}
	return content, err
}

// detectBeanstalk reads the configuration of the X-Ray daemon.
func (p *detection) detectBeanstalk(context.Context) (attributeMap, error) {
	content, err := p.readAgentFile("/var/elasticbeanstalk/xray/environment.conf")
	if err != nil {
		return nil, err
	}

	var deployment struct {
		ID          json.Number `json:"deployment_id"`
		Environment string      `json:"environment_name"`
		Version     string      `json:"version_label"`
	}
	err = json.Unmarshal(content, &deployment)

	return attributeMap{
		"cloud.provider":         "aws",
		"cloud.platform":         "aws_elastic_beanstalk",
		"deployment.environment": deployment.Environment,
		"service.instance.id":    deployment.ID.String(),
		"service.version":        deployment.Version,
	}, err
}

// detectDynatrace reads the key=value lines of OneAgent's enrichment file.
func (p *detection) detectDynatrace(context.Context) (attributeMap, error) {
	content, err := p.readAgentFile("/var/lib/dynatrace/enrichment/dt_host_metadata.properties")
	f := attributeMap{}
	for line := range strings.Lines(string(content)) {
		switch key, value, _ := strings.Cut(strings.TrimSpace(line), "="); key {
		case "dt.entity.host", "dt.smartscape.host", "host.name":
			f[key] = value
		}
	}
	return f, err
}

// detectConsul describes the node of a Consul agent. Consul's environment variables supply
// the defaults and the TLS settings.
func (p *detection) detectConsul(ctx context.Context) (attributeMap, error) {
	args := p.cfg.Consul
	cfg := consul.DefaultNonPooledConfig()
	cfg.Address = cmp.Or(args.Address, cfg.Address)
	cfg.Token = cmp.Or(string(args.Token), cfg.Token)
	cfg.Datacenter = args.Datacenter
	cfg.Namespace = cmp.Or(args.Namespace, cfg.Namespace)

	client, err := consul.NewClient(cfg)
	if err != nil {
		return nil, err
	}

	var agent struct {
		Config struct{ NodeName, NodeID, Datacenter string }
		Meta   map[string]string
	}
	if _, err := client.Raw().Query("/v1/agent/self", &agent, new(consul.QueryOptions).WithContext(ctx)); err != nil {
		return nil, err
	}
	if agent.Config.NodeName == "" {
		return nil, errors.New("the agent's response has no node name")
	}

	f := attributeMap{
		"cloud.region": agent.Config.Datacenter,
		"host.id":      agent.Config.NodeID,
		"host.name":    agent.Config.NodeName,
	}
	for _, key := range args.Meta {
		if value, ok := agent.Meta[key]; ok {
			f[key] = value
		}
	}
	return f, nil
}
