package exporter

import (
	"bytes"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prometheus/blackbox_exporter/config"
	"github.com/prometheus/blackbox_exporter/prober"
	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	linux "golang.org/x/sys/unix"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func enableLoopback() error {
	socket, err := linux.Socket(linux.AF_INET, linux.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	defer linux.Close(socket)
	request, _ := linux.NewIfreq("lo")
	request.SetUint16(linux.IFF_UP)
	return linux.IoctlIfreq(socket, linux.SIOCSIFFLAGS, request)
}

// setNetworkParameter changes the namespace of the calling thread.
func setNetworkParameter(name, value string) error {
	return os.WriteFile("/proc/sys/net/"+name, []byte(value), 0)
}

// serveEchoes replies in place of the kernel. A pending mask causes one more packet before the
// reply: the reply with the mask applied by XOR, and with a valid checksum.
func serveEchoes(c net.PacketConn, request, reply byte, pending *atomic.Pointer[[]byte]) {
	buffer := make([]byte, 64<<10)
	for n, peer, err := c.ReadFrom(buffer); !errors.Is(err, net.ErrClosed); n, peer, err = c.ReadFrom(buffer) {
		if n < 8 || buffer[0] != request {
			continue
		}
		send := func(packet []byte) {
			m := icmp.Message{Type: ipv4.ICMPType(packet[0]), Code: int(packet[1]), Body: &icmp.RawBody{Data: packet[4:]}}
			if reply == byte(ipv6.ICMPTypeEchoReply) {
				m.Type = ipv6.ICMPType(packet[0])
			}
			packet, _ = m.Marshal(nil)
			_, _ = c.WriteTo(packet, peer)
		}
		buffer[0] = reply
		if mask := pending.Swap(nil); mask != nil {
			packet := append(bytes.Clone(*mask), make([]byte, max(0, 4-len(*mask)))...)
			subtle.XORBytes(packet, packet, buffer[:n])
			send(packet)
		}
		send(buffer[:n])
	}
}

// startEchoServers must run in the namespace.
func startEchoServers(t testing.TB, pending *atomic.Pointer[[]byte]) error {
	err := errors.Join(enableLoopback(), setNetworkParameter("ipv4/icmp_echo_ignore_all", "1"), setNetworkParameter("ipv6/icmp/echo_ignore_all", "1"))
	start := func(network, address string, request, reply byte) error {
		c, err := net.ListenPacket(network, address)
		if err != nil {
			return err
		}
		var running sync.WaitGroup
		running.Go(func() { serveEchoes(c, request, reply, pending) })
		t.Cleanup(func() { _ = c.Close(); running.Wait() })
		return nil
	}
	return errors.Join(err, start("ip4:icmp", "127.0.0.1", byte(ipv4.ICMPTypeEcho), byte(ipv4.ICMPTypeEchoReply)),
		start("ip6:ipv6-icmp", "::1", byte(ipv6.ICMPTypeEchoRequest), byte(ipv6.ICMPTypeEchoReply)))
}

// A probe must ignore any packet that precedes its reply. The target calls the component's prober
// directly, because the component would call it on a thread outside the namespace.
func FuzzICMPResponse(f *testing.F) {
	run := fuzztest.StartNetworkNamespace(f)
	var pending atomic.Pointer[[]byte]
	var err error
	run(func() { err = startEchoServers(f, &pending) })
	if err != nil {
		f.Fatal(err)
	}
	modules := &config.Config{Modules: map[string]config.Module{
		"ip4":   {Prober: "icmp", ICMP: config.ICMPProbe{IPProtocol: "ip4"}},
		"whole": {Prober: "icmp", ICMP: config.ICMPProbe{IPProtocol: "ip4", DontFragment: true}},
		"ip6":   {Prober: "icmp", ICMP: config.ICMPProbe{IPProtocol: "ip6"}},
	}}
	queries := []string{"?module=ip4&target=127.0.0.1", "?module=whole&target=127.0.0.1", "?module=ip6&target=::1"}
	for i := range queries {
		for _, mask := range []string{"", strings.Repeat("\x00", 36), "\x03\x01\x00\x00\x00\x00\x00\x00\x45", strings.Repeat("\x00", 2000)} {
			f.Add(uint8(i), false, []byte(mask))
			f.Add(uint8(i), true, []byte(mask))
		}
	}
	f.Fuzz(func(t *testing.T, query uint8, rawSocket bool, mask []byte) {
		groups := fmt.Sprintf("%d %[1]d", os.Getgid()) // the groups that need no raw socket
		if rawSocket {
			groups = "1 0"
		}
		run(func() { err = setNetworkParameter("ipv4/ping_group_range", groups) })
		if err != nil {
			t.Fatal(err)
		}
		pending.Store(new(bytes.Clone(mask)))
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/"+fuzztest.Pick(queries, query), nil)
		r.Header.Set("X-Prometheus-Scrape-Timeout-Seconds", "8")
		fuzztest.CheckAllocation(t, len(mask), func() {
			run(func() {
				prober.Handler(w, r, modules, discardLog, new(prober.ResultHistory), 0, nil, nil, newProbeLogConfig(discardLog))
			})
		})
		if page := w.Body.String(); !strings.Contains(page, "\nprobe_success 1") || pending.Load() != nil {
			t.Errorf("the probe has failed, or has not reached the server:\n%s", page)
		}
	})
}
