package node

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/cmd/divvy/build"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/pipeline/remotecfg"
	"github.com/divvy-collector/divvy/telemetry/status"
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
	if a.URL != "" && !isHTTPURL(a.URL) {
		errs = append(errs, errors.New("url must begin with http:// or https:// and name a host"))
	}
	if a.Every < minPollInterval {
		errs = append(errs, fmt.Errorf("poll_frequency %s must be at least %s", a.Every, minPollInterval))
	}
	for name := range a.Attributes {
		if strings.HasPrefix(name, "collector.") {
			errs = append(errs, fmt.Errorf(
				"attributes > %q: names that begin with \"collector.\" are reserved for divvy; choose another one", name))
		}
	}
	return errors.Join(errs...)
}

// isHTTPURL reports whether text is a URL with the scheme http or https and a host.
func isHTTPURL(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return false
	}
	return u.Scheme == "http" || u.Scheme == "https"
}

// applyRemote sets the server to poll, or stops polling if the block has no URL.
func (l *configLoader) applyRemote(a RemoteConfigArguments) error {
	if a.URL == "" {
		l.remote.Set(nil)
		return nil
	}

	client, err := httpauth.NewPollingClient(a.HTTP.Prometheus(), "remotecfg")
	if err != nil {
		return fmt.Errorf("set up HTTP client: %w", err)
	}

	if a.ID == "" {
		a.ID, err = remotecfg.ID(l.cfg.StoragePath)
		if err != nil {
			l.log.Warn("the remotecfg server will see this collector under a new ID after a restart", "err", err)
		}
	}

	l.remote.Set(&remotecfg.Server{
		URL:        a.URL,
		ID:         a.ID,
		Name:       a.Name,
		Attributes: a.Attributes,
		Version:    build.Current().Version,
		Every:      a.Every,
		Client:     client,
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
func (l *configLoader) loadRemote(text string) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if text == l.remoteText && len(l.conflicts.List()) == 0 {
		return nil
	}

	// The text must parse on its own, because an unbalanced brace could close the module.
	sources := map[string][]byte{remoteName: []byte(text)}
	if _, ds := graph.ParseFile(remoteName, sources[remoteName]); len(ds) > 0 {
		return l.cfg.Files.RedactLoadError(&pipeline.Problems{Diagnostics: ds, Sources: sources})
	}

	if err := l.pipeline.Load(withRemote(l.sources, text)); err != nil {
		return l.cfg.Files.RedactLoadError(err)
	}

	l.remoteText = text
	l.conflicts.Replace(condition.InputUnreadable, nil)
	return nil
}

// loadWithRemote loads the local configuration together with the remote one. If they conflict, it
// loads only the local one, until the next call.
func (l *configLoader) loadWithRemote(sources map[string][]byte) error {
	err := l.pipeline.Load(withRemote(sources, l.remoteText))
	if err == nil || l.remoteText == "" {
		l.conflicts.Replace(condition.InputUnreadable, nil)
		return err
	}

	if localErr := l.pipeline.Load(sources); localErr != nil {
		return localErr
	}

	l.log.Error("the configuration from the remotecfg server conflicts with the new local one and was stopped",
		"err", l.cfg.Files.RedactLoadError(err))
	l.conflicts.Raise(condition.Condition{
		Code:     condition.InputUnreadable,
		Endpoint: "the remote configuration",
		Detail:   "it conflicts with the local one, and was stopped: " + l.cfg.Files.RedactLoadError(err).Error(),
	})
	return nil
}

// listRemoteConditions returns the reasons why the configuration of the remotecfg server may not run.
func (l *configLoader) listRemoteConditions() []condition.Condition {
	list := append(l.remote.Conditions(), l.conflicts.List()...)
	for i, c := range list {
		list[i].Detail = status.HidePasswords(c.Detail)
	}
	return list
}
