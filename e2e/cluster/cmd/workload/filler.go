package main

import (
	"bytes"
	"fmt"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/telemetry/sinktest"
	"github.com/divvy-collector/divvy/testkit/receivers"
)

// decodeWithoutFiller decodes a remote write 1.0 request. It skips the filler series, which only
// give the targets their size, because storing a million series would take a whole core.
func decodeWithoutFiller(body []byte) ([]receivers.Point, error) {
	request, err := s2.Decode(nil, body)
	if err != nil {
		return nil, fmt.Errorf("decompress the request: %w", err)
	}

	var kept []byte
	for len(request) > 0 {
		_, _, size := protowire.ConsumeField(request)
		if size < 0 {
			return nil, fmt.Errorf("split the request into series: %w", protowire.ParseError(size))
		}

		if !isFiller(request[:size]) {
			kept = append(kept, request[:size]...)
		}
		request = request[size:]
	}

	points, _, err := sinktest.Decode1(kept)
	return points, err
}

// isFiller reports whether an encoded series has the name of a generated series of package testbed.
func isFiller(series []byte) bool {
	// The name of the label is followed by the tag and the length of its value.
	_, rest, _ := bytes.Cut(series, []byte("__name__\x12"))
	name, _ := protowire.ConsumeBytes(rest)

	return bytes.HasPrefix(name, []byte("app_")) || bytes.HasPrefix(name, []byte("node_disk_io_time_"))
}
