package otelcol

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/divvy-collector/divvy/otel/wire"
)

func TestGRPCReceiversRequireTheirPassword(t *testing.T) {
	f := func(kind, arguments, method string) {
		t.Run(kind, func(t *testing.T) {
			b := newBackend(t)
			startNode(t, t.TempDir(), b.buildConfig("", "", `otelcol.auth.basic "x" { username = "u"; password = "p" }
				otelcol.receiver.`+kind+` "x" { `+arguments+`; output { traces = OUT } }`))

			conn, err := grpc.NewClient(b.in.(string), grpc.WithTransportCredentials(insecure.NewCredentials()))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
			defer cancel()

			for header, want := range map[string]codes.Code{"": codes.Unauthenticated, "Basic dTp4": codes.Unauthenticated, "Basic dTpw": codes.OK} {
				ctx := metadata.AppendToOutgoingContext(ctx, "authorization", header)
				err := conn.Invoke(ctx, method, &emptypb.Empty{}, &emptypb.Empty{}, grpc.WaitForReady(true))
				if status.Code(err) != want {
					t.Errorf("%q gets %v; want %s", header, err, want)
				}
			}
		})
	}
	const listener = `grpc { endpoint = IN; auth = otelcol.auth.basic.x.handler }`
	f("otlp", listener, wire.Traces.Method())
	f("jaeger", "protocols { "+listener+" }", "/jaeger.api_v2.CollectorService/PostSpans")
}
