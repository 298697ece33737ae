//go:build !linux

package fetch

import "errors"

func mapBytes(int, bool) ([]byte, error) { return nil, errors.ErrUnsupported }

func unmapBytes([]byte) {}
