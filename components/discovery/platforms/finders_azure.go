package platforms

import (
	"errors"
	"reflect"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/azure"

	"github.com/divvy-collector/divvy/components/args"
)

// Azure finds virtual machines of Azure.
type Azure struct {
	Environment     string        `alloy:"environment,attr,optional"`
	Port            int           `alloy:"port,attr,optional"`
	SubscriptionID  string        `alloy:"subscription_id,attr,optional"`
	ResourceGroup   string        `alloy:"resource_group,attr,optional"`
	RefreshInterval time.Duration `alloy:"refresh_interval,attr,optional"`

	// Exactly one authentication method must be set.
	OAuth            *azureOAuth    `alloy:"oauth,block,optional"`
	ManagedIdentity  *azureIdentity `alloy:"managed_identity,block,optional"`
	SDK              *azureSDK      `alloy:"sdk_auth,block,optional"`
	WorkloadIdentity *struct{}      `alloy:"workload_identity,block,optional"`

	TLS  args.TLS           `alloy:"tls_config,block,optional"`
	HTTP transportArguments `alloy:",squash"`
}

type azureOAuth struct {
	ClientID     string            `alloy:"client_id,attr"`
	TenantID     string            `alloy:"tenant_id,attr"`
	ClientSecret alloytypes.Secret `alloy:"client_secret,attr"`
}

type azureIdentity struct {
	ClientID string `alloy:"client_id,attr"`
}

type azureSDK struct {
	TenantID string `alloy:"tenant_id,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *Azure) SetToDefault() {
	*a = Azure{
		Environment:     "AzurePublicCloud",
		Port:            80,
		RefreshInterval: 5 * time.Minute,
		HTTP:            defaultTransportArguments(),
	}
}

// Validate checks the arguments.
func (a *Azure) Validate() error { return validateArguments(*a, a.HTTP.withTLS(a.TLS)) }

func (a Azure) buildConfig() (discovery.Config, error) {
	var settings map[string]any
	methods := 0
	use := func(method string, block any) {
		if v := reflect.ValueOf(block); !v.IsNil() {
			methods++
			settings = collectFields(v.Elem())
			settings["authentication_method"] = method
		}
	}

	use("OAuth", a.OAuth)
	use("ManagedIdentity", a.ManagedIdentity)
	use("SDK", a.SDK)
	use("WorkloadIdentity", a.WorkloadIdentity)
	if methods != 1 {
		return nil, errors.New("set one of the blocks oauth, managed_identity, sdk_auth and workload_identity")
	}

	settings["environment"] = a.Environment
	settings["port"] = a.Port
	settings["subscription_id"] = a.SubscriptionID
	settings["resource_group"] = a.ResourceGroup
	settings["refresh_interval"] = a.RefreshInterval.String()
	return loadSettings(settings, new(azure.SDConfig), a.HTTP.withTLS(a.TLS))
}
