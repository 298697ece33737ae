//go:build !linux

package schedule

import (
	"errors"
	"time"
)

// A kernelTimer is not supported on this platform.
type kernelTimer struct{ fired chan time.Time }

func openKernelTimer() (*kernelTimer, error) { return nil, errors.ErrUnsupported }

func (k *kernelTimer) set(time.Duration) {}
func (k *kernelTimer) close()            {}
