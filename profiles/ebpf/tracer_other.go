//go:build !linux || !(amd64 || arm64)

package ebpf

import (
	"context"
	"errors"
)

func (*Profiler) runTracer(context.Context, TracerSettings) error {
	return errors.New("the eBPF profiler needs Linux on amd64 or arm64; use pyroscope.scrape on this machine")
}
