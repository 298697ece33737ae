package exporter

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// waitForLine scrapes every millisecond until a line has the given prefix.
func (e *testExporter) waitForLine(line string) {
	e.t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	deadline := time.Now().Add(testTimeout)
	for range tick.C {
		page := "\n" + e.get("").Body.String()
		if strings.Contains(page, "\n"+line) {
			return
		}
		if time.Now().After(deadline) {
			e.t.Fatalf("no line ever begins with %q:%s", line, page)
		}
	}
}

// dialWithRetry connects to a server that may not listen yet.
func dialWithRetry(t *testing.T, network, address string) net.Conn {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(testTimeout); ; <-tick.C {
		c, err := net.Dial(network, address)
		if err == nil {
			t.Cleanup(func() { c.Close() })
			return c
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

// A hundred reloads while lines arrive lose none of them, over any socket.
func TestStatsdLosesNoLinesDuringReloads(t *testing.T) {
	port, dir := strconv.Itoa(testnet.ReservePort(t)), t.TempDir()
	mapping, socket := filepath.Join(dir, "mapping.yaml"), filepath.Join(dir, "s")
	if err := os.WriteFile(mapping, []byte("mappings:\n- match: web.*.hits\n  name: hits\n  labels: {site: $1}\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	arguments := func(i int) string {
		return fmt.Sprintf("listen_udp = \"127.0.0.1:%s\"\nlisten_tcp = \"127.0.0.1:%[1]s\"\nlisten_unixgram = %q\nmapping_config_path = %q\ncache_size = %d",
			port, socket, mapping, i%3)
	}
	e := startExporter(t, Statsd(), arguments(0))
	if got := e.targets[0]["instance"]; got != "prometheus.exporter.statsd.a" {
		t.Errorf("instance %q", got)
	}
	conns := []net.Conn{dialWithRetry(t, "tcp", "127.0.0.1:"+port), dialWithRetry(t, "unixgram", socket), dialWithRetry(t, "udp", "127.0.0.1:"+port)}
	sent := 0
	send := func() {
		for _, c := range conns {
			if _, err := c.Write([]byte("web.a.hits:1|c\n")); err != nil {
				t.Fatal(err)
			}
			sent++
		}
	}
	for i := range 100 {
		send()
		e.update(arguments(i))
		send()
		e.waitForLine(fmt.Sprintf("hits{site=%q} %d\n", "a", sent))
	}
	e.scrape("", "statsd_exporter_build_info", fmt.Sprintf("statsd_exporter_lines_total %d", sent))
}

// A port that is in use is retried until it is free.
func TestStatsdWaitsForItsPort(t *testing.T) {
	occupied, err := net.ListenPacket("udp", testnet.ReserveAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	address := occupied.LocalAddr().String()
	e := startExporter(t, Statsd(), fmt.Sprintf("listen_udp = %q\nlisten_tcp = \"\"", address))
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(testTimeout); ; <-tick.C {
		if h, _ := e.Health(); h.State == component.Unhealthy && strings.Contains(h.Message, address) {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("the health does not report that the port is in use")
		}
	}
	occupied.Close()
	for deadline := time.Now().Add(testTimeout); ; <-tick.C {
		if h, _ := e.Health(); h.State == component.Healthy {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("the exporter does not listen on the freed port")
		}
	}
	c := dialWithRetry(t, "udp", address)
	if _, err := c.Write([]byte("a:1|c|#team:x\nb:2|g\r\n")); err != nil {
		t.Fatal(err)
	}
	e.waitForLine(`a{team="x"} 1`)
	e.scrape("", "b 2")
}

// Lines are relayed unchanged.
func TestStatsdRelaysLines(t *testing.T) {
	next, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	port := strconv.Itoa(testnet.ReservePort(t))
	startExporter(t, Statsd(), fmt.Sprintf("listen_udp = \"\"\nlisten_tcp = \"127.0.0.1:%s\"\nrelay_addr = %q", port, next.LocalAddr()))
	if _, err := dialWithRetry(t, "tcp", "127.0.0.1:"+port).Write([]byte("a:1|c\nb:2|g\n")); err != nil {
		t.Fatal(err)
	}
	if err := next.SetReadDeadline(time.Now().Add(testTimeout)); err != nil {
		t.Fatal(err)
	}
	got, buf := "", make([]byte, 100)
	for want := "a:1|c\nb:2|g\n"; got != want; {
		n, _, err := next.ReadFrom(buf)
		got += string(buf[:n])
		if err != nil || !strings.HasPrefix(want, got) {
			t.Fatalf("got %q, %v", got, err)
		}
	}
}

func TestStatsdCountsPacketsAndErrorsByTransport(t *testing.T) {
	socket, address := filepath.Join(t.TempDir(), "s"), "127.0.0.1:"+strconv.Itoa(testnet.ReservePort(t))
	e := startExporter(t, Statsd(), fmt.Sprintf("listen_udp = \"\"\nlisten_tcp = %q\nlisten_unixgram = %q", address, socket))
	fmt.Fprint(dialWithRetry(t, "unixgram", socket), "a:1|c")
	e.waitForLine("a 1")
	e.scrape("", "statsd_exporter_unixgram_packets_total 1", "statsd_exporter_udp_packets_total 0", "statsd_exporter_tcp_connection_errors_total 0",
		"statsd_exporter_udp_packet_drops_total 0", "statsd_exporter_event_queue_flushed_total 1")

	c := dialWithRetry(t, "tcp", address).(*net.TCPConn)
	fmt.Fprintln(c, "b:1|c")
	e.waitForLine("b 1")
	if err := c.SetLinger(0); err != nil { // Close then resets the connection
		t.Fatal(err)
	}
	c.Close()
	e.waitForLine("statsd_exporter_tcp_connection_errors_total 1")
}
