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

	"github.com/divvy-collector/divvy/internal/listener"
	"github.com/divvy-collector/divvy/internal/supervise"
)

// Bounds of what waits for the sink.
const (
	readBatchSize = 64      // datagrams
	blockBytes    = 4 << 20 // of a block
	kernelBuffer  = 8 << 20 // which is asked for; the kernel has its own limit
)

// A datagramBlock is datagrams that have been read.
type datagramBlock struct {
	bytes []byte
	parts []datagramPart
}

type datagramPart struct {
	end  int // in bytes
	from netip.Addr
}

// isFull reports whether nothing more should be put into the block.
func (b *datagramBlock) isFull() bool {
	return len(b.bytes) >= blockBytes || len(b.parts) >= blockBytes/64
}

// A datagramBuffer is what was read and not passed on: one goroutine reads on while another waits for
// the sink.
type datagramBuffer struct {
	filled  chan struct{} // has one element if there is something in the block; closed at the end
	emptied chan struct{} // has one element if the block was taken

	mu    sync.Mutex
	block *datagramBlock
}

func newDatagramBuffer() *datagramBuffer {
	return &datagramBuffer{filled: make(chan struct{}, 1), emptied: make(chan struct{}, 1), block: &datagramBlock{}}
}

// swapBlock returns the block, and puts an empty one there.
func (buf *datagramBuffer) swapBlock(empty *datagramBlock) *datagramBlock {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	b := buf.block
	buf.block = empty
	trySignal(buf.emptied)
	return b
}

// addDatagrams puts what was read into the block. If that is full then, it waits until it is taken:
// meanwhile the kernel keeps what comes, as long as it can.
func (buf *datagramBuffer) addDatagrams(list []ipv4.Message) {
	if len(list) == 0 {
		return
	}
	buf.mu.Lock()
	for _, d := range list {
		buf.block.bytes = append(buf.block.bytes, d.Buffers[0][:d.N]...)
		buf.block.parts = append(buf.block.parts, datagramPart{end: len(buf.block.bytes), from: toAddr(d.Addr.(*net.UDPAddr).IP)})
	}
	full := buf.block.isFull()
	buf.mu.Unlock()
	trySignal(buf.filled)
	for full {
		if _, open := <-buf.emptied; !open {
			return
		}
		buf.mu.Lock()
		full = buf.block.isFull()
		buf.mu.Unlock()
	}
}

// trySignal puts an element into a channel that has none.
func trySignal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// serveUDP reads datagrams until ctx is done or there is an error. work is for what has
// arrived.
func (l *Listener) serveUDP(ctx, graceCtx context.Context) error {
	socket, err := l.cfg.Sockets.ListenPacket(ctx, listener.PacketConfig{Address: l.Address(), ReadBuffer: kernelBuffer})
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	l.updateStatus(func(s *Status) { *s = Status{Address: socket.Conn.LocalAddr().String(), Ready: true} })
	buf, forwarder := newDatagramBuffer(), supervise.NewGroup(ctx)
	defer forwarder.Wait()
	defer socket.Close()
	defer close(buf.filled)
	forwarder.Go(func() {
		defer close(buf.emptied) // the reader must not wait after a panic
		l.forwardDatagrams(graceCtx, buf)
	})
	return l.readDatagrams(socket.Conn, buf)
}

// readDatagrams puts datagrams on the pile until there are no more.
func (l *Listener) readDatagrams(conn net.PacketConn, buf *datagramBuffer) error {
	list := make([]ipv4.Message, readBatchSize)
	for i := range list {
		// One byte more than may be tells a datagram that is too long.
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

// forwardDatagrams gives the sink what is on the pile, until the end of it.
func (l *Listener) forwardDatagrams(graceCtx context.Context, buf *datagramBuffer) {
	batch, spare := l.newBatchBuilder(), &datagramBlock{}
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
		_ = batch.flush(graceCtx) // what nobody takes is counted
		b.bytes, b.parts = b.bytes[:0], b.parts[:0]
		spare = b
	}
}

// Dropped returns how many datagrams the kernel dropped at the listener's socket. Only Linux
// tells.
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
		if socket.Drops != nil && socket.LocalPort == uint64(at.Port()) && toAddr(socket.LocalAddr) == at.Addr().Unmap() {
			dropped += float64(*socket.Drops)
		}
	}
	return dropped
}
