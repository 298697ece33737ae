package remotecfg

import (
	"errors"
	"log/slog"
	"net/http"
	"testing"

	collectorv1 "github.com/grafana/alloy-remote-config/api/gen/proto/go/collector/v1"
	"github.com/grafana/alloy-remote-config/api/gen/proto/go/collector/v1/collectorv1connect"
	"google.golang.org/protobuf/proto"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// The configuration in a response has its own target, FuzzLoad of package pipeline.
func FuzzResponse(f *testing.F) {
	message, err := proto.Marshal(&collectorv1.GetConfigResponse{Content: "logging { }", Hash: "1"})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(false, message)
	f.Add(true, []byte(`{"code":"not_found","message":"unknown","details":[{"type":"a.B","value":"CgFh","debug":{}}]}`))
	f.Fuzz(func(t *testing.T, isError bool, body []byte) {
		response := fuzztest.Response{Status: http.StatusOK, ContentType: "application/proto", Body: body}
		if isError {
			response.Status, response.ContentType = http.StatusNotFound, "application/json"
		}
		loaded := false
		load := func(string) error {
			loaded = true
			return errors.New("invalid") // prevents writes to the Store
		}
		s := &Server{URL: "http://127.0.0.1", Client: &http.Client{Transport: response}}
		c := &pollSession{
			Follower: New(Store{}, load, slog.New(slog.DiscardHandler)), server: s, registered: true,
			client: collectorv1connect.NewCollectorServiceClient(s.Client, s.URL),
		}
		fuzztest.CheckAllocation(t, len(body), func() {
			if err := c.pollOnce(t.Context()); (isError && err == nil) || (err != nil && loaded) {
				t.Errorf("status %d: the error is %v, and loaded is %t", response.Status, err, loaded)
			}
		})
	})
}
