package remotewrite

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/httpsend"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
)

// A versionState tracks which remote write version the receiver supports. It is reset when the
// endpoint is reconfigured.
type versionState struct {
	fallbackKind     atomic.Uint32 // the only record kind that the receiver accepts; 0: use the configured one
	accepted         atomic.Bool   // the receiver has accepted the configured version
	fallbackRejected atomic.Bool   // the other version was rejected too
}

func (v *versionState) reset() {
	v.fallbackKind.Store(0)
	v.accepted.Store(false)
	v.fallbackRejected.Store(false)
}

// recordKind returns the kind of records to write for the endpoint.
func (e *endpoint) recordKind() uint8 {
	if fallback := e.version.fallbackKind.Load(); fallback != 0 {
		return uint8(fallback)
	}
	if e.config.Load().Message == Message2 {
		return wire.KindWrite2
	}
	return wire.KindWrite1
}

// Open validates a queue record and returns its number of items. Large items count as several, so that
// merged records stay within wire.MaxRequestBytes.
func (e *endpoint) Open(rec queue.Record) (items int, err error) {
	_, r, err := openRecord(rec)
	size, _ := s2.DecodedLen(r.Body) // 0 if it is unknown
	share := int64(min(size, wire.MaxRequestBytes)) * int64(e.config.Load().Queue.MaxSamples) / wire.MaxRequestBytes
	return max(r.Items(), int(share)), err
}

// Post sends recs in the version that the receiver supports. If the response suggests an
// unsupported version, Post tries the other version once.
func (e *endpoint) Post(ctx context.Context, recs []queue.Record, try deliver.Try) deliver.Answer {
	buffer := httpsend.NewBuffer()
	defer buffer.Release()

	r, err := e.buildRequest(recs, buffer)
	if err != nil {
		return deliver.Answer{Outcome: deliver.Rejected, Code: "unreadable", Text: err.Error()}
	}

	resp := e.postMessage(ctx, r, try.Before)
	if e.shouldTryOtherVersion(resp, r.Kind) {
		if other, err := r.As(otherKind(r.Kind)); err == nil {
			second := e.postMessage(ctx, message{Record: other, tenant: r.tenant}, try.Before)
			isDecisive := e.recordFallback(resp, second, other.Kind)
			if isDecisive {
				r.Record = other
				resp = second
			}
		}
	}

	lacksHistograms := false
	if mayRejectAllHistograms(resp, r.Record) {
		resp, lacksHistograms = e.postWithoutHistograms(ctx, r, resp, try)
	}

	outcome, blame := classifyResponse(resp, r.Kind, e.config.Load().Queue)
	if lacksHistograms {
		outcome, blame = deliver.Stored, deliver.OfValue
	}
	a := resp.Answer(outcome, blame)
	a.Tenant = r.tenant
	a.IsMetadata = r.Samples+r.Histograms == 0
	if r.Kind == wire.KindMetadata1 {
		a.Tries = 3 // metadata is resent periodically
	}
	a.Conflict = isConflict(resp.Text, blame)
	a.Size, _ = s2.DecodedLen(r.Body) // 0 if it is unknown

	switch {
	case !mayBeDuplicate(resp.Text, blame):
	case try.Resent || resp.Repeated || e.MayBeDoubled(findOldest(recs)):
		a.Code = deliver.DoubledReason
		e.noteDuplicates(ctx)
	case isAboutStalenessMarkers(resp.Text, r.Record):
		a.Code = deliver.DoubledReason
	}

	var rejected wire.Counts
	if outcome == deliver.Stored {
		rejected = countRejected(r.Counts, resp)
		if lacksHistograms {
			rejected = wire.Counts{Histograms: r.Histograms}
		}
		e.recordRejected(rejected, a)
	}

	switch outcome {
	case deliver.Taken, deliver.Stored:
		e.version.accepted.Store(true)
		e.metrics.observeRequest(r.Counts.Minus(rejected), r.Record, resp.duration, recs)
	case deliver.Failed, deliver.Barred:
		e.metrics.countRetried(r.Counts)
	}

	if r.tenant != "" {
		e.tenants.countResponse(r.tenant, a, r.Samples+r.Histograms, rejected.Samples+rejected.Histograms)
	}
	return a
}

// findOldest returns the time of the oldest sample of recs.
func findOldest(recs []queue.Record) time.Time {
	oldest := slices.MinFunc(recs, func(a, b queue.Record) int { return cmp.Compare(a.MinTime, b.MinTime) })
	return time.UnixMilli(oldest.MinTime)
}

