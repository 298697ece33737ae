package push

import (
	"bytes"
	"errors"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pushv1 "github.com/grafana/pyroscope/api/gen/proto/go/push/v1"
	typesv1 "github.com/grafana/pyroscope/api/gen/proto/go/types/v1"
	"github.com/prometheus/prometheus/model/labels"
	"google.golang.org/protobuf/proto"

	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/profiles"
)

// The message is byte-identical to the output of the API's generated code.
func TestEncodePushMatchesGeneratedCode(t *testing.T) {
	f := func(id, raw string, lset ...string) {
		t.Helper()
		set := labels.FromStrings(lset...)
		series := &pushv1.RawProfileSeries{Samples: []*pushv1.RawSample{{ID: id, RawProfile: []byte(raw)}}}
		set.Range(func(l labels.Label) {
			series.Labels = append(series.Labels, &typesv1.LabelPair{Name: l.Name, Value: l.Value})
		})
		want, err := proto.MarshalOptions{Deterministic: true}.Marshal(&pushv1.PushRequest{Series: []*pushv1.RawProfileSeries{series}})
		if err != nil {
			t.Fatal(err)
		}
		got := encodePush(profiles.Profile{ID: id, Raw: []byte(raw)}, set)
		if !bytes.Equal(got, want) {
			t.Errorf("%s: got %.200x; want %.200x", set, got, want)
		}
		if len(got) != cap(got) {
			t.Errorf("%d bytes were allocated for %d", cap(got), len(got))
		}
	}
	f("id", "raw", "a", "b")
	f("id", strings.Repeat("x", 1<<20), "__name__", "memory", "service_name", "shop")
	f(strings.Repeat("i", 200), "r", "a", strings.Repeat("v", 300))
}

// The server validates label names, so every label that can be encoded arrives unchanged.
func TestOnlyUnencodableLabelsAreRejected(t *testing.T) {
	f := func(name, value, push, ingest string) {
		t.Helper()
		lset := labels.FromStrings("service_name", "shop", name, value)
		for _, api := range []struct {
			ingest *profiles.Ingest
			want   string
		}{{nil, push}, {&profiles.Ingest{}, ingest}} {
			r, err := encodeRecord(profiles.Profile{Labels: lset, Raw: []byte("raw"), Ingest: api.ingest}, nil)
			if api.want != "" {
				if !errors.Is(err, profiles.ErrLabels) || !strings.Contains(err.Error(), api.want) {
					t.Errorf("%q=%q, ingest %v: got %v; want %q", name, value, api.ingest != nil, err, api.want)
				}
				continue
			}
			if err != nil {
				t.Errorf("%q=%q, ingest %v: rejected: %v", name, value, api.ingest != nil, err)
				continue
			}
			if got := labelsOf(t, r); got[name] != value {
				t.Errorf("%q=%q, ingest %v: arrives as %q", name, value, api.ingest != nil, got)
			}
		}
	}
	f("größe", "übergroß", "", "")
	f("環境", "本番", "", "")
	f("a-b", "x", "", "")
	f("k8s.pod/name of it", "x", "", "")
	f("a=b", "x", "", "cannot carry")
	f("a,b", "x", "", "cannot carry")
	f("a{b", "x", "", "cannot carry")
	f("a\xffb", "x", "not valid UTF-8", "not valid UTF-8")
	f("a", "\xff", "not valid UTF-8", "not valid UTF-8")
}

func TestIngestValuesCannotAddOrHideLabels(t *testing.T) {
	got := ingestName(labels.FromStrings("__name__", "app", "a", "1,tenant=x", "b", "2}", "c", "3"))
	if want := "app{a=1_tenant=x,b=2_,c=3}"; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}

