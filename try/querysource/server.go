package querysource

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"strings"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/charset"
)

// A server is a URL with its options. Credentials belong to one URL, so they cannot reach another.
type server struct {
	base string // without a final slash

	tokenEnv, tokenFile string
	username            string
	tenant              string
	caFile              string
	httpConfig          string
	skipRules           []string // UIDs or names of Grafana's data sources

	defaults *config.HTTPClientConfig // replaced by httpConfig; may be nil
}

func (s server) String() string {
	if s.tenant != "" {
		return s.base + ",tenant=" + s.tenant
	}
	return s.base
}

// parseServer parses an argument. Its errors do not quote it, because it may contain a password.
func parseServer(argument string) (server, error) {
	fields := strings.Split(argument, ",")
	u, err := url.Parse(fields[0])
	switch {
	case strings.Contains(fields[0], "@"):
		return server{}, errors.New("a URL must not contain credentials; append ,username=NAME,token-env=VARIABLE")
	case err != nil, u.Hostname() == "", u.Scheme != "http" && u.Scheme != "https":
		return server{}, errors.New("a URL is invalid; write it like https://grafana.example/prefix")
	case strings.ContainsAny(fields[0], "?#"):
		return server{}, errors.New("a URL must not contain ? or #; name the root URL of the server")
	}

	s := server{base: strings.TrimSuffix(strings.TrimRight(u.String(), "/"), "/api/v1/rules")}
	options := map[string]*string{
		"token-env":   &s.tokenEnv,
		"token-file":  &s.tokenFile,
		"username":    &s.username,
		"tenant":      &s.tenant,
		"ca-file":     &s.caFile,
		"http-config": &s.httpConfig,
	}
	for i, field := range fields[1:] {
		name, value, _ := strings.Cut(field, "=")
		if name == "skip-rules" && value != "" {
			s.skipRules = append(s.skipRules, value)
			continue
		}

		option := options[name]
		if option == nil || *option != "" || value == "" {
			return server{}, fmt.Errorf("option %d of a URL is unknown, repeated or empty; "+
				"the options are token-env, token-file, username, tenant, ca-file, http-config and skip-rules", i+1)
		}
		*option = value
	}
	return s, nil
}

// loadHTTPConfig returns the content of http-config with the other options applied.
func (s server) loadHTTPConfig(getenv func(string) string) (config.HTTPClientConfig, error) {
	cfg := config.DefaultHTTPClientConfig
	cfg.ProxyFromEnvironment = true
	if s.defaults != nil {
		cfg = *s.defaults
	}
	if s.httpConfig != "" {
		loaded, _, err := config.LoadHTTPConfigFile(s.httpConfig)
		if _, ok := errors.AsType[*fs.PathError](err); ok {
			return cfg, err
		}
		if err != nil { // the errors of YAML quote values
			return cfg, fmt.Errorf("%s is not a valid http_config of Prometheus", s.httpConfig)
		}
		cfg = *loaded
	}
	if s.caFile != "" {
		cfg.TLSConfig.CA, cfg.TLSConfig.CAFile = "", s.caFile
	}

	token, err := s.loadToken(getenv)
	switch {
	case err != nil:
		return cfg, err
	case s.username != "" && token == "":
		return cfg, errors.New("username needs a password in token-env or token-file")
	case s.username != "":
		cfg.BasicAuth = &config.BasicAuth{Username: s.username, Password: token}
	case token != "":
		cfg.Authorization = &config.Authorization{Type: "Bearer", Credentials: token}
	}

	err = cfg.Validate()
	return cfg, err
}

// loadToken returns the token, if there is one. Its errors name neither the variable nor the file,
// because token-env=$TOKEN puts the token in that place.
func (s server) loadToken(getenv func(string) string) (config.Secret, error) {
	var token string
	switch {
	case s.tokenEnv != "" && s.tokenFile != "":
		return "", errors.New("give either token-env or token-file")
	case s.tokenEnv != "":
		token = strings.TrimSpace(getenv(s.tokenEnv))
		if token == "" {
			return "", errors.New("the variable of token-env is not set; export it, and give its name without $")
		}
	case s.tokenFile != "":
		var err error
		token, err = charset.ReadSecret(s.tokenFile)
		if err != nil {
			return "", fmt.Errorf("read token-file: %w", cmp.Or(errors.Unwrap(err), err))
		}
		if token == "" {
			return "", errors.New("token-file is empty")
		}
	}
	return config.Secret(token), nil
}
