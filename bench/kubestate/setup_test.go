package kubestate

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/bench/internal/nodes"
	"github.com/divvy-collector/divvy/testkit/testbed"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// A setup is a group of processes that deliver the state of all objects to a receiver of their own.
type setup struct {
	b         *testing.B
	receiver  *testbed.Receiver
	writeURL  string
	processes []*process
	samples   int64 // delivered before the window; after endWindow, in it
}

type process struct {
	*nodes.Group
	name      string
	pprofAddr string

	before, after nodes.Usage // the window
	heapBytes     []float64
}

func newSetup(b *testing.B) *setup {
	receiver := testbed.NewReceiver(testbed.ReceiverConfig{})
	server, err := testbed.Serve("", 0, receiver)
	must(b, err)
	b.Cleanup(func() { server.Close() })

	return &setup{b: b, receiver: receiver, writeURL: "http://" + server.Addr() + "/api/v1/write"}
}

// The offset keeps the only scrape away from the ends of the window, where it would count in part.
const vmagentConfig = `
scrape_configs:
- job_name: kube-state-metrics
  honor_labels: true
  scrape_interval: %[1]s
  scrape_timeout: %[1]s
  scrape_offset: %[2]dms
  static_configs: [{targets: [%[3]q]}]
`

// startPeers starts kube-state-metrics, and vmagent with the flags of the main benchmark.
func startPeers(b *testing.B, kubeconfig string) *setup {
	s := newSetup(b)
	pageAddr := testnet.ReserveAddr(b)
	pprofAddr := testnet.ReserveAddr(b)
	host, port, _ := net.SplitHostPort(pageAddr)
	pprofHost, pprofPort, _ := net.SplitHostPort(pprofAddr)
	s.startProcess("kube-state-metrics", pprofAddr, ".cache/kube-state-metrics", "--kubeconfig="+kubeconfig,
		"--host="+host, "--port="+port, "--telemetry-host="+pprofHost, "--telemetry-port="+pprofPort)

	addr := testnet.ReserveAddr(b)
	offsetMillis := time.Now().Add(interval/2).UnixMilli() % interval.Milliseconds()
	config := s.writeConfig(fmt.Sprintf(vmagentConfig, interval, offsetMillis, pageAddr))
	s.startProcess("vmagent", addr, ".cache/vmagent", "-httpListenAddr="+addr, "-loggerLevel=WARN",
		"-promscrape.config="+config, "-promscrape.maxScrapeSize=1GB", "-promscrape.dropOriginalLabels",
		"-remoteWrite.url="+s.writeURL, "-remoteWrite.tmpDataPath="+b.TempDir(),
		"-remoteWrite.forcePromProto", "-enableMetadata=false")
	return s
}

const divvyConfig = `
logging { level = "warn" }

prometheus.exporter.kube_state "objects" {
  client { kubeconfig_file = %q }
}

prometheus.scrape "objects" {
  targets         = prometheus.exporter.kube_state.objects.targets
  forward_to      = [prometheus.remote_write.sink.receiver]
  honor_labels    = true
  scrape_interval = %q
  clustering { enabled = true }
}

prometheus.remote_write "sink" {
  endpoint {
    name = "sink"
    url  = %q
  }
}
`

// startDivvy starts a cluster with the given number of nodes.
func startDivvy(b *testing.B, kubeconfig string, size int) *setup {
	s := newSetup(b)
	config := s.writeConfig(fmt.Sprintf(divvyConfig, kubeconfig, interval, s.writeURL))
	addrs, err := nodes.FindFreeAddrs(size)
	must(b, err)

	for n, addr := range addrs {
		s.startProcess(fmt.Sprintf("divvy, node %d of %d", n+1, size), addr, "divvy", "run",
			"--server.http.listen-addr="+addr, "--server.http.enable-pprof", "--storage.path="+b.TempDir(),
			"--cluster.enabled", fmt.Sprint("--cluster.node-name=node-", n), "--cluster.advertise-address="+addr,
			"--cluster.join-addresses="+strings.Join(addrs, ","), fmt.Sprint("--cluster.wait-for-size=", size), config)
	}
	return s
}

func (s *setup) writeConfig(text string) (path string) {
	path = filepath.Join(s.b.TempDir(), "config")
	must(s.b, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// startProcess runs a program, whose path is relative to the source tree, until the benchmark ends.
func (s *setup) startProcess(name, pprofAddr, program string, arguments ...string) {
	group, err := nodes.Start(s.b.Context(), filepath.Join("../..", program), arguments)
	must(s.b, err)
	s.b.Cleanup(group.Kill)

	s.processes = append(s.processes, &process{Group: group, name: name, pprofAddr: pprofAddr})
}

func (s *setup) startWindow() {
	s.samples = s.receiver.Report().Samples
	for _, p := range s.processes {
		p.before = s.readUsage(p)
	}
}

func (s *setup) endWindow() {
	s.samples = s.receiver.Report().Samples - s.samples
	for _, p := range s.processes {
		p.after = s.readUsage(p)
	}
}

func (s *setup) readUsage(p *process) nodes.Usage {
	usage, err := p.ReadUsage()
	must(s.b, err)
	return usage
}

// readHeaps records the heap of each process after a garbage collection.
func (s *setup) readHeaps() {
	for _, p := range s.processes {
		response, err := http.Get("http://" + p.pprofAddr + "/debug/pprof/heap?gc=1&debug=1")
		must(s.b, err)
		profile, err := io.ReadAll(response.Body)
		response.Body.Close()
		must(s.b, err)

		var heapBytes float64
		_, value, _ := strings.Cut(string(profile), "# HeapAlloc = ")
		_, err = fmt.Sscan(value, &heapBytes)
		must(s.b, err)
		p.heapBytes = append(p.heapBytes, heapBytes)
	}
}
