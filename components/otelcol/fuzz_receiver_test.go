package otelcol

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/memory/memorytest"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/pipeline"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// fuzzMarker is the text of a valid message that follows an input. Its arrival shows that the
// receiver has finished the input and still works.
const fuzzMarker = "fuzz-marker"

// maxFuzzDatagram is the largest datagram that loopback carries on every platform.
const maxFuzzDatagram = 9000

// A fuzzedNode is a running pipeline whose receivers get fuzzed input over loopback.
type fuzzedNode struct {
	log     fuzztest.PanicLog
	client  http.Client
	markers chan struct{}
}

// startFuzzedNode runs a configuration, in which OUT is a consumer and a semicolon ends a line.
func startFuzzedNode(f *testing.F, format string, args ...any) *fuzzedNode {
	n := &fuzzedNode{markers: make(chan struct{}, 1), client: http.Client{Transport: &http.Transport{}, Timeout: waitTimeout}}
	sink := kinds.Of[struct{}, consumerExports]("test.encoder", func(env kinds.Env, _ struct{}) (kinds.Instance[struct{}], error) {
		e := encodingSink{otel.NewGate(env.ID), n.markers}
		env.Export(consumerExports{Consumer{e.gate}})
		return e, nil
	})
	p := pipeline.New(pipeline.Config{
		Kinds: append(Kinds(), sink), Memory: memory.NewBudget(memory.Config{Limit: 1 << 30, Heap: &memorytest.Heap{}}),
		Env: kinds.Env{Dir: f.TempDir(), Log: n.log.NewLogger(), Registry: prometheus.NewRegistry(), Drain: 50 * time.Millisecond},
	})
	text := strings.NewReplacer("OUT", "test.encoder.end.input", "; ", "\n").Replace(fmt.Sprintf(format, args...) + `; test.encoder "end" { }`)
	if err := p.Load(map[string][]byte{"test.alloy": []byte(text)}); err != nil {
		f.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- p.Run(ctx) }()
	f.Cleanup(func() {
		n.client.CloseIdleConnections()
		cancel()
		if err := <-done; err != nil {
			f.Error(err)
		}
	})
	return n
}

// An encodingSink encodes its input as an exporter does, and signals each fuzzMarker in it.
type encodingSink struct {
	gate    *otel.Gate
	markers chan struct{}
}

func (e encodingSink) Run(ctx context.Context) error {
	e.gate.Open(otel.Input{
		Metrics: func(_ context.Context, d pmetric.Metrics) error {
			return e.findMarker(new(pmetric.ProtoMarshaler).MarshalMetrics(d))
		},
		Logs: func(_ context.Context, d plog.Logs) error {
			return e.findMarker(new(plog.ProtoMarshaler).MarshalLogs(d))
		},
		Traces: func(_ context.Context, d ptrace.Traces) error {
			return e.findMarker(new(ptrace.ProtoMarshaler).MarshalTraces(d))
		},
	})
	<-ctx.Done()
	e.gate.Close()
	return nil
}

func (encodingSink) Update(struct{}) error { return nil }

func (e encodingSink) findMarker(encoded []byte, err error) error {
	if bytes.Contains(encoded, []byte(fuzzMarker)) {
		select {
		case e.markers <- struct{}{}:
		default:
		}
	}
	return err
}

// waitForListener calls send until the marker that it sends arrives.
func (n *fuzzedNode) waitForListener(f *testing.F, send func() error) {
	f.Helper()
	select {
	case <-n.markers: // a late one of the previous listener
	default:
	}
	for deadline := time.Now().Add(waitTimeout); ; {
		err := send()
		select {
		case <-n.markers:
			return
		case <-time.After(20 * time.Millisecond):
		}
		if time.Now().After(deadline) {
			f.Fatalf("the receiver does not accept a valid message: %v", err)
		}
	}
}

// check calls send, and fails the test for its error, a high cost or a recovered panic.
func (n *fuzzedNode) check(t *testing.T, inputBytes int, send func() error) {
	t.Helper()
	fuzztest.CheckCost(t, inputBytes, func() {
		if err := send(); err != nil {
			t.Error(err)
		}
	})
	n.log.Check(t)
}

func (n *fuzzedNode) post(url, contentType, encoding string, body []byte) error {
	header := http.Header{"Content-Type": {contentType}}
	if encoding != "" {
		header.Set("Content-Encoding", encoding)
	}
	return postAndDiscard(&n.client, url, header, body)
}

// postAndDiscard returns an error if the request gets no response. Any status is a valid response.
func postAndDiscard(client *http.Client, url string, header http.Header, body []byte) error {
	req, err := http.NewRequest(http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header = header
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

// dialGRPC returns a function that calls a method with an encoded message. That function returns
// an error if the call gets no response.
func dialGRPC(f *testing.F, addr string) func(method string, message []byte) error {
	conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { conn.Close() })
	return func(method string, message []byte) error {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		request := &emptypb.Empty{}
		request.ProtoReflect().SetUnknown(message)
		err := conn.Invoke(ctx, method, request, &emptypb.Empty{}, grpc.WaitForReady(true))
		if code := status.Code(err); code != codes.Unavailable && code != codes.DeadlineExceeded {
			return nil
		}
		return err
	}
}

// sendStream sends data over a new connection, and waits until the receiver closes it.
func sendStream(addr string, data []byte) error {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(waitTimeout))
	// The receiver may reset the connection after invalid data, so only a timeout is an error.
	_, _ = conn.Write(data)
	_ = conn.(*net.TCPConn).CloseWrite()
	_, err = io.Copy(io.Discard, conn)
	if netErr, ok := err.(net.Error); ok && netErr.Timeout() {
		return err
	}
	return nil
}

// newUDPFormat returns a format that sends marker after each datagram, and waits for its arrival.
func (n *fuzzedNode) newUDPFormat(f *testing.F, addr string, seed, marker []byte) fuzzedFormat {
	to, err := net.ResolveUDPAddr("udp", addr)
	if err != nil {
		f.Fatal(err)
	}
	// A socket that is not connected gets no errors for the datagrams before the receiver's start.
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { conn.Close() })
	n.waitForListener(f, func() error { _, err := conn.WriteTo(marker, to); return err })
	return fuzzedFormat{seed, func(datagram []byte) error {
		select {
		case <-n.markers: // a marker inside an earlier input
		default:
		}
		for _, d := range [][]byte{datagram[:min(len(datagram), maxFuzzDatagram)], marker} {
			if _, err := conn.WriteTo(d, to); err != nil {
				return err
			}
		}
		select {
		case <-n.markers:
			return nil
		case <-time.After(waitTimeout):
			return fmt.Errorf("the valid datagram after the input has not arrived in %s", waitTimeout)
		}
	}}
}
