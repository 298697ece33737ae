package fuzztest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// RoleARN is a role that the server of StartSTS accepts.
const RoleARN = "arn:aws:iam::123456789012:role/test"

// StartSTS starts a Server for all services of AWS, and sets the environment so that the SDK uses
// only that server and gets its credentials from a web identity. The routes 0 and 1 are
// AssumeRoleWithWebIdentity and AssumeRole, and each returns its name as the access key.
func StartSTS(t testing.TB, routes ...Route) *Server {
	var all []Route
	for _, operation := range []string{"AssumeRoleWithWebIdentity", "AssumeRole"} {
		all = append(all, Route{Pattern: "Action=" + operation + "&", Body: fmt.Sprintf(`<R><%sResult><Credentials><AccessKeyId>%[1]s</AccessKeyId>
<SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration></Credentials>
<AssumedRoleUser><Arn>%s</Arn></AssumedRoleUser><PackedPolicySize>1</PackedPolicySize></%[1]sResult></R>`, operation, RoleARN)})
	}
	server := StartServer(t, append(all, routes...)...)
	server.DisableKeepAlives = true // each client of the SDK has its own transport

	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("token"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "") // restores the variable when the test ends
			_ = os.Unsetenv(name)
		}
	}
	for name, value := range map[string]string{
		// The client for a web identity ignores the first variable, and would use the real STS.
		"AWS_ENDPOINT_URL": server.URL, "AWS_ENDPOINT_URL_STS": server.URL,
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
		"AWS_REGION": "eu-west-1", "AWS_MAX_ATTEMPTS": "1", "AWS_ROLE_ARN": RoleARN, "AWS_WEB_IDENTITY_TOKEN_FILE": token,
	} {
		t.Setenv(name, value)
	}
	return server
}
