package syslog

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"

	"github.com/prometheus/procfs"
	"golang.org/x/net/ipv4"

	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
)

// Limits on buffered datagrams.
const (
	readBatchSize = 64      // datagrams
	blockBytes    = 4 << 20 // of a block
	kernelBuffer  = 8 << 20 // requested bytes; the kernel may grant fewer
)

// A datagramBlock holds received datagrams back to back.
type datagramBlock struct {
	bytes []byte
	parts []datagramPart
}

type datagramPart struct {
	end  int // in bytes
	from netip.Addr
}

func (b *datagramBlock) isFull() bool {
	return len(b.bytes) >= blockBytes || len(b.parts) >= blockBytes/64
}

// A datagramBuffer holds datagrams until they are forwarded, so that one goroutine can keep reading
// while another waits for the sink.
type datagramBuffer struct {
	filled  chan struct{} // signals that the block is not empty; closed when reading stops
	emptied chan struct{} // signals that the block was swapped

	mu    sync.Mutex
	block *datagramBlock
}

func newDatagramBuffer() *datagramBuffer {
	return &datagramBuffer{filled: make(chan struct{}, 1), emptied: make(chan struct{}, 1), block: &datagramBlock{}}
}

// swapBlock replaces the current block with an empty one, and returns it.
func (buf *datagramBuffer) swapBlock(empty *datagramBlock) *datagramBlock {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	b := buf.block
	buf.block = empty
	syncs.Notify(buf.emptied)
	return b
}

// addDatagrams copies list into the block. If that fills the block, it waits for swapBlock, while
// the kernel buffers as many datagrams as it can.
func (buf *datagramBuffer) addDatagrams(list []ipv4.Message) {
	if len(list) == 0 {
		return
	}

	buf.mu.Lock()
	for _, d := range list {
		buf.block.bytes = append(buf.block.bytes, d.Buffers[0][:d.N]...)
		buf.block.parts = append(buf.block.parts, datagramPart{
			end:  len(buf.block.bytes),
			from: toAddr(d.Addr.(*net.UDPAddr).IP),
		})
	}
	full := buf.block.isFull()
	buf.mu.Unlock()

	syncs.Notify(buf.filled)
	for full {
		if _, open := <-buf.emptied; !open {
			return
		}
		buf.mu.Lock()
		full = buf.block.isFull()
		buf.mu.Unlock()
	}
}

// serveUDP reads datagrams until ctx is done or there is an error. graceCtx bounds the forwarding
// of their lines.
func (l *Listener) serveUDP(ctx, graceCtx context.Context) error {
	cfg := listener.PacketConfig{Address: l.Address(), ReadBuffer: kernelBuffer}
	socket, err := l.cfg.Sockets.ListenPacket(ctx, cfg)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	l.updateStatus(func(s *Status) { *s = Status{Address: socket.Conn.LocalAddr().String(), Ready: true} })

	buf := newDatagramBuffer()
	forwarder := supervise.NewGroup(ctx)
	defer forwarder.Wait()
	defer socket.Close()
	defer close(buf.filled)

	forwarder.Go(func() {
		defer close(buf.emptied) // the reader must not wait after a panic
		l.forwardDatagrams(graceCtx, buf)
	})
	return l.readDatagrams(socket.Conn, buf)
}

// readDatagrams fills buf until the read deadline expires or a read fails.
func (l *Listener) readDatagrams(conn net.PacketConn, buf *datagramBuffer) error {
	list := make([]ipv4.Message, readBatchSize)
	for i := range list {
		// One extra byte detects an oversized datagram.
		list[i].Buffers = [][]byte{make([]byte, min(l.cfg.MaxMessage+1, 64<<10))}
	}

	for reader := ipv4.NewPacketConn(conn); ; {
		n, err := reader.ReadBatch(list, 0)
		buf.addDatagrams(list[:max(n, 0)])
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read datagrams: %w", err)
		}
	}
}

// forwardDatagrams sends buffered datagrams to the sink, until reading stops.
func (l *Listener) forwardDatagrams(graceCtx context.Context, buf *datagramBuffer) {
	spare := &datagramBlock{}
	batch := l.newBatchBuilder()
	defer batch.releaseTable()

	for range buf.filled {
		b := buf.swapBlock(spare)
		batch.startBatch()

		var names map[netip.Addr]string
		if batch.state.usage.name {
			names = l.cfg.Names.resolveSenders(graceCtx, b.parts)
		}

		from := 0
		for _, d := range b.parts {
			batch.peer = peer{addr: d.from, name: names[d.from]}
			splitDatagram(b.bytes[from:d.end], l.cfg.Format, l.cfg.MaxMessage, batch.addMessage)
			from = d.end
		}

		_ = batch.flush(graceCtx) // flush counts lost lines
		b.bytes = b.bytes[:0]
		b.parts = b.parts[:0]
		spare = b
	}
}

// Dropped returns how many datagrams the kernel dropped at the listener's socket. It is 0 on
// systems other than Linux.
func (l *Listener) Dropped() float64 {
	s := l.Status()
	at, err := netip.ParseAddrPort(s.Address)
	if !l.cfg.UDP || !s.Ready || err != nil {
		return 0
	}

	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return 0
	}
	sockets, _ := fs.NetUDP()
	more, _ := fs.NetUDP6()

	dropped := 0.0
	for _, socket := range append(sockets, more...) {
		isOwn := socket.LocalPort == uint64(at.Port()) && toAddr(socket.LocalAddr) == at.Addr().Unmap()
		if isOwn && socket.Drops != nil {
			dropped += float64(*socket.Drops)
		}
	}
	return dropped
}
