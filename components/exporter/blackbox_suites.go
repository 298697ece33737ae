package exporter

import (
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/base/httpauth"
)

// proberSuites are the cipher suites in the settings of one prober.
type proberSuites struct {
	TLS struct {
		Suites []string `yaml:"cipher_suites"`
	} `yaml:"tls_config"`
}

// cutCipherSuites removes http > tls_config > cipher_suites from the modules of blackbox_exporter,
// which rejects that field. It returns the remaining text, and the suites by module.
func cutCipherSuites(text string) (string, map[string][]string, error) {
	var root yaml.Node
	var file struct {
		Modules map[string]struct{ HTTP, TCP, GRPC, DNS proberSuites }
	}
	if err := yaml.Unmarshal([]byte(text), &root); err != nil {
		return "", nil, err
	}
	if err := root.Decode(&file); err != nil {
		return "", nil, err
	}

	suites := map[string][]string{}
	for name, module := range file.Modules {
		if len(slices.Concat(module.TCP.TLS.Suites, module.GRPC.TLS.Suites, module.DNS.TLS.Suites)) > 0 {
			return "", nil, fmt.Errorf("module %s: only the prober http can have cipher_suites", name)
		}
		if _, err := httpauth.ParseCipherSuites(module.HTTP.TLS.Suites); err != nil {
			return "", nil, fmt.Errorf("module %s: %w", name, err)
		}
		suites[name] = module.HTTP.TLS.Suites
	}

	// An unchanged text keeps its line numbers for errors.
	if !removeCipherSuites(&root, nil) {
		return text, suites, nil
	}
	rest, err := yaml.Marshal(&root)
	return string(rest), suites, err
}

// removeCipherSuites removes the field below n, to which the keys of path lead. It reports whether
// it has found one.
func removeCipherSuites(n *yaml.Node, path []string) (found bool) {
	if n.Kind == yaml.DocumentNode {
		return removeCipherSuites(n.Content[0], nil)
	}
	if n.Kind != yaml.MappingNode {
		return false
	}

	isHTTPClient := len(path) == 4 && path[2] == "http" && path[3] == "tls_config"
	for i := 0; i < len(n.Content); i += 2 {
		key, value := n.Content[i].Value, n.Content[i+1]
		if isHTTPClient && key == "cipher_suites" {
			n.Content = slices.Delete(n.Content, i, i+2)
			return true
		}
		if removeCipherSuites(value, append(path, key)) {
			found = true
		}
	}
	return found
}
