package remotewrite

import (
	"strings"

	"github.com/prometheus/prometheus/storage/remote/azuread"

	"github.com/divvy-collector/divvy/deliver/account"
)

// describeAccount returns the settings that tell the receiver whose samples it gets.
func (e Endpoint) describeAccount() account.Account {
	a := account.DescribeHTTP(e.URL, e.Headers, e.HTTP)

	// The header that tenant_header names selects the tenant, whatever it is called.
	tenantHeader := account.DescribeHeader(e.TenantHeader, "").Name
	for i, s := range a {
		if strings.EqualFold(s.Name, tenantHeader) {
			a[i].Class = account.Tenant
			a[i].MayNameNode = false
		}
	}
	a = append(a, account.Setting{Name: "tenant_header", Class: account.Tenant, Value: e.TenantHeader})

	if s := e.SigV4; s != nil {
		a = append(a,
			account.Setting{Name: "sigv4 > access_key", Class: account.Token, Value: s.AccessKey},
			account.Setting{Name: "sigv4 > profile", Class: account.User, Value: s.Profile},
			account.Setting{Name: "sigv4 > role_arn", Class: account.User, Value: s.RoleARN},
			account.Setting{Name: "sigv4 > external_id", Class: account.Token, Value: s.ExternalID},
		)
	}
	if e.AzureAD != nil {
		client, tenant := findAzureIDs(e.AzureAD)
		a = append(a,
			account.Setting{Name: "client_id of azuread", Class: account.User, Value: client},
			account.Setting{Name: "tenant_id of azuread", Class: account.User, Value: tenant},
		)
	}
	if g := e.GoogleIAM; g != nil {
		a = append(a, account.Setting{Name: "google_iam > credentials_file", Class: account.Token, File: g.CredentialsFile})
	}
	return a
}

func findAzureIDs(c *azuread.AzureADConfig) (client, tenant string) {
	switch {
	case c.ManagedIdentity != nil:
		return c.ManagedIdentity.ClientID, ""
	case c.WorkloadIdentity != nil:
		return c.WorkloadIdentity.ClientID, c.WorkloadIdentity.TenantID
	case c.OAuth != nil:
		return c.OAuth.ClientID, c.OAuth.TenantID
	case c.SDK != nil:
		return "", c.SDK.TenantID
	}
	return "", ""
}
