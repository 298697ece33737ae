package push

import (
	"testing"

	"github.com/divvy-collector/divvy/base/protofield"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
)

func TestLimitedStreamIsFoundByItsLabels(t *testing.T) {
	const quiet, loud = `{app="shop", pod="a"}`, `{app="shop", pod="b \"}"}`

	var pieces []deliver.Piece
	for _, labels := range []string{quiet, loud, loud} {
		line := decodedLine{labels: labels, entry: protofield.Append(nil, fieldLine, []byte("text"))}
		pieces = append(pieces, deliver.Piece{Series: line.streamKey(), Of: line})
	}
	keyOf := map[string]uint64{quiet: pieces[0].Series, loud: pieces[1].Series}

	f := func(text, want string) {
		t.Helper()
		if got := new(endpoint).findLimitedStream([]queue.Record{joinPieces(pieces)}, text); got != keyOf[want] {
			t.Errorf("%s does not name %q", text, want)
		}
	}
	const prefix = "entry ignored, reason: 'Per stream rate limit exceeded (limit: 3MB/sec) while attempting to ingest for stream '"

	f(prefix+quiet+"' totaling 1MB", quiet)
	f(prefix+loud+"' totaling 1MB", loud)
	f(prefix+`{__stream_shard__="1", app="shop", pod="a", service_name="shop"}'`, quiet)
	f(prefix+`{app="shop", pod="b … total ignored: 1 out of 2 for stream: {app="shop"`, loud)
	f(prefix+`{app="other"}'`, "")
	f("ingestion rate limit exceeded for user fake", "")
}
