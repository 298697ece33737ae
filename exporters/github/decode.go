package github

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// decodeObject decodes a value of at most maxElementBytes.
func decodeObject(r io.Reader, v any) error {
	limited := &io.LimitedReader{R: r, N: maxElementBytes}
	return explainLimit(json.NewDecoder(limited).Decode(v), limited)
}

// decodeList calls add for each element of an array, and returns their number. Only one element
// is in memory at a time. The value null is an empty array.
func decodeList[T any](r io.Reader, add func(T) error) (n int, err error) {
	limited := &io.LimitedReader{R: r, N: maxElementBytes}
	decoder := json.NewDecoder(limited)
	switch start, err := decoder.Token(); {
	case err != nil || start == nil:
		return 0, explainLimit(err, limited)
	case start != json.Delim('['):
		return 0, errors.New("the value is not an array")
	}

	for ; decoder.More(); n++ {
		if n == maxPageElements {
			return n, fmt.Errorf("an array has more than %d elements", maxPageElements)
		}

		var element T
		if err := decoder.Decode(&element); err != nil {
			return n, explainLimit(err, limited)
		}
		if err := add(element); err != nil {
			return n, err
		}
		limited.N = maxElementBytes
	}

	_, err = decoder.Token()
	return n, explainLimit(err, limited)
}

// explainLimit replaces the error of a decoder whose input has been cut off.
func explainLimit(err error, r *io.LimitedReader) error {
	if err != nil && r.N == 0 {
		return fmt.Errorf("a value is larger than %d MiB", maxElementBytes>>20)
	}
	return err
}
