package extra

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/divvy-collector/divvy/base/kafkalogin"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/components/loki/lokitest"
	"github.com/divvy-collector/divvy/logs/kafka/kafkatest"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/testcert"
)

func TestKafkaLogsInOverTLSAfterThePasswordIsCorrected(t *testing.T) {
	cert := testcert.New("kafka")
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		t.Run(mechanism, func(t *testing.T) {
			b := kafkatest.StartBroker(t, kfake.SeedTopics(1, "logs"), kfake.TLS(cert.NewServerConfig()), kfake.EnableSASL(), kfake.Superuser(mechanism, "u", "right"))
			login, _ := kafkalogin.NewPassword(mechanism, "u", "right")
			b.Connect(kgo.SASL(login), kgo.DialTLSConfig(cert.NewClientConfig())).ProduceValues("logs", "a line")
			const body = `
				brokers    = [broker]
				topics     = ["logs"]
				labels     = {job = "k"}
				forward_to = [sink]
				authentication {
					type = "sasl"
					sasl_config {
						mechanism = mechanism
						user      = "u"
						password  = password
						use_tls   = true
						tls_config { ca_pem = ca }
					}
				}`
			sink := &lokitest.TextSink{}
			vars := map[string]any{"broker": b.Address, "sink": loki.Receiver{Sink: sink}, "mechanism": mechanism, "password": "wrong", "ca": string(cert.CertPEM)}
			source := lokitest.StartComponent(t, SourceKafka(), body, vars)
			lokitest.WaitFor(t, "unhealthy", func() bool { h, _ := source.Health(); return h.State == component.Unhealthy })
			vars["password"] = "right"
			source.Update(body, vars)
			lokitest.WaitFor(t, "the line", func() bool { return slices.Equal(sink.Lines(), []string{`{job="k"} a line`}) })
			source.AwaitHealthy()
		})
	}
}
