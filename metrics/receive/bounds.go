package receive

import (
	"errors"

	"github.com/divvy-collector/divvy/base/decodesize"
)

// The decoded sizes of the elements of both request versions. One series may have all labels or
// samples, and their slice then exists twice while it grows.
var (
	histogramField = decodesize.Field{Bytes: 400, Inner: &decodesize.Message{
		8: {Bytes: 8}, 9: {PerByte: 8}, 11: {Bytes: 8}, 12: {PerByte: 8}, // spans and deltas
	}}

	requestSizes = map[string]*decodesize.Message{
		MessageV1: {
			1: {Bytes: 128, Inner: &decodesize.Message{ // series
				1: {Bytes: 96},                                              // labels
				2: {Bytes: 128},                                             // samples
				3: {Bytes: 160, Inner: &decodesize.Message{1: {Bytes: 96}}}, // exemplars
				4: histogramField,
			}},
			3: {Bytes: 96}, // metadata
		},
		MessageV2: {
			4: {Bytes: 16}, // symbols
			5: {Bytes: 256, Inner: &decodesize.Message{ // series
				1: {PerByte: 32}, // references, which become labels
				2: {Bytes: 128},  // samples
				3: histogramField,
				4: {Bytes: 160, Inner: &decodesize.Message{1: {PerByte: 32}}}, // exemplars
			}},
		},
	}
)

// errTooLarge means that decoding a request would exceed its memory limit.
var errTooLarge = errors.New("the request has too many elements")
