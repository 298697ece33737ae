package remote

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"
)

// signedTokenLifetime is below the 15 minutes that a role of Vault accepts by default.
const signedTokenLifetime = 10 * time.Minute

// ProveGCEInstance returns the instance's identity token for a role of a Vault server.
func (e awsEndpoints) ProveGCEInstance(ctx context.Context, server, role string) (map[string]string, error) {
	query := url.Values{"audience": {server + "/vault/" + role}, "format": {"full"}}
	body, err := e.getMetadata(ctx, "/computeMetadata/v1/instance/service-accounts/default/identity?"+query.Encode(), http.Header{"Metadata-Flavor": {"Google"}})
	var token string
	if err == nil {
		token, err = requireToken(string(body))
	}
	if err != nil {
		return nil, fmt.Errorf("get the identity token of the instance: %w", err)
	}
	return map[string]string{"jwt": token}, nil
}

// ProveGCPServiceAccount returns a token for a role that Google has signed with the key of a
// service account. The Application Default Credentials authorize the request.
func (e awsEndpoints) ProveGCPServiceAccount(ctx context.Context, account, role string) (map[string]string, error) {
	if deadline, ok := ctx.Deadline(); ok { // the library requests access tokens without the context
		ctx = context.WithValue(ctx, oauth2.HTTPClient, &http.Client{Timeout: max(time.Until(deadline), time.Nanosecond)})
	}

	client, err := google.DefaultClient(ctx, "https://www.googleapis.com/auth/cloud-platform")
	if err != nil {
		return nil, fmt.Errorf("find Google credentials: %w", err)
	}

	token, err := e.signToken(ctx, client, account, role)
	if err != nil {
		return nil, fmt.Errorf("sign a token as %s: %w", account, err)
	}
	return map[string]string{"jwt": token}, nil
}

func (e awsEndpoints) signToken(ctx context.Context, client *http.Client, account, role string) (string, error) {
	// Strings and numbers are always encodable.
	claims, _ := json.Marshal(map[string]any{"sub": account, "aud": "vault/" + role, "exp": time.Now().Add(signedTokenLifetime).Unix()})
	body, _ := json.Marshal(map[string]string{"payload": string(claims)})

	target := e.IAMCredentials + "/v1/projects/-/serviceAccounts/" + url.PathEscape(account) + ":signJwt"
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Header.Set("Content-Type", "application/json")

	if body, err = sendRequest(client, req); err != nil {
		return "", err
	}

	var response struct{ SignedJWT string }
	if err := json.Unmarshal(body, &response); err != nil {
		return "", err
	}
	return requireToken(response.SignedJWT)
}
