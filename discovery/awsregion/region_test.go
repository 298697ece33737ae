package awsregion

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"
)

// FakeAWSConfig has the same fields as an AWS discovery configuration.
type FakeAWSConfig struct{ Region, Profile string }

func (*FakeAWSConfig) Name() string { return "service" }

func (*FakeAWSConfig) NewDiscovererMetrics(prometheus.Registerer, sd.RefreshMetricsInstantiator) sd.DiscovererMetrics {
	return nil
}

func (s *FakeAWSConfig) NewDiscoverer(sd.DiscovererOptions) (sd.Discoverer, error) {
	return fakeDiscoverer(*s), nil
}

// A combinedConfig is a multi-service configuration that embeds a per-service one.
type combinedConfig struct {
	*FakeAWSConfig
	Region string
}

func (c *combinedConfig) NewDiscoverer(o sd.DiscovererOptions) (sd.Discoverer, error) {
	return c.FakeAWSConfig.NewDiscoverer(o)
}

// A fakeDiscoverer sends its region as the source of a group.
type fakeDiscoverer FakeAWSConfig

func (f fakeDiscoverer) Run(_ context.Context, up chan<- []*targetgroup.Group) {
	up <- []*targetgroup.Group{{Source: f.Region}}
}

// A missing region is looked up at run time, not earlier. The test makes no network requests.
func TestRegionIsFoundWhenDiscoveryRuns(t *testing.T) {
	none := filepath.Join(t.TempDir(), "none")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CONFIG_FILE", none)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", none)
	f := func(c sd.Config, want string) {
		t.Helper()
		d, err := Late(c).NewDiscoverer(sd.DiscovererOptions{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Setenv("AWS_REGION", "of-environment")
		up := make(chan []*targetgroup.Group, 1)
		d.Run(t.Context(), up)
		if got := (<-up)[0].Source; got != want {
			t.Errorf("%+v runs in %q; want %q", c, got, want)
		}
	}
	f(&FakeAWSConfig{Region: "said"}, "said")
	unknown := &FakeAWSConfig{Region: Unknown}
	f(unknown, "of-environment")
	f(&combinedConfig{Region: Unknown, FakeAWSConfig: unknown}, "of-environment")
	if unknown.Region != Unknown {
		t.Error("the configuration itself was changed")
	}
}
