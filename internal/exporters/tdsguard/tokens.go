package tdsguard

import (
	"slices"
	"strconv"
)

const (
	tokenReturnStatus  = 0x79
	tokenColMetadata   = 0x81
	tokenOrder         = 0xa9
	tokenError         = 0xaa
	tokenInfo          = 0xab
	tokenReturnValue   = 0xac
	tokenLoginAck      = 0xad
	tokenFeatureExtAck = 0xae
	tokenRow           = 0xd1
	tokenNBCRow        = 0xd2
	tokenEnvChange     = 0xe3
	tokenSSPI          = 0xed
	tokenFedAuthInfo   = 0xee
	tokenDone          = 0xfd
	tokenDoneProc      = 0xfe
	tokenDoneInProc    = 0xff
)

// The bits of the status in the tokens DONE, DONEPROC and DONEINPROC:
//
//	token:1 status:2 command:2 rows:8
const (
	doneMore        = 0x01
	doneError       = 0x02
	doneAttention   = 0x20
	doneServerError = 0x100
)

// A tokenWalker steps through the tokens of one response.
type tokenWalker struct {
	cursor
	budget     uint64 // the bytes that the driver may still allocate for declared sizes
	columns    []columnFormat
	sawColumns bool
	sawError   bool
}

// validateTokens returns the tokens of message that the driver may read. On error, they form an
// incomplete response. It may modify message.
func validateTokens(message []byte) ([]byte, error) {
	// A column of 10 bytes may declare 8,000, for which the driver allocates a buffer.
	w := tokenWalker{cursor: cursor{rest: message}, budget: min(4<<20+1024*uint64(len(message)), maxMessageBytes)}
	for {
		start := len(message) - len(w.rest)
		token, last := w.readToken()
		switch {
		case w.err != nil:
			return message[:start], w.err
		case !last:
		case token[0] >= tokenDone:
			return w.finishResponse(message[:start], slices.Clone(token)), nil
		default:
			return message[:start+len(token)], nil
		}
	}
}

// finishResponse makes done the last token of the response.
//
// The driver returns at done, but its goroutine would parse the remaining tokens concurrently with
// the next response, in the same buffer. Only changes of the environment and the acknowledgement of
// a cancellation have an effect there, so these are kept.
func (w *tokenWalker) finishResponse(tokens, done []byte) []byte {
	for len(w.rest) > 0 {
		switch token, _ := w.readToken(); {
		case w.err != nil:
		case token[0] == tokenEnvChange:
			tokens = append(tokens, token...) // overwrites only tokens that have been read
		case token[0] >= tokenDone:
			done[1] |= token[1] & doneAttention
		}
	}
	done[1] &^= doneMore
	return append(tokens, done...)
}

// readToken returns the next token, and whether the driver stops after it.
func (w *tokenWalker) readToken() (token []byte, last bool) {
	before := w.rest
	switch id := w.readUint(1); id {
	case tokenDone, tokenDoneProc, tokenDoneInProc:
		last = w.skipDone(id)
	case tokenColMetadata:
		w.readColumns()
	case tokenRow:
		w.skipRow(nil)
	case tokenNBCRow:
		w.skipRow(w.readBytes(uint64(len(w.columns)+7) / 8))
	case tokenReturnValue:
		w.skip(2)     // ordinal
		w.skipText(1) // name
		w.skip(1)     // status
		w.skipValue(w.readColumnType())
	case tokenReturnStatus:
		w.skip(4)
	case tokenOrder:
		w.skip(w.readUint(2) &^ 1)
	case tokenError, tokenInfo:
		w.sawError = w.sawError || id == tokenError
		w.skip(8)     // a length that the driver ignores, number, state and class
		w.skipText(2) // message
		w.skipText(1) // server
		w.skipText(1) // procedure
		w.skip(4)     // line
	case tokenEnvChange:
		w.skipEnvChange()
	case tokenLoginAck:
		w.skipBinary(2)
	case tokenFeatureExtAck:
		w.skipFeatures()
	case tokenSSPI:
		w.skipBinary(2)
		last = true
	case tokenFedAuthInfo:
		w.skipFedAuthInfo()
		last = true
	default:
		w.failf("unknown token type %#x", id)
	}
	return before[:len(before)-len(w.rest)], last
}

func (w *tokenWalker) skipDone(id uint64) (last bool) {
	status := w.readUint(2)
	w.skip(10)
	if status&doneMore == 0 {
		return true
	}
	failsQuery := !w.sawColumns && (w.sawError || status&doneError != 0)
	return id != tokenDoneInProc && (failsQuery || status&(doneAttention|doneServerError) != 0)
}

// skipFeatures skips:
//
//	{feature:1 length:4 data} 0xff
func (w *tokenWalker) skipFeatures() {
	const columnEncryption, terminator = 4, 0xff
	for id := w.readUint(1); id != terminator && w.err == nil; id = w.readUint(1) {
		if id == columnEncryption { // changes the format of columns
			w.failf("server enables column encryption, which was not requested")
		}
		w.skipBinary(4)
	}
}

// skipFedAuthInfo skips:
//
//	length:4 count:4 {option:9} data
func (w *tokenWalker) skipFedAuthInfo() {
	body := cursor{rest: w.readBytes(w.readUint(4))}
	if body.skip(9 * body.readUint(4)); body.err != nil {
		w.fail(body.err)
	}
}

// skipEnvChange skips the following. After an unknown type the driver reads the rest as tokens.
//
//	length:2 {type:1 new old}
func (w *tokenWalker) skipEnvChange() {
	length := w.readUint(2)
	before := w.rest
	body := cursor{rest: w.readBytes(length)}
	for known := true; known && len(body.rest) > 0; {
		known = skipEnvRecord(&body)
	}
	if body.err != nil {
		w.fail(body.err)
	}
	if w.err == nil {
		w.rest = before[int(length)-len(body.rest):]
	}
}

func skipEnvRecord(c *cursor) (known bool) {
	const packetSize, collation, begin, commit, rollback, routing = 4, 7, 8, 9, 10, 20
	switch c.readUint(1) {
	case 1, 2, 3, 5, 6, 11, 12, 13, 15, 16, 17, 18, 19: // the database, the language and the like
		c.skipText(1)
		c.skipText(1)
	case packetSize:
		checkPacketSize(c)
		c.skipText(1)
	case collation:
		c.skipBinary(1)
		c.skipText(1)
	case begin, commit, rollback:
		c.skipBinary(1)
		c.skipBinary(1)
	case routing:
		c.skip(2) // length
		if protocol := c.readUint(1); protocol != 0 {
			c.failf("unknown protocol %d for routing", protocol) // the driver's error panics when it is printed
		}
		c.skip(2)     // port
		c.skipText(2) // server
		c.skip(2)     // old value
	default:
		return false
	}
	return true
}

// checkPacketSize reads a decimal size. The driver panics or loops with one that is out of range.
func checkPacketSize(c *cursor) {
	digits := make([]rune, c.readUint(1))
	for i := range digits {
		digits[i] = rune(c.readUint(2))
	}
	if n, err := strconv.Atoi(string(digits)); err != nil || n < minPacketBytes || n > maxPacketBytes {
		c.failf("invalid packet size %q", string(digits))
	}
}
