package platforms

import (
	"errors"
	"time"

	sd "github.com/prometheus/prometheus/discovery"

	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/kube/targets"
)

// kubeletSDArguments are the arguments of discovery.kubelet: the pods of one node, from its
// kubelet. The request timeout is 30 s, or the refresh interval if that is longer.
type kubeletSDArguments struct {
	URL             args.URL        `alloy:"url,attr,optional" check:"url"` // without the path /pods
	RefreshInterval time.Duration   `alloy:"refresh_interval,attr,optional"`
	HTTP            args.HTTPClient `alloy:",squash"`
	Namespaces      []string        `alloy:"namespaces,attr,optional"` // empty: all namespaces
}

// SetToDefault sets the documented defaults.
func (a *kubeletSDArguments) SetToDefault() {
	*a = kubeletSDArguments{URL: "https://localhost:10250", RefreshInterval: 5 * time.Second}
	a.HTTP.SetToDefault()
}

// Validate returns all argument errors, joined.
func (a *kubeletSDArguments) Validate() error {
	return errors.Join(
		adapter.CheckPositive("refresh_interval", a.RefreshInterval),
		a.HTTP.Validate(),
	)
}

func (a kubeletSDArguments) buildConfig() sd.Config {
	return &targets.KubeletConfig{
		URL:        string(a.URL),
		Every:      a.RefreshInterval,
		HTTP:       a.HTTP.Prometheus(),
		Namespaces: a.Namespaces,
	}
}
