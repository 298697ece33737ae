package otelcol

import (
	"net/http"
	"os"
	"testing"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/sigv4authextension"
	"go.opentelemetry.io/collector/component"
	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func TestSigV4SignsWithEachKindOfCredentials(t *testing.T) {
	server := fuzztest.StartSTS(t)
	send := func(role sigv4authextension.AssumeRole) error {
		s := signer{cfg: sigv4authextension.Config{Region: "eu-west-1", Service: "aps", AssumeRole: role}}
		s.set.ID, s.set.Logger = component.NewID(newSigV4Factory().Type()), zap.NewNop()
		transport, err := s.RoundTripper(fuzztest.Response{Status: http.StatusOK})
		if err != nil {
			return err
		}
		resp, err := (&http.Client{Transport: transport}).Get(server.URL)
		if err != nil {
			return err
		}
		return resp.Body.Close()
	}
	f := func(role sigv4authextension.AssumeRole) {
		t.Helper()
		if err := send(role); err != nil {
			t.Errorf("valid response: %v", err)
		}
	}
	f(sigv4authextension.AssumeRole{})
	f(sigv4authextension.AssumeRole{ARN: fuzztest.RoleARN})
	f(sigv4authextension.AssumeRole{ARN: fuzztest.RoleARN, WebIdentityTokenFile: os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE")})
}
