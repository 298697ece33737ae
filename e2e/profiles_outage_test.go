package e2e

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers/pyroscope"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// During a server outage, pushed profiles do not accumulate in memory. Accepted profiles survive
// kill -9, and each arrives once.
func TestPushedProfilesSurviveOutageAndKill(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	d := fx.newDivvy()
	d.configure(fmt.Sprintf(`
pyroscope.receive_http "in" {
  http {
    listen_address = %[1]q
    listen_port    = 24041
  }
  forward_to = [pyroscope.write.out.receiver]
}

pyroscope.write "out" {
  endpoint {
    url                = "http://%[1]s:24040"
    max_backoff_period = "1s"
  }
}
`, fx.host))
	d.start()
	fx.waitUntil(10*time.Second, "the component listens", func() bool {
		conn, err := net.Dial("tcp", fx.host+":24041")
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	})
	idle := d.readResidentMemory(t) >> 20
	const profiles, size = 400, 256 << 10
	raw := make([]byte, size)
	rnd := rand.NewChaCha8([32]byte{})
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	for n := range profiles {
		_, _ = rnd.Read(raw)
		url := fmt.Sprintf("http://%s:24041/ingest?name=app%d&number=%d", fx.host, n%10, n)
		resp, err := client.Post(url, "application/octet-stream", bytes.NewReader(raw))
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("profile %d: status %d", n, resp.StatusCode)
		}
	}
	grown := d.readResidentMemory(t) >> 20
	d.kill()
	t.Logf("%d MiB while idle, %d MiB with %d MiB waiting", idle, grown, profiles*size>>20)
	if grown > idle+120 {
		t.Errorf("the process grew from %d to %d MiB", idle, grown)
	}
	server := pyroscope.New()
	listener, err := testbed.Serve(fx.host+":24040", 0, server)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	d.start()
	fx.waitUntil(30*time.Second, "every profile arrives", func() bool { return len(server.Pushes()) >= profiles })
	d.stop()
	seen := map[string]int{}
	for _, p := range server.Pushes() {
		seen[p.URL]++
	}
	if len(seen) != profiles || len(server.Pushes()) != profiles {
		t.Errorf("%d requests with %d profiles arrived; want %d", len(server.Pushes()), len(seen), profiles)
	}
}
