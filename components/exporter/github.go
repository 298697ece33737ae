package exporter

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/exporters/github"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// GitHub returns the component type prometheus.exporter.github.
func GitHub() component.Kind { return exportercore.NewKind("github", openGitHub) }

type githubArguments struct {
	URL           string   `alloy:"api_url,attr,optional" check:"url"`
	Repositories  []string `alloy:"repositories,attr,optional"`
	Organizations []string `alloy:"organizations,attr,optional"`
	Users         []string `alloy:"users,attr,optional"`

	// A token and an app are mutually exclusive.
	Token          alloytypes.Secret `alloy:"api_token,attr,optional"`
	TokenFile      string            `alloy:"api_token_file,attr,optional"` // overrides Token
	AppID          int64             `alloy:"github_app_id,attr,optional"`
	InstallationID int64             `alloy:"github_app_installation_id,attr,optional"`
	AppKeyFile     string            `alloy:"github_app_key_path,attr,optional"`
	RateLimit      float64           `alloy:"github_rate_limit,attr,optional"` // a lower limit means that the app's token has expired
}

// SetToDefault sets the documented defaults.
func (a *githubArguments) SetToDefault() {
	*a = githubArguments{URL: "https://api.github.com", RateLimit: 15000}
}

// isApp reports whether the exporter authenticates as an app.
func (a *githubArguments) isApp() bool {
	return a.AppID != 0 && a.InstallationID != 0 && a.AppKeyFile != ""
}

// Validate reports a token together with an app.
func (a *githubArguments) Validate() error {
	if a.isApp() && (a.Token != "" || a.TokenFile != "") {
		return errors.New("use a token or an app, not both")
	}
	return nil
}

func openGitHub(env component.Env, a githubArguments) (*exportercore.Source, error) {
	host, err := parseURLHost("api_url", a.URL)
	if err != nil {
		return nil, err
	}
	config, err := a.buildConfig()
	if err != nil {
		return nil, err
	}

	client := github.NewClient(config, env.Log)
	return &exportercore.Source{Instance: host, Metrics: newFetchHandler(func(ctx context.Context) (prometheus.Gatherer, error) {
		series, err := client.Scrape(ctx)
		if err != nil {
			env.Log.Error("cannot read from GitHub", "err", err)
			return exportercore.NewRegistry("github_exporter"), nil
		}
		return exportercore.NewRegistry("github_exporter", series), nil
	})}, nil
}

// buildConfig returns the configuration of the client. It reads the token file.
func (a *githubArguments) buildConfig() (github.Config, error) {
	u, err := url.Parse(a.URL)
	if err != nil {
		return github.Config{}, err
	}

	config := github.Config{
		URL:           u,
		Repositories:  a.Repositories,
		Organizations: a.Organizations,
		Users:         a.Users,
		Token:         string(a.Token),
	}
	switch {
	case a.isApp():
		config.App = &github.App{ID: a.AppID, InstallationID: a.InstallationID, KeyFile: a.AppKeyFile, RateLimit: a.RateLimit}
	case a.TokenFile != "":
		token, err := charset.ReadSecret(a.TokenFile)
		if err != nil {
			return github.Config{}, fmt.Errorf("read api_token_file: %w", err)
		}
		config.Token = token
	}
	return config, nil
}
