package node

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// leakyConfig sends credentials to a server that quotes them in its errors.
const leakyConfig = `
logging { level = "debug" }
discovery.http "a" { url = "http://SERVER/sd?token=hushquery" }
remote.http "a" {
  url     = "http://SERVER/ok"
  headers = {"X-Auth" = "hushremote"}
}
import.git "a" {
  repository = "http://hushuser@SERVER/modules.git"
  path       = "a.alloy"
}
prometheus.exporter.postgres "a" { data_source_names = ["host=127.0.0.1 port=1 user=u sslpassword=hushkey"] }
prometheus.exporter.redis "a" { redis_addr = "redis://u:hush!redis@127.0.0.1:1" }
prometheus.exporter.blackbox "a" {
  config = "modules: {http_2xx: {prober: http, http: {basic_auth: {username: u, password: hushmodule}}}}"
  targets = [{name = "a", address = "http://u:hushprobed@SERVER/"}]
}
prometheus.scrape "a" {
  targets         = array.concat(prometheus.exporter.postgres.a.targets, prometheus.exporter.redis.a.targets, prometheus.exporter.blackbox.a.targets)
  scrape_interval = "1s"
  scrape_timeout  = "1s"
  forward_to      = [prometheus.remote_write.a.receiver]
}
prometheus.remote_write "a" {
  endpoint {
    url          = "http://SERVER/write"
    bearer_token = "hush<bearer>"
    headers      = {"X-Auth" = "hushwriter"}
  }
}
otelcol.auth.headers "a" {
  header {
    key   = "X-Auth"
    value = "Bearer hushvalue"
  }
}
otelcol.exporter.otlphttp "a" {
  client {
    endpoint = "http://SERVER"
    headers  = {"x-honeycomb-team" = "hushheader"}
  }
}
`

func TestNoOutputShowsASecret(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/ok" {
			user, password, _ := r.BasicAuth()
			http.Error(w, fmt.Sprint("echo ", r.URL.RawQuery, " ", user, " ", password, r.Header["X-Auth"], strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer")), http.StatusUnauthorized)
		}
	}))
	t.Cleanup(server.Close)
	c := startCollector(t, strings.ReplaceAll(leakyConfig, "SERVER", server.Listener.Addr().String()), func(c *Config) { c.ShutdownDeadline = 10 * time.Second })
	c.waitUntil(func() bool {
		_, targets := c.get("/api/v0/fleet/targets")
		return strings.Contains(c.log.String(), "echo ") && strings.Count(targets, `"health"`) >= 3 && !strings.Contains(targets, `"health":"unknown"`)
	}, "the errors are reported")
	var components []struct{ LocalID string }
	if _, list := c.get("/api/v0/web/components"); json.Unmarshal([]byte(list), &components) != nil || len(components) < 10 {
		t.Fatalf("the components are %s", list)
	}
	paths := []string{"/", "/targets", "/delivery", "/graph", "/metrics", "/api/v0/fleet/status", "/api/v0/fleet/node", "/api/v0/fleet/targets"}
	for _, one := range components {
		paths = append(paths, "/component/"+one.LocalID, "/api/v0/web/components/"+one.LocalID)
	}
	outputs := c.fetchBundle()
	for _, path := range paths {
		var code int
		if code, outputs[path] = c.get(path); code != http.StatusOK {
			t.Errorf("%s: status %d", path, code)
		}
	}
	c.writeConfig("remote.http \"a\" {\n  password = \"hushsyntax\n}\n")
	_, outputs["reload"] = c.get("/-/reload")
	outputs["log"], outputs["load"] = c.log.String(), c.Load().Error()
	leak := regexp.MustCompile(`.{0,80}hush.{0,20}`)
	for name, text := range outputs {
		if found := leak.FindString(text); found != "" {
			t.Errorf("%s: %s", name, found)
		}
	}
}

const probesConfig = `
prometheus.exporter.blackbox "a" {
  config  = "modules: {open: {prober: http}, login: {prober: http, http: {bearer_token: token-1}}, referer: {prober: http, http: {headers: {Referer: 'http://u:word-2@a/'}}}}"
  targets = [{name = "a", address = "SERVER/configured", module = "open"}]
}
prometheus.exporter.snmp "a" {
  config                = "auths: {private: {community: hidden, version: 2}}"
  config_merge_strategy = "merge"
}
prometheus.scrape "own" {
  targets = [
    {__address__ = "divvy.internal:12345", __metrics_path__ = "/api/v0/component/prometheus.exporter.blackbox.a/metrics",
      __param_module = "login", __param_target = "SERVER/own"},
    {__address__ = "SERVER", __metrics_path__ = "/redirect"},
  ]
  scrape_interval = "1s"
  scrape_timeout  = "1s"
  forward_to      = []
}
`

func TestProbeCredentialsGoOnlyToAllowedTargets(t *testing.T) {
	const blackbox = "/api/v0/component/prometheus.exporter.blackbox.a/metrics?"
	f := func(name, user, httpBlock string, anyTarget bool, wantForOtherTargets int) {
		t.Run(name, func(t *testing.T) {
			var ownProbes atomic.Int64
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch r.URL.Path {
				case "/own":
					ownProbes.Add(1)
				case "/redirect":
					http.Redirect(w, r, "http://divvy.internal:12345"+blackbox+"module=login&target="+r.Host+"/stolen", http.StatusFound)
				case "/stolen":
					t.Error("a redirect has reached the exporter")
				}
			}))
			t.Cleanup(server.Close)
			addr := server.Listener.Addr().String()
			c := startCollector(t, httpBlock+strings.ReplaceAll(probesConfig, "SERVER", addr), func(c *Config) { c.HTTP.AnyProbeTarget = anyTarget })
			request := func(path string, want int) string {
				t.Helper()
				code, body := get(t, c.client, "http://"+user+c.Addr()+path)
				if code != want {
					t.Errorf("%s: got %d %.200q; want %d", path, code, body, want)
				}
				return body
			}
			other := "&target=" + url.QueryEscape(addr+"/other")
			request(blackbox+"module=open"+other, http.StatusOK)
			request(blackbox+"module=login&target="+url.QueryEscape(addr+"/configured"), http.StatusOK)
			request(blackbox+"module=login"+other, wantForOtherTargets)
			request(blackbox+"module=referer"+other, wantForOtherTargets)
			request(blackbox+"module=login&hostname=other&target="+url.QueryEscape(addr+"/configured"), wantForOtherTargets)
			request(blackbox+"module=login&debug=true&target="+url.QueryEscape(addr+"/configured"), wantForOtherTargets)
			if wantForOtherTargets == http.StatusForbidden {
				request("/api/v0/component/prometheus.exporter.snmp.a/metrics?auth=private&target=127.0.0.1:1", http.StatusForbidden)
			}
			c.waitUntil(func() bool {
				return ownProbes.Load() > 0 && strings.Contains(request("/api/v0/fleet/targets", http.StatusOK), "in-memory address")
			}, "the collector has scraped its own exporter")
		})
	}
	f("anonymous", "", "", false, http.StatusForbidden)
	f("flag", "", "", true, http.StatusOK)
	f("password", "u:word-1@", "http {\nauth {\nbasic {\nusername = \"u\"\npassword = \"word-1\"\n}\n}\n}\n", false, http.StatusOK)
}