// noteDuplicates makes the status list that the receiver has rejected samples which it may already have.
func (e *endpoint) noteDuplicates(ctx context.Context) {
	accounting.FromContext(ctx).Conditions().Record(condition.Condition{
		Code:     condition.RepeatsRejected,
		Endpoint: e.config.Load().toPlace().Redacted(),
		Detail:   "the receiver has rejected samples that may have been sent before; they are possibly duplicates",
	})
}

// recordRejected counts the rejected part of a request whose rest is stored, and logs it once a minute.
func (e *endpoint) recordRejected(rejected wire.Counts, a deliver.Answer) {
	e.metrics.countFailed(rejected, a.Code)
	if a.Code != deliver.DoubledReason && e.rejectionLogged.StoreIfOlder(time.Minute) {
		e.Logger().Warn("the receiver rejects samples; they are discarded, the others are stored", "reason", a.Text)
	}
}

// probe sends a request without samples. tenant may be empty.
func (e *endpoint) probe(ctx context.Context, tenant string) deliver.Answer {
	emptySnappyBlock := []byte{0}
	empty := message{Kind: wire.KindWrite1, Body: emptySnappyBlock, tenant: tenant}

	resp := e.postMessage(ctx, empty, 0)
	return resp.Answer(resp.Outcome(), deliver.Unnamed)
}

// buildRequest returns recs as one request. Several are merged in the buffer.
func (e *endpoint) buildRequest(recs []queue.Record, buffer *httpsend.Buffer) (r message, err error) {
	list := make([]wire.Record, len(recs))
	for i, rec := range recs {
		var tenant []byte
		tenant, list[i], err = openRecord(rec)
		switch {
		case err != nil:
			return r, err
		case i == 0:
			r.tenant = string(tenant)
		case string(tenant) != r.tenant:
			panic("BUG: a request has records of several tenants")
		}
	}

	if len(list) > 1 && list[0].Kind == wire.KindWrite2 {
		combined, err := wire.Combine(list)
		if err != nil {
			return r, err
		}
		list = []wire.Record{combined}
	}

	r.Record = wire.MergeInto(buffer.Bytes, list)
	if fallback := e.version.fallbackKind.Load(); fallback != 0 {
		r.Record, err = r.As(uint8(fallback))
	} else if len(list) > 1 {
		r.buffer = buffer
		buffer.Bytes = r.Body
	}
	return r, err
}

// shouldTryOtherVersion reports whether r suggests that the receiver does not support the version.
// A 1.0 receiver decodes a 2.0 request as an empty one.
func (e *endpoint) shouldTryOtherVersion(r response, kind uint8) bool {
	isVersionFixed := kind == wire.KindMetadata1 || e.version.fallbackKind.Load() != 0
	if isVersionFixed || r.Err != nil || r.IsMisdirected() {
		return false
	}

	switch r.Status {
	case 415:
		return !e.version.fallbackRejected.Load()
	case 400:
		isUntested := !e.version.accepted.Load() && !e.version.fallbackRejected.Load()
		if kind != wire.KindWrite2 || !isUntested {
			return false
		}
		isKnownError := matchErrorPattern(strings.ToLower(r.Text)).receivers != ""
		return !isKnownError
	}
	return kind == wire.KindWrite2 && r.Status/100 == 2 && !r.confirmed
}

// recordFallback records the second response, to the request in the other version, and reports
// whether it replaces the first. If the receiver supports that version, the endpoint switches to it.
func (e *endpoint) recordFallback(first, second response, kind uint8) bool {
	outcome := second.Outcome()

	// A temporary error says nothing about the version, so the next attempt tries both again.
	isTemporary := outcome == deliver.Failed || outcome == deliver.Barred
	if isTemporary && first.Outcome() != deliver.Taken {
		return true
	}

	// A receiver that rejects single samples has decoded the request.
	rejectsSamples := first.Status == 415 && matchErrorPattern(strings.ToLower(second.Text)).receivers != ""
	if outcome != deliver.Taken && !rejectsSamples {
		if second.Status/100 == 4 {
			e.version.fallbackRejected.Store(true)
		}
		return false
	}

	e.version.fallbackKind.Store(uint32(kind))
	e.Logger().Warn("the receiver does not accept the configured version of remote write; switching to the other version",
		"status", first.Status, "answer", first.Text, "remedy", "set protobuf_message to "+protobufMessageName(kind))
	return true
}

// otherKind returns the kind of records of the other version.
func otherKind(kind uint8) uint8 {
	if kind == wire.KindWrite2 {
		return wire.KindWrite1
	}
	return wire.KindWrite2
}

// protobufMessageName returns the protobuf_message value for a record kind.
func protobufMessageName(kind uint8) string {
	if kind == wire.KindWrite2 {
		return Message2
	}
	return Message1
}
