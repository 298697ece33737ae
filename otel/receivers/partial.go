package receivers

import (
	"encoding/json"
	"slices"

	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry/otlpjson"
)

// skipInvalid returns a decoder that leaves out the items which decode rejects. If the error is an
// *otlpjson.PartialError, the result has the other items.
func skipInvalid[D any](prune wire.Pruner, decode func([]byte) (D, error)) func([]byte) (D, error) {
	isValid := func(batch []byte) bool {
		_, err := decode(batch)
		return err == nil
	}

	return func(batch []byte) (D, error) {
		data, cause := decode(batch)
		if cause == nil {
			return data, nil
		}

		kept, removed := prune(batch, isValid)
		if removed == 0 || kept == nil {
			return data, cause
		}

		data, err := decode(kept)
		if err != nil {
			return data, err
		}
		return data, &otlpjson.PartialError{Items: removed, Cause: cause}
	}
}

// pruneJSONList is the wire.Pruner of a list in JSON.
func pruneJSONList(text []byte, isValid func([]byte) bool) (kept []byte, removed int) {
	var list []json.RawMessage
	_ = json.Unmarshal(text, &list) // other texts have no items
	items := len(list)

	list = slices.DeleteFunc(list, func(item json.RawMessage) bool { return !isValid([]byte("[" + string(item) + "]")) })
	if len(list) > 0 {
		kept, _ = json.Marshal(list) // the items are valid JSON
	}
	return kept, items - len(list)
}
