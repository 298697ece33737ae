package main

import (
	"io"
	"log"
	"net"
	"sync"
	"sync/atomic"
)

// A countingProxy forwards TCP connections to one server and counts the bytes that the server sends.
type countingProxy struct {
	listener  net.Listener
	sentBytes atomic.Int64
	wg        sync.WaitGroup
}

func openProxy(serverAddr string) (*countingProxy, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &countingProxy{listener: l}
	p.wg.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			p.wg.Go(func() { p.forwardConnection(client, serverAddr) })
		}
	})
	return p, nil
}

func (p *countingProxy) forwardConnection(client net.Conn, serverAddr string) {
	defer client.Close()
	server, err := net.Dial("tcp", serverAddr)
	if err != nil {
		log.Printf("proxy: %v", err)
		return
	}
	p.wg.Go(func() {
		_, _ = io.Copy(server, client)
		server.Close()
	})
	_, _ = io.Copy(client, io.TeeReader(server, p))
}

// Write counts b as sent by the server.
func (p *countingProxy) Write(b []byte) (int, error) {
	p.sentBytes.Add(int64(len(b)))
	return len(b), nil
}

// Close stops listening and waits until the clients have disconnected.
func (p *countingProxy) Close() {
	p.listener.Close()
	p.wg.Wait()
}
