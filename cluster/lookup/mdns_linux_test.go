package lookup

import (
	"io"
	"log"
	"net"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// startMDNSServer responds to queries for the service _divvy._tcp. The result looks up the
// service in a network namespace, which keeps the multicast from other machines.
func startMDNSServer(t testing.TB) (lookUp func(response []byte, timeout, v6 string) ([]string, error)) {
	original := log.Writer()
	log.SetOutput(io.Discard) // the library logs each query
	t.Cleanup(func() { log.SetOutput(original) })
	run := fuzztest.StartNetworkNamespace(t)
	var server *net.UDPConn
	var err error
	run(func() {
		err = exec.Command("sh", "-ec", "ip link set lo up multicast on; ip route add 224.0.0.0/4 dev lo src 127.0.0.1; ip -6 route add local ff00::/8 dev lo").Run()
		if err == nil {
			server, err = net.ListenMulticastUDP("udp4", nil, &net.UDPAddr{IP: net.IPv4(224, 0, 0, 251), Port: 5353})
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	var pending atomic.Pointer[[]byte]
	var running sync.WaitGroup
	running.Go(func() {
		query := make([]byte, 1500)
		for _, client, err := server.ReadFrom(query); err == nil; _, client, err = server.ReadFrom(query) {
			if response := pending.Swap(nil); response != nil {
				server.WriteTo(*response, client)
			}
		}
	})
	t.Cleanup(func() { server.Close(); running.Wait() })
	return func(response []byte, timeout, v6 string) (addresses []string, err error) {
		pending.Store(new(slices.Clone(response)))
		run(func() {
			addresses, err = mdnsProvider{}.Addrs(map[string]string{"service": "_divvy._tcp", "timeout": timeout, "v6": v6}, nil)
		})
		return addresses, err
	}
}

func encodeMDNSResponse(t testing.TB) []byte {
	var m dns.Msg
	for _, text := range []string{
		"_divvy._tcp.local. PTR a._divvy._tcp.local.", "a._divvy._tcp.local. SRV 0 0 12345 a.local.", `a._divvy._tcp.local. TXT "x"`,
		"a.local. A 10.0.0.1", "a.local. AAAA fd00::1",
	} {
		record, err := dns.NewRR(text)
		if err != nil {
			t.Fatal(err)
		}
		m.Answer = append(m.Answer, record)
	}
	response, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return response
}

func TestMDNSPrefersIPv6(t *testing.T) {
	if testing.Short() {
		t.Skip("each query lasts until its timeout")
	}
	lookUp := startMDNSServer(t)
	for v6, want := range map[string]string{"": "[fd00::1]:12345", "false": "10.0.0.1:12345"} {
		if got, err := lookUp(encodeMDNSResponse(t), "3s", v6); !slices.Equal(got, []string{want}) || err != nil {
			t.Errorf("v6=%s: got %q, %v; want %s", v6, got, err, want)
		}
	}
}

func FuzzMDNSResponse(f *testing.F) {
	lookUp := startMDNSServer(f)
	f.Add(encodeMDNSResponse(f))
	f.Fuzz(func(t *testing.T, response []byte) {
		fuzztest.CheckAllocation(t, len(response), func() {
			if _, err := lookUp(response, "5ms", ""); err != nil {
				t.Error(err)
			}
		})
	})
}
