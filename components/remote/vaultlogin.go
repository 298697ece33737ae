package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/divvy-collector/divvy/base/httpauth"
)

// The code in vaultlogin*.go obtains the proof of identity that Vault's auth methods for AWS, Azure
// and Google Cloud verify. Each method returns the fields of a login request, which the
// caller sends to Vault. The caller's context limits the duration of all requests.
//
// The AWS SDK and Google's OAuth library find credentials in their usual places.

// awsEndpoints are the base URLs of the services that issue proofs.
type awsEndpoints struct {
	Metadata       string // instance metadata service of Azure and Compute Engine
	IAMCredentials string // Google's service that signs tokens for service accounts
}

// defaultAWSEndpoints returns the endpoints that the clouds document.
func defaultAWSEndpoints() awsEndpoints {
	return awsEndpoints{Metadata: "http://169.254.169.254", IAMCredentials: "https://iamcredentials.googleapis.com"}
}

// maxResponseBytes limits a response. Real responses have a few kilobytes.
const maxResponseBytes = 1 << 20

// getMetadata returns a document of the metadata service, which is not reachable through a proxy.
func (e awsEndpoints) getMetadata(ctx context.Context, path string, header http.Header) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, e.Metadata+path, nil)
	if err != nil {
		return nil, err
	}
	req.Header = header
	return sendRequest(&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, CheckRedirect: httpauth.CheckRedirect}, req)
}

// sendRequest returns the body of a successful response.
func sendRequest(c *http.Client, req *http.Request) ([]byte, error) {
	resp, err := c.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %.300s", resp.Status, body)
	}
	return body, err
}

// requireToken removes the white space around a token, and rejects an empty token.
func requireToken(token string) (string, error) {
	token = strings.TrimSpace(token)
	if token == "" {
		return "", errors.New("the response has no token")
	}
	return token, nil
}
