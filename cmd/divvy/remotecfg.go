package main

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/remotecfg"
)

// RemoteConfigArguments are the block remotecfg: a server that gives the collector more to run.
type RemoteConfigArguments struct {
	URL        string            `alloy:"url,attr,optional"` // "": there is no server
	ID         string            `alloy:"id,attr,optional"`  // "": one that is kept in the storage path
	Name       string            `alloy:"name,attr,optional"`
	Attributes map[string]string `alloy:"attributes,attr,optional"`
	Every      time.Duration     `alloy:"poll_frequency,attr,optional"`
	HTTP       args.HTTPClient   `alloy:",squash"`
}

// minPollInterval is how often a server is asked at most.
const minPollInterval = 10 * time.Second

// SetToDefault sets the documented defaults.
func (a *RemoteConfigArguments) SetToDefault() {
	*a = RemoteConfigArguments{Every: time.Minute}
	a.HTTP.SetToDefault()
}

// Validate returns everything that is wrong, joined.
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
			errs = append(errs, fmt.Errorf("attributes > %q: names that begin with \"collector.\" are given by divvy; choose another one", name))
		}
	}
	return errors.Join(errs...)
}

// applyRemote has the server of the block followed.
func (c *Collector) applyRemote(a RemoteConfigArguments) error {
	if a.URL == "" {
		c.remote.Set(nil)
		return nil
	}
	client, err := config.NewClientFromConfig(a.HTTP.Prometheus(), "remotecfg")
	if err != nil {
		return fmt.Errorf("set up HTTP client: %w", err)
	}
	if a.ID == "" {
		if a.ID, err = remotecfg.ID(c.cfg.StoragePath); err != nil {
			c.log.Warn("the remotecfg server will know this collector by another name after a restart", "err", err)
		}
	}
	c.remote.Set(&remotecfg.Server{
		URL: a.URL, ID: a.ID, Name: a.Name, Attributes: a.Attributes,
		Version: currentBuild().Version, Every: a.Every, Client: client,
	})
	return nil
}

// remoteStore returns where the texts of servers are kept.
func (c *Config) remoteStore() remotecfg.Store {
	return remotecfg.OpenStore(filepath.Join(c.StoragePath, "remotecfg"))
}

// remoteName is what messages call the text of a server. No file is called that.
const remoteName = "<remotecfg>"

// withRemote returns the collector's own configuration with the text of a server as a module:
// neither can refer to the other's components, and those of the text have IDs that begin with
// loaded_by.remotecfg/.
func withRemote(sources map[string][]byte, text string) map[string][]byte {
	if text == "" {
		return sources
	}
	all := maps.Clone(sources)
	all[remoteName] = []byte("declare \"loaded_by\" { " + text + "\n}\nloaded_by \"remotecfg\" { }\n")
	return all
}

// loadRemote runs the text of a server beside the collector's own configuration, or returns
// what is wrong with it and changes nothing.
func (c *Collector) loadRemote(text string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if text == c.remoteText {
		return nil
	}
	sources := map[string][]byte{remoteName: []byte(text)}
	if _, ds := graph.ParseFile(remoteName, sources[remoteName]); len(ds) > 0 { // or it could end the module
		return c.redactLoadError(&pipeline.Problems{Diagnostics: ds, Sources: sources})
	}
	if err := c.pipeline.Load(withRemote(c.sources, text)); err != nil {
		return c.redactLoadError(err)
	}
	c.remoteText = text
	return nil
}

// loadWithRemote loads the collector's own configuration, with what a server has it run. If both
// do not go together, the own one does alone.
func (c *Collector) loadWithRemote(sources map[string][]byte) error {
	err := c.pipeline.Load(withRemote(sources, c.remoteText))
	if err == nil || c.remoteText == "" {
		return err
	}
	if localErr := c.pipeline.Load(sources); localErr != nil {
		return localErr
	}
	c.remoteText = ""
	c.log.Error("the configuration from the remotecfg server does not go with the new one, and has ended", "err", c.redactLoadError(err))
	return nil
}
