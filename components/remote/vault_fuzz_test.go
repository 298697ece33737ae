package remote

import (
	"net/http"
	"testing"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func FuzzVaultResponse(f *testing.F) {
	f.Add(false, []byte(`{"auth":{"client_token":"t","lease_duration":60,"renewable":true},"data":{"ttl":60,"renewable":true,"secret_id":"s","data":{"a":"b"}}}`))
	f.Add(true, []byte(`{"errors":["no such path"]}`))
	f.Fuzz(func(t *testing.T, isError bool, body []byte) {
		response := fuzztest.Response{Status: http.StatusOK, Body: body}
		if isError {
			response.Status = http.StatusNotFound
		}
		c := &vaultClient{http: &http.Client{Transport: response}, server: "http://127.0.0.1"}
		fuzztest.CheckAllocation(t, len(body), func() {
			_, lookUpErr := c.lookUpToken(t.Context(), "t")
			_, unwrapErr := c.appRoleSecret(t.Context(), vaultAppRole{Wrapped: true})
			_, secretErr := c.readSecret(t.Context(), vaultToken{}, vaultArguments{Path: "secret/a"})
			token, renewErr := c.renewToken(t.Context(), vaultToken{Renewable: true})
			if isError && (lookUpErr == nil || unwrapErr == nil || secretErr == nil || renewErr == nil) {
				t.Error("a response with the status 404 is accepted")
			}
			if renewErr == nil && token.Text == "" {
				t.Error("the renewed token is empty")
			}
		})
	})
}
