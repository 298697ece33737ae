package scrape

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"
)

var errCutOff = errors.New("not reported as down, because this node may be cut off from the network")

// checkResult returns an error if the result of a scrape must not be appended.
func (j *job) checkResult() error {
	if err := j.checkOverdue(); err != nil {
		return err
	}

	// The other side of a split scrapes the target too, and may reach it.
	isShared := j.id.localNode == ""
	if isShared && isUnanswered(j.err) && j.set.cfg.View.Load().CutOff().Overlaps(j.start, time.Now()) {
		return fmt.Errorf("%w; %w", j.annotateError(), errCutOff)
	}
	return nil
}

// isUnanswered reports whether a fetch has failed without any response. A refused or reset connection
// and an unknown name are responses, which show that the network works.
func isUnanswered(err error) bool {
	if err == nil || errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) {
		return false
	}
	if lookup, ok := errors.AsType[*net.DNSError](err); ok {
		return !lookup.IsNotFound
	}

	if op, ok := errors.AsType[*net.OpError](err); ok && (op.Op == "dial" || op.Timeout()) {
		return true
	}

	isUnreachable := errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
	return isUnreachable || errors.Is(err, context.DeadlineExceeded)
}
