package sandbox

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/divvy-collector/divvy/telemetry/otlpjson"
)

func (r *recorder) addOTLP(request []byte) error {
	if r.discards {
		return nil
	}

	for _, text := range flattenRequest(request, r.isCurrent) {
		r.addItem(r.newOTLPItem(text))
	}
	return nil
}

// feedOTLP sends the requests of in to input, an otlpjson.Input.
func (r *run) feedOTLP(ctx context.Context, input any, in Input) error {
	requests, err := parseRequests(input.(otlpjson.Input).Codec(), in.Text)
	for _, send := range requests {
		rejected := send(ctx)
		if len(r.listErrors()) == 0 {
			err = cmp.Or(err, rejected)
		}
	}
	return err
}

// A sendFunc sends decoded OTLP to a component.
type sendFunc func(context.Context) error

// parseRequests reads one or more requests of OTLP in JSON.
func parseRequests(codec otlpjson.Codec, text string) (list []sendFunc, err error) {
	decoder := json.NewDecoder(strings.NewReader(text))
	for {
		var body json.RawMessage
		err = decoder.Decode(&body)
		if err == io.EOF {
			return list, nil
		}

		var r sendFunc
		if err == nil {
			r, err = codec.Decode(body)
		}
		if err != nil {
			return nil, fmt.Errorf("read request %d of the input as OTLP in JSON: %w", len(list)+1, err)
		}
		list = append(list, r)
	}
}

// replayOTLP sends a request to the inputs of its signal. A rejected request does not arrive, as on a node.
func replayOTLP(ctx context.Context, inputs map[string][]any, request string) error {
	for _, input := range inputs[findOutputPath(request)] {
		send, err := input.(otlpjson.Input).Codec().Decode([]byte(request)) // a component may modify its input
		if errors.Is(err, otlpjson.ErrNoItems) {
			break
		}
		if err != nil {
			return fmt.Errorf("read a sampled request: %w", err)
		}
		_ = send(ctx)
	}
	return nil
}