// labelsOf returns the labels that a server would decode from a record.
func labelsOf(t *testing.T, r queue.Record) map[string]string {
	t.Helper()
	got := map[string]string{}
	if r.Kind == kindPush {
		var m pushv1.PushRequest
		if err := proto.Unmarshal(r.Payload, &m); err != nil {
			t.Fatal(err)
		}
		for _, l := range m.Series[0].Labels {
			got[l.Name] = l.Value
		}
		return got
	}
	in, err := decodeIngest(r.Payload)
	if err != nil {
		t.Fatal(err)
	}
	query, err := url.ParseQuery(in.query)
	if err != nil {
		t.Fatal(err)
	}
	_, pairs, _ := strings.Cut(strings.TrimSuffix(query.Get("name"), "}"), "{")
	for pair := range strings.SplitSeq(pairs, ",") {
		name, value, _ := strings.Cut(pair, "=")
		got[name] = value
	}
	return got
}

// decodeIngest handles truncated and arbitrary records safely.
func FuzzDecodeIngest(f *testing.F) {
	p := profiles.Profile{
		Raw:    []byte("body"),
		Ingest: &profiles.Ingest{Query: url.Values{"from": {"1"}, "x": {"a&b", "c"}}, ContentType: []string{"a/b", "c"}},
	}
	f.Add(encodeIngest(p, labels.FromStrings("__name__", "app")))
	f.Add([]byte{0, 0})
	f.Add([]byte{0, 0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, b []byte) {
		in, err := decodeIngest(b)
		if err == nil && len(in.body) > len(b) {
			t.Errorf("a body of %d bytes in %d", len(in.body), len(b))
		}
	})
}

func TestIngestRoundTrip(t *testing.T) {
	p := profiles.Profile{
		Raw:    []byte("body"),
		Ingest: &profiles.Ingest{Query: url.Values{"from": {"1"}}, ContentType: []string{"a/b", "c"}},
	}
	b := encodeIngest(p, labels.FromStrings("__name__", "app"))
	in, err := decodeIngest(b)
	if err != nil || in.query != "from=1&name=app%7B%7D" || string(in.body) != "body" {
		t.Errorf("%v, %+v", err, in)
	}
	if diff := cmp.Diff(p.Ingest.ContentType, in.contentTypes); diff != "" {
		t.Error(diff)
	}
	for cut := range len(b) - len("body") {
		if _, err := decodeIngest(b[:cut]); err == nil {
			t.Errorf("no error for a record truncated at %d", cut)
		}
	}
}

// Errors use the argument names of the configuration.
func TestValidateReportsErrors(t *testing.T) {
	f := func(want string, c Config) {
		t.Helper()
		err := c.Validate()
		if (want == "" && err != nil) || (want != "" && (err == nil || !strings.Contains(err.Error(), want))) {
			t.Errorf("got %v; want %q", err, want)
		}
	}
	withEndpoint := func(e Endpoint) Config { return Config{Endpoints: []Endpoint{e}} }
	f("", withEndpoint(Endpoint{URL: "http://a"}))
	f("", withEndpoint(Endpoint{URL: "https://a/b/"}))
	f("url must be", withEndpoint(Endpoint{URL: "a:80"}))
	f("there twice", Config{Endpoints: []Endpoint{{URL: "http://a"}, {URL: "http://a"}}})
	f("", Config{Endpoints: []Endpoint{{URL: "http://a"}, {URL: "http://a", Name: "b"}}})
	f("max_backoff_retries", withEndpoint(Endpoint{URL: "http://a", MaxRetries: -1}))
	f("min_backoff_period", withEndpoint(Endpoint{URL: "http://a", MinBackoff: -time.Hour}))
	f("remote_timeout", withEndpoint(Endpoint{URL: "http://a", Timeout: -1}))
	f("headers must not set", withEndpoint(Endpoint{URL: "http://a", Headers: map[string]string{"content-type": "x"}}))
	f("cannot be sent", withEndpoint(Endpoint{URL: "http://a", Headers: map[string]string{"X Scope": "x"}}))
	f("cannot be sent", withEndpoint(Endpoint{URL: "http://a", Headers: map[string]string{"X-Scope": "x\ny"}}))
	f("", Config{ExternalLabels: map[string]string{"größe": "c", "a-b": "c", "k8s.pod/name": "c"}})
	f("external_labels", Config{ExternalLabels: map[string]string{"": "c"}})
	f("not valid UTF-8", Config{ExternalLabels: map[string]string{"a\xff": "c"}})
	f("not valid UTF-8", Config{ExternalLabels: map[string]string{"a": "\xff"}})
}
