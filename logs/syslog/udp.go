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
	readAtOnce   = 64      // datagrams
	blockBytes   = 4 << 20 // of a block
	kernelBuffer = 8 << 20 // which is asked for; the kernel has its own limit
)

// A block is datagrams that have been read.
type block struct {
	bytes []byte
	parts []datagramPart
}

type datagramPart struct {
	end  int // in bytes
	from netip.Addr
}

// full reports whether nothing more should be put into the block.
func (b *block) full() bool { return len(b.bytes) >= blockBytes || len(b.parts) >= blockBytes/64 }

// A pile is what was read and not passed on: one goroutine reads on while another waits for
// the sink.
type pile struct {
	filled  chan struct{} // has one element if there is something in the block; closed at the end
	emptied chan struct{} // has one element if the block was taken

	mu    sync.Mutex
	block *block
}

func newPile() *pile {
	return &pile{filled: make(chan struct{}, 1), emptied: make(chan struct{}, 1), block: &block{}}
}

// take returns the block, and puts an empty one there.
func (p *pile) take(empty *block) *block {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := p.block
	p.block = empty
	signal(p.emptied)
	return b
}

// add puts what was read into the block. If that is full then, it waits until it is taken:
// meanwhile the kernel keeps what comes, as long as it can.
func (p *pile) add(list []ipv4.Message) {
	if len(list) == 0 {
		return
	}
	p.mu.Lock()
	for _, d := range list {
		p.block.bytes = append(p.block.bytes, d.Buffers[0][:d.N]...)
		p.block.parts = append(p.block.parts, datagramPart{end: len(p.block.bytes), from: address(d.Addr.(*net.UDPAddr).IP)})
	}
	full := p.block.full()
	p.mu.Unlock()
	signal(p.filled)
	for full {
		if _, open := <-p.emptied; !open {
			return
		}
		p.mu.Lock()
		full = p.block.full()
		p.mu.Unlock()
	}
}

// signal puts an element into a channel that has none.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// serveUDP reads datagrams until ctx is done or there is an error. work is for what has
// arrived.
func (l *Listener) serveUDP(ctx, work context.Context) error {
	socket, err := l.cfg.Sockets.ListenPacket(ctx, listener.PacketConfig{Address: l.Address(), ReadBuffer: kernelBuffer})
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	l.report(func(s *Status) { *s = Status{Address: socket.Conn.LocalAddr().String(), Ready: true} })
	p, forwarder := newPile(), supervise.NewGroup(ctx)
	defer forwarder.Wait()
	defer socket.Close()
	defer close(p.filled)
	forwarder.Go(func() {
		defer close(p.emptied) // the reader must not wait after a panic
		l.pass(work, p)
	})
	return l.read(socket.Conn, p)
}

// read puts datagrams on the pile until there are no more.
func (l *Listener) read(conn net.PacketConn, p *pile) error {
	list := make([]ipv4.Message, readAtOnce)
	for i := range list {
		// One byte more than may be tells a datagram that is too long.
		list[i].Buffers = [][]byte{make([]byte, min(l.cfg.MaxMessage+1, 64<<10))}
	}
	for reader := ipv4.NewPacketConn(conn); ; {
		n, err := reader.ReadBatch(list, 0)
		p.add(list[:max(n, 0)])
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read datagrams: %w", err)
		}
	}
}

// pass gives the sink what is on the pile, until the end of it.
func (l *Listener) pass(work context.Context, p *pile) {
	in, spare := l.intake(), &block{}
	defer in.end()
	for range p.filled {
		b := p.take(spare)
		in.begin()
		var names map[netip.Addr]string
		if in.state.needs.name {
			names = l.cfg.Names.all(work, b.parts)
		}
		from := 0
		for _, d := range b.parts {
			in.peer = peer{addr: d.from, name: names[d.from]}
			datagram(b.bytes[from:d.end], l.cfg.Format, l.cfg.MaxMessage, in.add)
			from = d.end
		}
		_ = in.flush(work) // what nobody takes is counted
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
	for _, one := range append(sockets, more...) {
		if one.Drops != nil && one.LocalPort == uint64(at.Port()) && address(one.LocalAddr) == at.Addr().Unmap() {
			dropped += float64(*one.Drops)
		}
	}
	return dropped
}
