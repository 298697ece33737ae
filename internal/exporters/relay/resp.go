package relay

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/divvy-collector/divvy/internal/runtime/memory"
)

// maxRedisDepth limits nested arrays, which redigo reads by recursion.
const maxRedisDepth = 64

// readValue returns the bytes of one complete command or reply in the protocol RESP2.
func readValue(r *bufio.Reader, account *memory.Account) ([]byte, error) {
	v := redisValue{reader: r, memory: account.ReserveForScrape()}
	defer v.memory.Release()
	err := v.read(0)
	if err == io.EOF && len(v.bytes) > 0 {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, err
	}
	return v.bytes, nil
}

// encodeCommand returns a command as redigo sends it.
func encodeCommand(words ...string) []byte {
	command := fmt.Appendf(nil, "*%d\r\n", len(words))
	for _, word := range words {
		command = fmt.Appendf(command, "$%d\r\n%s\r\n", len(word), word)
	}
	return command
}

// decodeValue decodes a result of readValue.
func decodeValue(value []byte) (any, error) {
	return redis.NewConn(bufferConn{buffer: bytes.NewReader(value)}, 0, 0).Receive()
}

// A bufferConn has the methods with which redigo receives.
type bufferConn struct {
	net.Conn
	buffer *bytes.Reader
}

func (c bufferConn) Read(p []byte) (int, error)    { return c.buffer.Read(p) }
func (bufferConn) SetReadDeadline(time.Time) error { return nil }
func (bufferConn) Close() error                    { return nil }

// A redisValue is a value that is being read.
type redisValue struct {
	reader *bufio.Reader
	memory memory.Reservation
	bytes  []byte
}

func (v *redisValue) read(depth int) error {
	line, err := v.readLine()
	if err != nil {
		return err
	}
	switch line[0] {
	case '+', '-', ':':
		return nil
	case '$', '*':
	default:
		return fmt.Errorf("a response that begins with %.20q is not from Redis", line)
	}
	if string(line[1:]) == "-1" { // null
		return nil
	}
	n, err := strconv.ParseUint(string(line[1:]), 10, 30)
	if err != nil {
		return fmt.Errorf("invalid length %.20q", line)
	}
	if line[0] == '$' {
		if err = v.readBytes(int(n) + len("\r\n")); err == nil && !bytes.HasSuffix(v.bytes, []byte("\r\n")) {
			return errors.New("a string of the reply is longer than its length")
		}
		return err
	}
	if depth == maxRedisDepth {
		return fmt.Errorf("a reply has more than %d nested arrays", maxRedisDepth)
	}
	for ; n > 0 && err == nil; n-- {
		err = v.read(depth + 1)
	}
	return err
}

// readLine returns a non-empty line without its CRLF.
func (v *redisValue) readLine() ([]byte, error) {
	start := len(v.bytes)
	for {
		part, readErr := v.reader.ReadSlice('\n')
		if err := v.appendBytes(part); err != nil {
			return nil, err
		}
		if readErr == nil {
			break
		}
		if readErr != bufio.ErrBufferFull {
			return nil, readErr
		}
	}
	line := v.bytes[start:]
	if len(line) < 3 || line[len(line)-2] != '\r' {
		return nil, errors.New("a line of the reply is empty or lacks its carriage return")
	}
	return line[:len(line)-2], nil
}

func (v *redisValue) readBytes(n int) error {
	for n > 0 {
		part, err := v.reader.Peek(min(n, v.reader.Size()))
		if err != nil {
			return err
		}
		if err := v.appendBytes(part); err != nil {
			return err
		}
		_, _ = v.reader.Discard(len(part))
		n -= len(part)
	}
	return nil
}

func (v *redisValue) appendBytes(part []byte) (err error) {
	if need := len(v.bytes) + len(part); need > cap(v.bytes) {
		// The client copies the reply, and the exporter copies it into strings.
		if err := v.memory.Grow(2 * (2*need - cap(v.bytes))); err != nil {
			return err
		}
		if v.bytes, err = v.memory.Enlarge(v.bytes, 2*need); err != nil {
			return err
		}
	}
	v.bytes = append(v.bytes, part...)
	return nil
}
