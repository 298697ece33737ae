package kubeevents

import (
	"bytes"
	"cmp"
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/singleton"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// An eventServer is a transport that returns a list or a stream of changes once, and no events
// otherwise.
type eventServer struct{ list, changes []byte }

func (s *eventServer) RoundTrip(req *http.Request) (*http.Response, error) {
	response := fuzztest.Response{Status: http.StatusOK, ContentType: runtime.ContentTypeJSON}
	switch query := req.URL.Query(); {
	case query.Has("watch"):
		response.Body, s.changes = s.changes, nil
	case query.Get("limit") != "1" && s.list != nil:
		response.Body, s.list = s.list, nil
	default:
		response.Body = []byte(`{"metadata":{"resourceVersion":"1"}}`)
	}
	if bytes.HasPrefix(response.Body, []byte("k8s\x00")) || bytes.HasPrefix(response.Body, []byte{0}) {
		response.ContentType = runtime.ContentTypeProtobuf
	}
	return response.RoundTrip(req)
}

type lineCounter struct{ lines int }

func (c *lineCounter) Append(_ context.Context, entries []logs.Entry) error {
	c.lines += len(entries)
	return nil
}

// countLines runs a source for a second, and returns the number of its lines.
func countLines(t *testing.T, server *eventServer, asJSON bool) int {
	var sink lineCounter
	synctest.Test(t, func(t *testing.T) {
		client, err := kubernetes.NewForConfig(&rest.Config{Host: "http://127.0.0.1", Transport: server})
		if err != nil {
			t.Fatal(err)
		}
		share := singleton.Config{Self: "a", View: cell.New(owner.Alone("a"))}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := New(Config{Settings: Settings{Client: client, JSON: asJSON, Next: &sink, Share: share}, Disk: vfs.NewMem(), Dir: "data"}).Run(ctx); err != nil {
			t.Error(err)
		}
	})
	return sink.lines
}

// The input is used as a list, as a stream of changes, and as the position from a peer.
func FuzzEventsAndPosition(f *testing.F) {
	klog.SetLogger(logr.Discard())
	f.Cleanup(klog.ClearLogger)
	const event = `{"apiVersion":"v1","kind":"Event","metadata":{"resourceVersion":"2"},"involvedObject":{"namespace":"a","name":"b"},"message":"m","count":2,
"lastTimestamp":"2020-01-01T00:00:00Z","series":{"lastObservedTime":"2020-01-02T00:00:00.000000Z"}}`
	list := []byte(`{"apiVersion":"v1","kind":"EventList","metadata":{"resourceVersion":"2"},"items":[` + event + `]}`)
	decoded, _, decodeErr := scheme.Codecs.UniversalDeserializer().Decode(list, nil, nil)
	binaryList, encodeErr := runtime.Encode(protobuf.NewSerializer(scheme.Scheme, scheme.Scheme), decoded)
	if err := cmp.Or(decodeErr, encodeErr); err != nil {
		f.Fatal(err)
	}
	seeds := [][]byte{list, binaryList, []byte(`{"type":"ADDED","object":` + event + `}`), cursor{Version: 2, Time: time.Unix(1, 0).UTC()}.encode()}
	for _, seed := range seeds {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		fuzztest.CheckAllocation(t, len(input), func() {
			position := decodeCursor(input)
			position.encode() // a node passes the position on to the next one
			results := countLines(t, &eventServer{list: input}, true) + countLines(t, &eventServer{changes: input}, false)
			for _, seed := range seeds {
				if bytes.Equal(input, seed) && results == 0 && position.Version == 0 {
					t.Error("the valid input gives no result")
				}
			}
		})
	})
}
