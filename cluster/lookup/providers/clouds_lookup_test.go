package providers

import (
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/cluster/lookup"
)

func TestValidateListsProviders(t *testing.T) {
	c := lookup.Config{Provider: "provider=gce project_name=x", Providers: Clouds()}
	if err := c.Validate(); err != nil {
		t.Error(err)
	}
	c.Provider = "provider=aws label_selector=x"
	err := c.Validate()
	if err == nil || !strings.Contains(err.Error(), "gce, linode, mdns, tencentcloud") || !strings.Contains(err.Error(), "not part of this build") {
		t.Errorf("got %v", err)
	}
}
