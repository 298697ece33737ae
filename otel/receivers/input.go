package receivers

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
	"net"
	"os"
	"strconv"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/entry"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator/helper"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator/input/tcp"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator/input/udp"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/trim"
	"go.opentelemetry.io/collector/component"
	"go.uber.org/zap"
	"golang.org/x/text/encoding"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/otel/servers"
)

// An inputConfig is the operator.Builder of an input. It has either tcp or udp.
type inputConfig struct {
	helper.InputConfig
	tcp     *tcp.BaseConfig
	udp     *udp.BaseConfig
	servers *servers.Servers
}

// An input is the operator that turns connections or datagrams into entries.
type input struct {
	helper.InputOperator
	cfg      inputConfig
	settings tcp.BaseConfig // also of udp, whose settings are a subset
	encoding encoding.Encoding
	split    bufio.SplitFunc
	resolver *helper.IPResolver // nil: entries get no attributes
}

// Build implements operator.Builder. The library's input is built only to check the settings, and
// to look up the encoding.
func (c inputConfig) Build(set component.TelemetrySettings) (operator.Operator, error) {
	in := &input{cfg: c}
	if u := c.udp; u != nil {
		in.settings = tcp.BaseConfig{
			ListenAddress:   u.ListenAddress,
			MaxLogSize:      udp.MaxUDPSize,
			OneLogPerPacket: u.OneLogPerPacket,
			AddAttributes:   u.AddAttributes,
			Encoding:        u.Encoding,
			SplitConfig:     u.SplitConfig,
			TrimConfig:      u.TrimConfig,
		}
	} else {
		in.settings = *c.tcp
	}
	s := &in.settings
	s.MaxLogSize = cmp.Or(s.MaxLogSize, tcp.DefaultMaxLogSize)

	library := tcp.Config{InputConfig: c.InputConfig, BaseConfig: *s}
	library.AddAttributes = false // its resolver would start a goroutine
	library.SplitFuncBuilder = func(enc encoding.Encoding) (split bufio.SplitFunc, err error) {
		if s.SplitFuncBuilder != nil {
			split, err = s.SplitFuncBuilder(enc)
		} else {
			split, err = s.SplitConfig.Func(enc, true, int(s.MaxLogSize))
		}
		in.encoding = enc
		in.split = trim.WithFunc(split, s.TrimConfig.Func())
		return split, err
	}

	_, err := library.Build(set)
	if err == nil {
		in.InputOperator, err = c.InputConfig.Build(set)
	}
	return in, err
}

// Start implements operator.Operator.
func (in *input) Start(operator.Persister) error {
	if in.settings.AddAttributes {
		in.resolver = helper.NewIPResolver()
	}

	if in.cfg.udp == nil {
		address := listener.Address{Network: "tcp", Address: in.settings.ListenAddress}
		socket := listener.Config{Address: address, OneWay: true, PassesOn: true}
		return in.cfg.servers.ServeConnections(socket, in.settings.TLS, in.readConnection)
	}

	address := listener.Address{Network: "udp", Address: in.settings.ListenAddress}
	socket := listener.PacketConfig{Address: address, Queue: 100}
	if async := in.cfg.udp.AsyncConfig; async != nil {
		socket.Workers = max(async.Processors, 1)
		socket.Queue = max(async.MaxQueueLength, socket.Queue)
	}
	return in.cfg.servers.ServePackets(socket, in.readPacket)
}

// Stop implements operator.Operator. The receiver has already shut the servers down.
func (in *input) Stop() error {
	if in.resolver != nil {
		in.resolver.Stop()
	}
	return nil
}

func (in *input) readPacket(socket net.PacketConn, data []byte, from net.Addr) {
	data = bytes.TrimRightFunc(data, func(r rune) bool { return r < ' ' })
	if in.settings.OneLogPerPacket {
		in.emitLine(data, socket.LocalAddr(), from)
		return
	}
	in.readLines(bytes.NewReader(data), in.split, socket.LocalAddr(), from)
}

