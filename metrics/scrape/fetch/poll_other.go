//go:build !linux

package fetch

import (
	"errors"
	"time"
)

// A poller is not supported on this platform.
type poller struct{}

var errWouldBlock = errors.New("nothing to read yet")

func (p *poller) open() error             { return errors.ErrUnsupported }
func (p *poller) close()                  {}
func (p *poller) addDescriptor(int) error { return errors.ErrUnsupported }
func (p *poller) removeDescriptor(int)    {}
func (p *poller) listReady(bool) []int32  { return nil }
func (p *poller) setDeadline(time.Time)   {}
func (p *poller) interrupt()              {}

func readTimestamped(int, []byte) (int, int64, error) { return 0, 0, errors.ErrUnsupported }
func writeRaw(int, []byte) (int, error)               { return 0, errors.ErrUnsupported }
func duplicateDescriptor(uintptr) (int, error)        { return 0, errors.ErrUnsupported }
func closeDescriptor(int)                             {}
func (p *poller) sleep(time.Duration)                 {}
func (p *poller) waitForTimer(time.Duration)          {}
