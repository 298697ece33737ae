package remote

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
)

// ProveAzureIdentity returns a token of the machine's managed identity for a resource, and
// the names by which Vault looks up the machine.
func (e awsEndpoints) ProveAzureIdentity(ctx context.Context, resource string) (map[string]string, error) {
	var identity struct {
		Token string `json:"access_token"`
	}
	err := e.decodeAzureMetadata(ctx, "identity/oauth2/token", url.Values{"resource": {resource}}, &identity)
	if err == nil {
		identity.Token, err = requireToken(identity.Token)
	}
	if err != nil {
		return nil, fmt.Errorf("get a token of the managed identity: %w", err)
	}

	var instance struct {
		Compute struct{ Name, VMScaleSetName, SubscriptionID, ResourceGroupName string }
	}
	if err := e.decodeAzureMetadata(ctx, "instance", url.Values{}, &instance); err != nil {
		return nil, fmt.Errorf("get the instance metadata: %w", err)
	}

	vm := instance.Compute
	return map[string]string{
		"jwt":                 identity.Token,
		"vm_name":             vm.Name,
		"vmss_name":           vm.VMScaleSetName,
		"subscription_id":     vm.SubscriptionID,
		"resource_group_name": vm.ResourceGroupName,
	}, nil
}

func (e awsEndpoints) decodeAzureMetadata(ctx context.Context, path string, query url.Values, to any) error {
	query.Set("api-version", "2021-05-01")
	body, err := e.getMetadata(ctx, "/metadata/"+path+"?"+query.Encode(), http.Header{"Metadata": {"true"}})
	if err != nil {
		return err
	}
	return json.Unmarshal(body, to)
}
