package main

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/internal/clients/httpauth"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/remotecfg"
)

// RemoteConfigArguments are the arguments of the remotecfg block, which fetches additional
// configuration from a server.
type RemoteConfigArguments struct {
	URL        string            `alloy:"url,attr,optional"` // "": there is no server
	ID         string            `alloy:"id,attr,optional"`  // "": a generated ID, stored in the storage path
	Name       string            `alloy:"name,attr,optional"`
	Attributes map[string]string `alloy:"attributes,attr,optional"`
	Every      time.Duration     `alloy:"poll_frequency,attr,optional"`
	HTTP       args.HTTPClient   `alloy:",squash"`
}

const minPollInterval = 10 * time.Second

// SetToDefault sets the documented defaults.
func (a *RemoteConfigArguments) SetToDefault() {
	*a = RemoteConfigArguments{Every: time.Minute}
	a.HTTP.SetToDefault()
}

// Validate returns all errors in a, joined.
func (a *RemoteConfigArguments) Validate() error {
	errs := []error{a.HTTP.Validate()}
	if u, err := url.Parse(a.URL); a.URL != "" && (err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
		errs = append(errs, errors.New("url must begin with http:// or https:// and name a host"))
	}
	if a.Every < minPollInterval {
		errs = append(errs, fmt.Errorf("poll_frequency %s must be at least %s", a.Every, minPollInterval))
	}
	for name := range a.Attributes {
		if strings.HasPrefix(name, "collector.") {
			errs = append(errs, fmt.Errorf("attributes > %q: names that begin with \"collector.\" are reserved for divvy; choose another one", name))
		}
	}
	return errors.Join(errs...)
}

// applyRemote sets the server to poll, or stops polling if the block has no URL.
func (c *Collector) applyRemote(a RemoteConfigArguments) error {
	if a.URL == "" {
		c.remote.Set(nil)
		return nil
	}
	client, err := httpauth.NewClient(a.HTTP.Prometheus(), "remotecfg")
	if err != nil {
		return fmt.Errorf("set up HTTP client: %w", err)
	}
	if a.ID == "" {
		if a.ID, err = remotecfg.ID(c.cfg.StoragePath); err != nil {
			c.log.Warn("the remotecfg server will see this collector under a new ID after a restart", "err", err)
		}
	}
	c.remote.Set(&remotecfg.Server{
		URL: a.URL, ID: a.ID, Name: a.Name, Attributes: a.Attributes,
		Version: currentBuild().Version, Every: a.Every, Client: client,
	})
	return nil
}

// remoteStore returns the on-disk cache of remote configurations.
func (c *Config) remoteStore() remotecfg.Store {
	return remotecfg.OpenStore(filepath.Join(c.StoragePath, "remotecfg"))
}

// remoteName is the file name of the remote configuration in messages. No real file has this name.
const remoteName = "<remotecfg>"

// withRemote returns the local configuration with the remote one added as a module. Neither can
// refer to the other's components, and the IDs of remote components begin with
// loaded_by.remotecfg/.
func withRemote(sources map[string][]byte, text string) map[string][]byte {
	if text == "" {
		return sources
	}
	all := maps.Clone(sources)
	all[remoteName] = []byte("declare \"loaded_by\" { " + text + "\n}\nloaded_by \"remotecfg\" { }\n")
	return all
}

// loadRemote runs a remote configuration alongside the local one. On error, the running
// configuration is unchanged.
func (c *Collector) loadRemote(text string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if text == c.remoteText {
		return nil
	}
	sources := map[string][]byte{remoteName: []byte(text)}
	if _, ds := graph.ParseFile(remoteName, sources[remoteName]); len(ds) > 0 { // an unbalanced brace could close the module
		return c.redactLoadError(&pipeline.Problems{Diagnostics: ds, Sources: sources})
	}
	if err := c.pipeline.Load(withRemote(c.sources, text)); err != nil {
		return c.redactLoadError(err)
	}
	c.remoteText = text
	return nil
}

// loadWithRemote loads the local configuration together with the remote one. If they conflict, it
// loads only the local one.
func (c *Collector) loadWithRemote(sources map[string][]byte) error {
	err := c.pipeline.Load(withRemote(sources, c.remoteText))
	if err == nil || c.remoteText == "" {
		return err
	}
	if localErr := c.pipeline.Load(sources); localErr != nil {
		return localErr
	}
	c.remoteText = ""
	c.log.Error("the configuration from the remotecfg server conflicts with the new local one and was stopped", "err", c.redactLoadError(err))
	return nil
}
