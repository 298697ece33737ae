package zookeeper

import (
	"encoding/json"
	"net"
	"strconv"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/util/strutil"
)

// A memberParser returns the target that the data of a node describes, or nil.
type memberParser func(data []byte, path string) model.LabelSet

type endpoint struct {
	Host string
	Port int
}

// newTarget returns the labels that both formats have.
func newTarget(prefix model.LabelName, path string, e endpoint) model.LabelSet {
	return model.LabelSet{
		model.AddressLabel:       model.LabelValue(net.JoinHostPort(e.Host, strconv.Itoa(e.Port))),
		prefix + "path":          model.LabelValue(path),
		prefix + "endpoint_host": model.LabelValue(e.Host),
		prefix + "endpoint_port": model.LabelValue(strconv.Itoa(e.Port)),
	}
}

func parseNerveMember(data []byte, path string) model.LabelSet {
	const prefix = "__meta_nerve_"
	var member struct {
		endpoint
		Name model.LabelValue
	}
	if json.Unmarshal(data, &member) != nil {
		return nil
	}
	target := newTarget(prefix, path, member.endpoint)
	target[prefix+"endpoint_name"] = member.Name
	return target
}

func parseServersetMember(data []byte, path string) model.LabelSet {
	const prefix = "__meta_serverset_"
	var member struct {
		ServiceEndpoint     endpoint
		AdditionalEndpoints map[string]endpoint
		Status              model.LabelValue
		Shard               int
	}
	if json.Unmarshal(data, &member) != nil {
		return nil
	}
	target := newTarget(prefix, path, member.ServiceEndpoint)
	target[prefix+"status"] = member.Status
	target[prefix+"shard"] = model.LabelValue(strconv.Itoa(member.Shard))
	for name, e := range member.AdditionalEndpoints {
		suffix := model.LabelName(strutil.SanitizeLabelName(name))
		target[prefix+"endpoint_host_"+suffix] = model.LabelValue(e.Host)
		target[prefix+"endpoint_port_"+suffix] = model.LabelValue(strconv.Itoa(e.Port))
	}
	return target
}
