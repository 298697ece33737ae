package secretfilter

import (
	"encoding/binary"
	"regexp/syntax"
	"slices"
	"sync"
	"sync/atomic"
	"unicode/utf8"
)

// The code in scout*.go is a prefilter that finds where a regular expression may match, at a few ns per
// byte.
//
// Package regexp takes from 50 ns to more than a microsecond per byte, even without a match. A
// Scout scans the text once with a lazily built DFA, which is less strict than the expression:
//
//   - assertions such as \b and $ are assumed to hold,
//   - x{10,150} is treated as x{10,},
//   - a non-ASCII character matches any run of them.
//
// So it has false positives, but no false negatives. Package regexp then searches only the reported
// spans.
//
//	… no such user, key = AbC0123456789 for 10.0.0.7 …
//	                └────── span ─────┘
//
// Invariant: package regexp finds the same matches in the spans as in the whole text.
//
// Invariant: the time is linear in the length of the text.
//
// Invariant: memory is bounded by maxStates and maxPaths. For a larger expression the span is the
// whole text.

const (
	maxStates = 1000      // cached DFA states; the cache is cleared at this size
	maxPaths  = 100_000   // transitions between NFA steps
	maxSteps  = 1<<16 - 1 // so that an index fits 16 bits
)

// A scout is the prefilter of one expression. It is safe for concurrent use.
type scout struct {
	always      bool // the expression is too large, or matches the empty string
	prefixBytes int  // how many bytes a match may begin before its span

	class   [256]uint8 // bytes that the expression does not distinguish share a class
	classes int
	steps   []nfaStep // the compiled expression
	start   []uint16  // the steps that a match begins with
	idle    atomic.Pointer[dfaState]

	mu         sync.Mutex
	states     map[string]*dfaState // by their steps
	seen       []uint32             // by step: the generation in which it was last visited
	generation uint32
}

// An nfaStep consumes one character of an accepted class, and leads to other steps.
type nfaStep struct {
	accepts [3]uint64 // by class
	to      []uint16
	ends    bool // a match may end after it
}

// A dfaState is the set of steps that partial matches have reached.
type dfaState struct {
	steps []uint16 // that wait for the next character
	ends  bool     // a match may end here
	next  []atomic.Pointer[dfaState]
}

const nonASCIIClass = 0

// newScout returns the scout of an expression in the syntax of package regexp.
func newScout(expr string) (*scout, error) {
	tree, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return nil, err
	}

	s := &scout{}
	tree, s.prefixBytes = trimOptionalPrefix(tree)
	prog, err := syntax.Compile(relaxRepeats(tree).Simplify())
	if err != nil {
		return nil, err
	}

	if len(prog.Inst) > maxSteps || !s.compileSteps(prog) {
		return &scout{always: true}, nil
	}
	s.resetStates()
	return s, nil
}

// compileSteps converts a program to steps, ignoring its assertions. It returns false if there are
// too many paths.
func (s *scout) compileSteps(prog *syntax.Prog) bool {
	paths := 0
	classes := s.classifyBytes(prog)
	s.classes = len(classes)
	s.steps = make([]nfaStep, len(prog.Inst))
	s.seen = make([]uint32, len(prog.Inst))

	for pc := range prog.Inst {
		in := &prog.Inst[pc]
		if !consumesChar(in) {
			continue
		}

		st := &s.steps[pc]
		for c, b := range classes {
			if acceptsByte(in, b) {
				st.accepts[c/64] |= 1 << (c % 64)
			}
		}

		st.to, st.ends = s.findSuccessors(prog, in.Out)
		paths += len(st.to)
		if paths > maxPaths {
			return false
		}
	}

	s.start, s.always = s.findSuccessors(prog, uint32(prog.Start))
	return true
}

// findSuccessors returns the steps reachable from pc without input, and whether a match may end
// there.
func (s *scout) findSuccessors(prog *syntax.Prog, pc uint32) (to []uint16, ends bool) {
	s.generation++
	todo := []uint32{pc}
	for len(todo) > 0 {
		pc = todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if s.seen[pc] == s.generation {
			continue
		}
		s.seen[pc] = s.generation

		switch in := &prog.Inst[pc]; in.Op {
		case syntax.InstAlt, syntax.InstAltMatch:
			todo = append(todo, in.Out, in.Arg)
		case syntax.InstCapture, syntax.InstEmptyWidth, syntax.InstNop:
			todo = append(todo, in.Out)
		case syntax.InstMatch:
			ends = true
		case syntax.InstFail:
		default:
			to = append(to, uint16(pc))
		}
	}
	return to, ends
}

func consumesChar(in *syntax.Inst) bool {
	switch in.Op {
	case syntax.InstRune, syntax.InstRune1, syntax.InstRuneAny, syntax.InstRuneAnyNotNL:
		return true
	}
	return false
}

