package pipeline

import (
	"context"
	"testing"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A listingInstance lists every target as its value says.
type listingInstance struct{ value string }

func (listingInstance) Run(context.Context) error { return nil }
func (listingInstance) Update(textValue) error    { return nil }

func (l listingInstance) FindListing(status.TargetRef) status.Listing {
	return map[string]status.Listing{"relabelled": status.Relabelled, "continued": status.Continued}[l.value]
}

func TestSeriesEndUnlessThePeerMayContinueThem(t *testing.T) {
	kind := component.Of[textValue, component.None]("test.scrape", func(_ component.Env, a textValue) (component.Instance[textValue], error) {
		return listingInstance{a.Value}, nil
	})

	f := func(id, peerConfig string, wantEnded bool) {
		t.Helper()
		peer := New(Config{Kinds: []component.Kind{kind}})
		if err := peer.Load(map[string][]byte{"a": []byte(peerConfig)}); err != nil {
			t.Fatal(err)
		}

		p := New(Config{Ask: func(ctx context.Context, _, id string, request []byte) ([]byte, error) {
			return peer.Answer(ctx, id, "self", request)
		}})
		ended := p.host.findEnded(id, "peer", []status.TargetRef{{Key: 1<<63 + 1}})
		if got := len(ended) == 1 && ended[0] == 1<<63+1; got != wantEnded {
			t.Errorf("%s at %s: got %v", id, peerConfig, ended)
		}
	}

	f("test.scrape.a", ``, true)
	f("test.scrape.a", `test.scrape "b" { value = "relabelled" }`, true)
	f("test.scrape.a", `test.scrape "b" { value = "continued" }`, false)
	f("test.scrape.a", `test.scrape "a" { value = "relabelled" }`, true)
	f("test.scrape.a", `test.scrape "a" { value = "unlisted" }`, false)
	f("foreach.a/foreach_x_1/test.scrape.a", "foreach \"a\" {\n collection = []\n var = \"v\"\n template { }\n}", false)
}