func (in *input) readConnection(conn net.Conn) {
	if !in.settings.OneLogPerPacket {
		split := in.split
		if in.settings.SplitFuncBuilder == nil { // with octet counting, the end of a skipped message is unknown
			split = listener.SkipLongLines(split, int(in.settings.MaxLogSize), func() { in.countLongLine(conn.RemoteAddr()) })
		}
		in.readLines(conn, listener.PassOnLines(conn, split), conn.LocalAddr(), conn.RemoteAddr())
		return
	}

	// The first max_log_size bytes of the connection are one entry, and the rest is discarded.
	limit := int(in.settings.MaxLogSize)
	splitAtEnd := func(data []byte, atEOF bool) (int, []byte, error) {
		if atEOF || len(data) == limit {
			return 0, data, bufio.ErrFinalToken
		}
		return 0, nil, nil
	}
	first := io.LimitReader(conn, int64(limit))
	if !in.readLines(first, listener.PassOnLines(conn, splitAtEnd), conn.LocalAddr(), conn.RemoteAddr()) {
		_, _ = io.Copy(io.Discard, conn)
	}
}

func (in *input) countLongLine(peer net.Addr) {
	failure := accounting.Failure{Error: "a line is longer than max_log_size", Example: "from " + peer.String()}
	accounting.FromContext(in.cfg.servers.Context()).AddFailed(accounting.LogRecords, 1, failure)
}

// readLines emits the lines of r. It reserves memory before growing its buffer.
func (in *input) readLines(r io.Reader, split bufio.SplitFunc, local, peer net.Addr) (isReplaced bool) {
	reserved := in.cfg.servers.Memory().ReserveForConnection()
	defer reserved.Release()

	lines := bufio.NewScanner(r)
	lines.Buffer(nil, int(in.settings.MaxLogSize))
	lines.Split(listener.ReserveLines(in.cfg.servers.Context(), &reserved, split))
	for lines.Scan() {
		in.emitLine(lines.Bytes(), local, peer)
	}

	err := lines.Err()
	isReplaced = errors.Is(err, listener.ErrReplaced)
	isClosed := isReplaced || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, net.ErrClosed)
	if errors.Is(err, bufio.ErrTooLong) { // other errors, such as a reset by a probe, lose no line
		in.cfg.servers.CountMessage(peer, errors.New("a line is longer than max_log_size, so its connection was closed"))
	}
	if err != nil && !isClosed {
		in.Logger().Error("cannot read the sender's lines", zap.Stringer("peer", peer), zap.Error(err))
	}
	return isReplaced
}

func (in *input) emitLine(line []byte, local, peer net.Addr) {
	if err := in.forwardLine(line, local, peer); err != nil {
		in.Logger().Error("cannot forward a line", zap.Error(err))
	}
}

func (in *input) forwardLine(line []byte, local, peer net.Addr) error {
	decoded, err := in.encoding.NewDecoder().Bytes(line)
	if err != nil {
		return err
	}
	e, err := in.NewEntry(string(decoded))
	if err != nil {
		return err
	}

	if in.resolver != nil {
		in.addAddress(e, "net.host.", local)
		in.addAddress(e, "net.peer.", peer)
	}
	return in.Write(in.cfg.servers.WorkContext(), e)
}

func (in *input) addAddress(e *entry.Entry, prefix string, addr net.Addr) {
	var ip net.IP
	var port int
	switch a := addr.(type) {
	case *net.TCPAddr:
		ip, port = a.IP, a.Port
		e.AddAttribute("net.transport", "IP.TCP")
	case *net.UDPAddr:
		ip, port = a.IP, a.Port
		e.AddAttribute("net.transport", "IP.UDP")
	}

	e.AddAttribute(prefix+"ip", ip.String())
	e.AddAttribute(prefix+"port", strconv.Itoa(port))
	e.AddAttribute(prefix+"name", in.resolver.GetHostFromIP(ip.String()))
}
