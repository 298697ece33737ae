package exporter

import (
	"net/http"
	"strings"

	"github.com/prometheus/blackbox_exporter/config"
	"github.com/prometheus/common/version"
	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/base/httpauth"
)

// parseBlackboxModules parses modules in the format of blackbox_exporter, with their cipher suites.
func parseBlackboxModules(text string) (*config.Config, error) {
	rest, suites, err := cutCipherSuites(text)
	if err != nil {
		return nil, explainModulesError([]byte(text), err)
	}

	var file struct {
		Modules map[string]blackboxModule `yaml:"modules"`
	}
	d := yaml.NewDecoder(strings.NewReader(rest))
	d.KnownFields(true)
	if err := d.Decode(&file); err != nil {
		return nil, explainModulesError([]byte(text), err)
	}

	c := &config.Config{Modules: map[string]config.Module{}}
	for name, m := range file.Modules {
		if m.Prober == "http" {
			m.HTTP.Headers = addUserAgent(m.HTTP.Headers)
			httpauth.SetCipherSuites(&m.HTTP.HTTPClientConfig.TLSConfig, suites[name])
		}
		c.Modules[name] = config.Module(m)
	}
	return c, nil
}

// addUserAgent adds the User-Agent that users' firewalls and log filters know, unless there is one.
// The prober's default has a hyphen.
func addUserAgent(headers map[string]string) map[string]string {
	all := map[string]string{"User-Agent": "Blackbox Exporter/" + version.Version}
	for name, value := range headers {
		if http.CanonicalHeaderKey(name) == "User-Agent" {
			return headers
		}
		all[name] = value
	}
	return all
}

// A blackboxModule may lack a valid prober, as one that only holds an anchor does. Its own probes
// then fail, whereas config.Module would reject all modules.
type blackboxModule config.Module

func (m *blackboxModule) UnmarshalYAML(unmarshal func(any) error) error {
	if err := unmarshal(new(http3Renamer)); err != nil {
		return err
	}

	type fields blackboxModule
	*m = blackboxModule(config.DefaultModule)
	return unmarshal((*fields)(m))
}

// An http3Renamer edits a module that lists HTTP/3.0 as valid without enable_http3, which
// config.HTTPProbe would reject. Such a module never receives that version.
type http3Renamer struct{}

func (*http3Renamer) UnmarshalYAML(node *yaml.Node) error {
	var module struct {
		HTTP struct {
			IsEnabled bool      `yaml:"enable_http3"`
			Versions  yaml.Node `yaml:"valid_http_versions"`
		} `yaml:"http"`
	}
	_ = node.Decode(&module) // decoding the whole module reports the errors

	for _, v := range module.HTTP.Versions.Content {
		if v.Value == "HTTP/3.0" && !module.HTTP.IsEnabled {
			v.Value = "HTTP/3.0 (disabled)"
		}
	}
	return nil
}
