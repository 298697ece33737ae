package e2e

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/logs/kafka/kafkatest"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

func TestKafkaLogsInWithTokens(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	issuer := fx.host + ":28200"
	defer fx.serve(issuer, http.HandlerFunc(issueToken)).Close()
	startBroker := func(want string) string {
		b, token := kafkatest.StartBroker(t, kfake.SeedTopics(1, "otlp_logs")), cell.New("")
		b.AcceptTokens(token.Set)
		b.Connect().ProduceValues("otlp_logs", "line")
		t.Cleanup(func() {
			if got, _ := base64.RawURLEncoding.DecodeString(token.Load()); !regexp.MustCompile(want).Match(got) {
				t.Errorf("got the token %q, want %s", got, want)
			}
		})
		return b.Address
	}
	receiveWith := func(label, broker, sasl string) string {
		return fmt.Sprintf(`
			otelcol.receiver.kafka %q {
				brokers        = [%q]
				initial_offset = "earliest"
				encoding       = "text"
				authentication {
					sasl { %s }
				}
				output { logs = [otelcol.exporter.debug.out.input] }
			}`, label, broker, sasl)
	}
	d := fx.newDivvy()
	d.env = []string{
		"AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret", "AWS_EC2_METADATA_DISABLED=true",
		"AZURE_TOKEN_CREDENTIALS=ManagedIdentityCredential", "IDENTITY_ENDPOINT=http://" + issuer, "IDENTITY_HEADER=secret",
	}
	d.configure(fmt.Sprintf(`
		loki.echo "out" { }
		otelcol.exporter.debug "out" { }
		otelcol.auth.oauth2 "login" {
			client_id     = "divvy"
			client_secret = "secret"
			token_url     = "http://%s"
			scopes        = ["kafka"]
		}
		loki.source.kafka "azure" {
			brokers    = [%q]
			topics     = ["otlp_logs"]
			forward_to = [loki.echo.out.receiver]
			authentication {
				type = "sasl"
				sasl_config {
					mechanism = "OAUTHBEARER"
					oauth_config {
						token_provider = "azure"
						scopes         = ["https://hubs.example/.default"]
					}
				}
			}
		}`, issuer, startBroker("^https://hubs.example$")) +
		receiveWith("oauth2", startBroker("^kafka$"), `mechanism = "OAUTHBEARER"
			oauthbearer_token_source = otelcol.auth.oauth2.login.handler`) +
		receiveWith("msk", startBroker("Credential=key.*eu-west-1.*Signature="), `mechanism = "AWS_MSK_IAM_OAUTHBEARER"
			aws_msk { region = "eu-west-1" }`))
	d.start()
	for _, id := range []string{"loki.source.kafka.azure", "otelcol.receiver.kafka.oauth2", "otelcol.receiver.kafka.msk"} {
		d.awaitForwarded(id, func() int { return 1 })
	}
	d.stop()
}

// issueToken responds to OAuth 2.0 and to a managed identity of Azure. The token is the scope in Base64.
func issueToken(w http.ResponseWriter, r *http.Request) {
	token := base64.RawURLEncoding.EncodeToString([]byte(r.FormValue("scope") + r.FormValue("resource")))
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"access_token": %q, "token_type": "Bearer", "expires_on": "%d"}`, token, time.Now().Add(time.Hour).Unix())
}
