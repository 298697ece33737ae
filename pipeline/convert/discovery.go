package convert

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

var (
	// awsRoles are the types of discovery that divvy has only as roles of discovery.aws.
	awsRoles = []string{"ecs", "elasticache", "msk", "rds"}
	// awsTypes are all types of discovery in AWS.
	awsTypes = append([]string{"aws", "ec2", "lightsail"}, awsRoles...)
)

// discoveryDefaults are the defaults of Prometheus that differ from those of the components.
var discoveryDefaults = map[string][]struct{ name, value string }{
	"aws":      {{"follow_redirects", "false"}, {"enable_http2", "false"}},
	"kuma":     {{"refresh_interval", "15s"}},
	"nomad":    {{"refresh_interval", "1m"}},
	"puppetdb": {{"refresh_interval", "1m"}},
}

// getDiscoveryKind returns the component type for the setting name_sd_configs.
func getDiscoveryKind(name string) string {
	if slices.Contains(awsRoles, name) {
		return "discovery.aws"
	}
	return "discovery." + name
}

// writeDiscovery writes the component for an item of name_sd_configs, and returns the expression
// for its targets.
func (w *writer) writeDiscovery(name, job string, item *yaml.Node) string {
	kind := getDiscoveryKind(name)
	label := w.allocateLabel(kind, job)
	fmt.Fprintf(&w.out, "%s%s %q {\n", w.markOrigin(item), kind, label)

	item = w.dropZero(item, "refresh_interval")
	switch {
	case name == "azure":
		item = groupAzureCredentials(item)
	case name == "docker":
		item = w.dropZero(item, "port")
	case slices.Contains(awsRoles, name):
		item = withSetting(w.dropZero(item, "port", "request_concurrency"), "role", newScalar(name, item))
	}

	for _, d := range discoveryDefaults[name] {
		if get(item, d.name) == nil {
			item = withSetting(item, d.name, newScalar(d.value, item))
		}
	}

	w.writeBody(item, w.kinds[kind])
	w.out.WriteString("}\n\n")
	return kind + "." + label + ".targets"
}

// groupAzureCredentials moves the credentials into the block for the authentication method.
func groupAzureCredentials(n *yaml.Node) *yaml.Node {
	credentials := &yaml.Node{Kind: yaml.MappingNode, Line: n.Line, Column: n.Column}
	out := &yaml.Node{Kind: yaml.MappingNode, Line: n.Line, Column: n.Column}
	block := "oauth"

	for key, value := range mappingPairs(n) {
		switch key.Value {
		case "tenant_id", "client_id", "client_secret":
			credentials.Content = append(credentials.Content, key, value)
		case "authentication_method":
			block = map[string]string{
				"ManagedIdentity":  "managed_identity",
				"SDK":              "sdk_auth",
				"WorkloadIdentity": "workload_identity",
			}[value.Value]
			if block == "" {
				block = "oauth"
			}
		default:
			out.Content = append(out.Content, key, value)
		}
	}

	out.Content = append(out.Content, newScalar(block, n), credentials)
	return out
}

// fillRegions sets a placeholder region in each AWS discovery configuration in n that has none.
// n is a value of type t. Prometheus' loader would otherwise query the instance metadata service,
// and reject the configuration on a machine outside AWS.
func fillRegions(n *yaml.Node, t reflect.Type) {
	fill := func(list *yaml.Node) {
		for _, item := range listOf(list) {
			region := get(item, "region")
			isEmpty := region != nil && region.Kind == yaml.ScalarNode && region.Value == ""
			isUnset := region == nil || region.Tag == "!!null" || isEmpty
			if item.Kind == yaml.MappingNode && isUnset {
				item.Content = withSetting(item, "region", newScalar("placeholder", item)).Content
			}
		}
	}

	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if strings.HasSuffix(t.PkgPath(), "/discovery/aws") && strings.HasSuffix(t.Name(), "SDConfig") {
		fill(n)
	}

	walkNodes(n, map[*yaml.Node]bool{}, func(n *yaml.Node) {
		for key, value := range mappingPairs(n) {
			if name, ok := strings.CutSuffix(key.Value, "_sd_configs"); ok && slices.Contains(awsTypes, name) {
				fill(value)
			}
		}
	})
}
