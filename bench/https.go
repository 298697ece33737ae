package main

import (
	"path/filepath"

	"github.com/divvy-collector/divvy/testkit/testbed"
	"github.com/divvy-collector/divvy/testkit/testcert"
)

const testbedTLSAddr = "127.0.0.1:12395"

// describeHTTPS returns the server for HTTPS that s needs, if any.
func (s scenario) describeHTTPS() testbed.HTTPS {
	if !s.https {
		return testbed.HTTPS{}
	}
	return testbed.HTTPS{Addr: testbedTLSAddr, Dir: s.credentials}
}

// receiverURL returns the URL of the receiver without a path.
func (s scenario) receiverURL() string {
	if s.https {
		return "https://" + testbedTLSAddr
	}
	return s.testbedURL()
}

// victoriaCredentialArgs returns the flags that vmagent and vlagent need for the receiver.
func (s scenario) victoriaCredentialArgs() []string {
	if !s.https {
		return nil
	}
	return []string{
		"-remoteWrite.tlsCAFile=" + filepath.Join(s.credentials, "ca.pem"),
		"-remoteWrite.bearerTokenFile=" + filepath.Join(s.credentials, "token"),
	}
}

// credentialTemplates are parts of all configurations. Their arguments are files, as in a pod.
const credentialTemplates = `{{define "alloy credentials"}}{{if .HTTPS}}
    bearer_token_file = "{{.Credentials}}/token"
    tls_config {
      ca_file     = "{{.Credentials}}/ca.pem"
      server_name = "` + testcert.ServerName + `"
    }
{{- end}}{{end}}{{define "yaml credentials"}}{{if .HTTPS}}
    bearer_token_file: {{.Credentials}}/token
    tls_config:
      ca_file: {{.Credentials}}/ca.pem
      server_name: ` + testcert.ServerName + `
{{- end}}{{end}}`
