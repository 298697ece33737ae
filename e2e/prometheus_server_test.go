package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

// A promServer is a Prometheus server that accepts remote write and OTLP.
type promServer struct {
	l   *logFixture
	url string
}

// newPrometheus runs Prometheus until the test ends.
func newPrometheus(l *logFixture) *promServer {
	t := l.fixture.t
	t.Helper()
	config := l.path("prometheus.yml")
	l.must(os.WriteFile(config, []byte("{}\n"), 0o600))
	cmd := exec.Command(buildProgram(t, prometheusProgram), "--config.file="+config, "--log.level=warn", "--web.listen-address="+l.host+":29090",
		"--storage.tsdb.path="+t.TempDir(), "--web.enable-remote-write-receiver", "--web.enable-otlp-receiver")
	cmd.Stderr = os.Stderr
	l.must(cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	p := &promServer{l: l, url: "http://" + l.host + ":29090"}
	l.waitUntil(30*time.Second, "Prometheus is ready", func() bool {
		_, err := fetchBody(p.url + "/-/ready")
		return err == nil
	})
	return p
}

// query returns the series that an expression gives now, each with its value.
func (p *promServer) query(expr string) (series []string) {
	p.l.fixture.t.Helper()
	body, err := fetchBody(p.url + "/api/v1/query?query=" + url.QueryEscape(expr))
	p.l.must(err)
	var response struct {
		Data struct {
			Result []struct {
				Metric map[string]string
				Value  []any
			}
		}
	}
	p.l.must(json.Unmarshal(body, &response))
	for _, r := range response.Data.Result {
		var pairs []string
		for _, name := range slices.Sorted(maps.Keys(r.Metric)) {
			pairs = append(pairs, fmt.Sprintf("%s=%q", name, r.Metric[name]))
		}
		series = append(series, fmt.Sprintf("{%s} %v", strings.Join(pairs, ", "), r.Value[1]))
	}
	slices.Sort(series)
	return series
}

func formatUnixTime(t time.Time) string { return model.TimeFromUnixNano(t.UnixNano()).String() }