// nonASCII represents the bytes of nonASCIIClass.
const nonASCII = utf8.RuneSelf

// acceptsByte reports whether an instruction matches an ASCII byte or, for nonASCII, any other
// character.
func acceptsByte(in *syntax.Inst, b int) bool {
	if b < nonASCII {
		return in.MatchRune(rune(b))
	}
	if in.Op == syntax.InstRuneAny || in.Op == syntax.InstRuneAnyNotNL {
		return true
	}
	// Case folding maps K (Kelvin) and ſ to k and s.
	return in.Rune[len(in.Rune)-1] >= nonASCII || in.MatchRune('\u212a') || in.MatchRune('\u017f')
}

// classifyBytes finds the classes of bytes, and returns a byte of each.
func (s *scout) classifyBytes(prog *syntax.Prog) (examples []int) {
	kinds := map[string]uint8{}
	var ins []*syntax.Inst
	known := map[string]bool{}
	for pc := range prog.Inst {
		in := &prog.Inst[pc]
		key := string(in.Rune) + string(rune(in.Op)) + string(rune(in.Arg))
		if consumesChar(in) && !known[key] {
			known[key] = true
			ins = append(ins, in)
		}
	}

	examples = []int{nonASCII}
	for b := range nonASCII {
		var kind []byte
		for _, in := range ins {
			if in.MatchRune(rune(b)) {
				kind = append(kind, 1)
			} else {
				kind = append(kind, 0)
			}
		}

		c, ok := kinds[string(kind)]
		if !ok {
			c = uint8(len(examples))
			kinds[string(kind)] = c
			examples = append(examples, b)
		}
		s.class[b] = c
	}
	return examples
}

// resetStates clears the state cache. Running scans may continue from their old states.
func (s *scout) resetStates() {
	s.states = map[string]*dfaState{}
	s.idle.Store(s.internState(nil, false))
}

// internState returns the state with these steps, creating it if necessary.
func (s *scout) internState(steps []uint16, ends bool) *dfaState {
	slices.Sort(steps)
	key := make([]byte, 0, 2*len(steps)+1)
	for _, pc := range steps {
		key = binary.LittleEndian.AppendUint16(key, pc)
	}
	if ends {
		key = append(key, 1)
	}

	if st := s.states[string(key)]; st != nil {
		return st
	}
	st := &dfaState{steps: slices.Clone(steps), ends: ends, next: make([]atomic.Pointer[dfaState], s.classes)}
	s.states[string(key)] = st
	return st
}

// addTransition computes and caches the successor of a state for a byte class.
func (s *scout) addTransition(from *dfaState, class uint8) *dfaState {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.states) >= maxStates {
		s.resetStates()
	}

	s.generation++
	var to []uint16
	ends := false
	add := func(pc uint16) {
		if s.seen[pc] != s.generation {
			s.seen[pc] = s.generation
			to = append(to, pc)
		}
	}

	for _, list := range [][]uint16{from.steps, s.start} {
		for _, pc := range list {
			st := &s.steps[pc]
			if st.accepts[class/64]&(1<<(class%64)) == 0 {
				continue
			}

			ends = ends || st.ends
			for _, next := range st.to {
				add(next)
			}
			if class == nonASCIIClass {
				add(pc) // more bytes of the same character may follow
			}
		}
	}

	next := s.internState(to, ends)
	from.next[class].Store(next)
	return next
}

// A candidateSpan is a range of a text that may contain a match. It includes one character of context on
// each side, if present, for assertions such as \b.
type candidateSpan struct{ From, To int }

// Spans appends the spans of text to dst. They do not overlap.
func (s *scout) Spans(dst []candidateSpan, text []byte) []candidateSpan {
	if s.always {
		return append(dst, candidateSpan{0, len(text)})
	}

	idle := s.idle.Load()
	st := idle
	begin := 0
	found := false
	first := len(dst)

	add := func(to int) {
		span := candidateSpan{max(begin-s.prefixBytes-1, 0), to}
		for span.From > 0 && !utf8.RuneStart(text[span.From]) {
			span.From--
		}
		for span.To < len(text) && !utf8.RuneStart(text[span.To]) {
			span.To++
		}

		if n := len(dst); n > first && dst[n-1].To >= span.From {
			dst[n-1].To = span.To
		} else {
			dst = append(dst, span)
		}
	}

	for i, b := range text {
		class := s.class[b]
		next := st.next[class].Load()
		if next == nil {
			next = s.addTransition(st, class)
		}
		st = next

		switch {
		case st == idle, !st.ends && len(st.steps) == 0:
			if found {
				add(i + 1)
				found = false
			}
			begin = i + 1
		case st.ends:
			found = true
		}
	}

	if found {
		add(len(text))
	}
	return dst
}
