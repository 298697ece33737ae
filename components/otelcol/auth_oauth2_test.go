package otelcol

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// A revokingServer accepts traces with any token but the first.
type revokingServer struct {
	ptraceotlp.UnimplementedGRPCServer
	accepted recorder
}

func (s *revokingServer) Export(ctx context.Context, _ ptraceotlp.ExportRequest) (ptraceotlp.ExportResponse, error) {
	token := strings.Join(metadata.ValueFromIncomingContext(ctx, "authorization"), "")
	if token == "Bearer 1" {
		return ptraceotlp.NewExportResponse(), status.Error(codes.Unauthenticated, "revoked")
	}

	s.accepted.add(token)
	return ptraceotlp.NewExportResponse(), nil
}

func TestARevokedTokenIsReplacedOverGRPC(t *testing.T) {
	var tokens atomic.Int64
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token": "%d", "token_type": "Bearer"}`, tokens.Add(1))
	}))
	t.Cleanup(issuer.Close)

	receiver := &revokingServer{}
	services := grpc.NewServer()
	ptraceotlp.RegisterGRPCServer(services, receiver)
	server := httptest.NewUnstartedServer(services)
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)

	in := reserveAddrs(t, 1)[0]
	config := fmt.Sprintf(`
		otelcol.auth.oauth2 "x" { client_id = "a"; client_secret = "b"; token_url = %q }
		otelcol.receiver.otlp "x" { http { endpoint = %q }; output { traces = [otelcol.exporter.otlp.x.input] } }
		otelcol.exporter.otlp "x" {
			client { endpoint = %q; auth = otelcol.auth.oauth2.x.handler; tls { insecure_skip_verify = true } }
			retry_on_failure { initial_interval = "10ms" }
		}`, issuer.URL, in, server.Listener.Addr())
	startNode(t, t.TempDir(), strings.ReplaceAll(config, "; ", "\n"))

	postJSON(t, in, "traces", checkoutTrace)
	receiver.accepted.await(t, "Bearer 2")
}
