package deliver

import (
	"math"
	"slices"
)

// Proving a part invalid takes one request for each of its pieces. A search infers it from a sample
// instead. The pieces of a part form layers: the oldest piece of each series, the second oldest, and so
// on. If some pieces of a layer, the witnesses, are all rejected alone, the layer is given up.
const (
	// firstWitnesses overlook valid series in 3 % of the parts of which nine tenths are invalid.
	firstWitnesses = 32

	// maxExactSeries is the size up to which all series are witnesses. That takes three rounds with the
	// default number of senders.
	maxExactSeries = 128

	// laterWitnesses are enough once a layer has shown that the series behave alike.
	laterWitnesses = 5

	// fewWitnesses confirm what another fact already suggests, such as a lost response.
	fewWitnesses = 3

	// maxInvalidLayers is the number of layers after which the series themselves count as invalid, unless
	// the reason is their time.
	maxInvalidLayers = 3
)

// sampleParts gives up the layers of rejected parts until a witness is accepted. It returns the parts
// that are still rejected then.
func (s *search) sampleParts(parts []rejection) []rejection {
	for layer := 0; ; layer++ {
		whole := joinRejections(parts)
		if whole.isEmpty() {
			return nil
		}

		witnesses := s.chooseWitnesses(parts, whole, layer)
		if len(witnesses) == 0 {
			end := s.giveUp
			if layer == 0 || s.needsProof(whole) {
				end = s.postpone
			}
			for _, part := range parts {
				end(part)
			}
			return nil
		}

		rejected := s.sendParts(whole, slices.Collect(slices.Chunk(witnesses, 1)))
		if len(rejected) < len(witnesses) {
			return s.resendWithout(parts, witnesses, rejected)
		}

		for i := range parts {
			oldest := parts[i]
			oldest.pieces, parts[i].pieces = splitOldest(oldest.pieces)
			parts[i].elapsed = joinRejections(rejected).elapsed
			s.giveUp(oldest)
		}
		parts = slices.DeleteFunc(parts, rejection.isEmpty)
	}
}

// joinRejections returns the pieces of all parts, with the properties of the slowest.
func joinRejections(parts []rejection) (whole rejection) {
	var pieces []Piece
	for _, part := range parts {
		pieces = append(pieces, part.pieces...)
		if part.elapsed >= whole.elapsed {
			whole = part
		}
	}

	whole.pieces = pieces
	return whole
}

// chooseWitnesses returns the witnesses for the oldest layer of parts, or none if the search ends.
// layer is the number of layers that were given up before.
func (s *search) chooseWitnesses(parts []rejection, whole rejection, layer int) (witnesses []Piece) {
	if s.isOverdue(whole) || layer >= s.findMaxLayers(whole.response) {
		return nil
	}

	oldest, _ := splitOldest(whole.pieces)
	if s.needsProof(whole) {
		isAllowed := s.isThorough || len(oldest) <= laterWitnesses || s.spend(len(oldest), mixed) == len(oldest)
		if !isAllowed {
			return nil
		}
		return oldest
	}
	if layer > 0 {
		return sampleSeries(oldest, laterWitnesses, s.salt+uint64(layer))
	}

	// A sample, or the slow budget of doubtful searches, would overlook the few series that have recovered.
	isMixed := s.mixed.isRecent()
	if isMixed {
		whole.priority = max(whole.priority, promising)
	}

	count := firstWitnesses
	if s.hasOldPrefix(whole) {
		count = min(count, max(laterWitnesses, len(oldest)/fanOut)) // these requests have no budget
	} else if len(oldest) <= maxExactSeries || isMixed {
		// The loop below divides the count by the parts, and the largest part needs all its series.
		count = len(oldest) * len(parts)
	}

	// A small part may be the only one with valid series, so each gets an equal share.
	for _, part := range parts {
		oldest, _ := splitOldest(part.pieces)
		witnesses = append(witnesses, sampleSeries(oldest, max(1, count/len(parts)), s.salt)...)
	}
	return sampleSeries(witnesses, s.allow(whole, len(witnesses)), s.salt)
}

// needsProof reports whether all series of r must be witnesses. The receiver may have most of them from an
// earlier attempt, and a sample would miss the rest; see mixedState.
func (s *search) needsProof(r rejection) bool {
	mayBeRepeated := r.response.Outcome == Refused && (s.resent || r.lost)
	return mayBeRepeated && (s.isThorough || s.mixed.isRecent())
}

// findMaxLayers returns how many layers are worth examining after the response a.
func (s *search) findMaxLayers(a Answer) int {
	switch {
	case a.Blame == OfSeries, a.isFailure() && !s.mayReorder:
		return 1
	case a.Blame == OutOfOrder, a.Blame == TooOld, a.Conflict:
		return math.MaxInt
	}
	return maxInvalidLayers
}

// resendWithout removes the witnesses from parts, sends these again, and returns the rejected ones.
func (s *search) resendWithout(parts []rejection, witnesses []Piece, rejected []rejection) []rejection {
	isSettled := map[int]bool{}
	for _, w := range witnesses {
		isSettled[w.index] = true
	}
	for _, r := range rejected {
		if r.response.isFailure() {
			delete(isSettled, r.pieces[0].index) // it stays in front of the later pieces of its series
		} else {
			s.giveUp(r)
		}
	}

	runConcurrently(len(parts), func(i int) {
		part := parts[i]
		settled, rest := partition(part.pieces, func(q Piece) bool { return isSettled[q.index] })

		part.elapsed += s.latency
		part.isMixed = slices.ContainsFunc(settled, func(q Piece) bool { return s.isWorking(q.Series) })
		if part.isMixed {
			part.priority = max(part.priority, mixed)
		}
		parts[i] = s.sendPart(part, rest)
	})
	return slices.DeleteFunc(parts, rejection.isEmpty)
}

// trySettleRepeat gives up r at once if the receiver has stored this very request before. That saves a
// round for each layer. isCertain is set if an earlier process is known to have sent it.
func (s *search) trySettleRepeat(r rejection, isCertain bool) (rest []Piece, ok bool) {
	older, newest := splitNewest(r.pieces)
	if len(older) == 0 && isCertain {
		older = newest
	}

	oldest, _ := splitOldest(older)
	witnesses := sampleSeries(oldest, fewWitnesses, s.salt)
	if len(witnesses) == 0 {
		return r.pieces, false
	}

	// The receiver may have only the first layer, from another node. The last but one piece of a series
	// rules that out. If it is accepted, the earlier pieces of this one series are lost.
	if !isCertain {
		ofOne, _ := partition(older, func(q Piece) bool { return q.Series == witnesses[0].Series })
		witnesses = append(witnesses, ofOne[len(ofOne)-1])
	}

	for _, w := range witnesses {
		sent := s.sendPart(r, []Piece{w})
		if sent.isEmpty() {
			return withoutPiece(r.pieces, w), false
		}
		if sent.response.Blame != OutOfOrder {
			return r.pieces, false
		}
	}

	// Only the receiver that has exactly these samples accepts the newest ones again.
	if !isCertain {
		if !s.sendPart(r, newest).isEmpty() {
			return r.pieces, false
		}
		r.pieces = older
	}

	r.lost = true
	s.recordResponse(r.pieces, Answer{Outcome: Taken})
	s.giveUp(r)
	return nil, true
}
