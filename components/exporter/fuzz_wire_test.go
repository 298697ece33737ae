package exporter

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// A scriptedExporter is an exporter and its scripted server.
type scriptedExporter struct {
	server *fuzztest.ScriptedServer
	want   string // the start of a line in a scrape with valid responses

	// scrape calls replace when the exporter is ready for a fuzzed response, and returns a page.
	scrape func(replace func()) string
}

var discardLog = slog.New(slog.DiscardHandler)

// startScriptedExporter runs a component. ADDRESS stands for the server in arguments and query.
func startScriptedExporter(t testing.TB, server *fuzztest.ScriptedServer, kind component.Kind, arguments, query, want string) scriptedExporter {
	expand := strings.NewReplacer("ADDRESS", server.Address, "; ", "\n").Replace
	e := startExporterWithLog(t, kind, expand(arguments), discardLog)
	return scriptedExporter{server: server, want: want, scrape: func(replace func()) (page string) {
		replace()
		// divvy recovers from a panic in the goroutine of a request, and only that scrape fails.
		if err := supervise.Catch(func() error { page = e.get(expand(query)).Body.String(); return nil }); err != nil {
			return err.Error()
		}
		return page
	}}
}

func startScriptedProbe(t testing.TB, server *fuzztest.ScriptedServer, module string) scriptedExporter {
	return startScriptedExporter(t, server, Blackbox(), fmt.Sprintf("config = %q", "{modules: {m: "+module+"}}"), "?module=m&target=ADDRESS", "probe_success 1")
}

// The first argument of an input selects the exporter, so a new one belongs at the end of a list.
func startStreamExporters(t testing.TB) []scriptedExporter {
	serve := func(s fuzztest.Script) *fuzztest.ScriptedServer { return fuzztest.StartStreamServer(t, s) }
	const ip4 = "preferred_ip_protocol: ip4"
	return []scriptedExporter{
		startScriptedProbe(t, serve(newScript(nil, "GET ", "HTTP/1.1 200 OK\r\nLast-Modified: Fri, 02 Jan 2026 03:04:05 GMT\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n")),
			`{prober: http, http: {follow_redirects: false, fail_if_body_not_matches_regexp: [ok], `+ip4+`}}`),
		startScriptedProbe(t, serve(addGreeting(newScript(nil, "", "220 mail ESMTP\r\n", "EHLO", "250 ok\r\n"))),
			`{prober: tcp, tcp: {query_response: [{expect: '^220 (\S+)', send: 'EHLO ${1}', labels: [{name: host, value: '${1}'}]}, {expect: ^250}], `+ip4+`}}`),
		startScriptedProbe(t, serve(newGRPCScript()), `{prober: grpc, grpc: {`+ip4+`}}`),
	}
}

func startDatagramExporters(t testing.TB) []scriptedExporter {
	serve := func(s fuzztest.Script) *fuzztest.ScriptedServer { return fuzztest.StartDatagramServer(t, s) }
	return []scriptedExporter{
		startScriptedExporter(t, serve(newDNSScript("servers", `servers.bind. 0 CH TXT "10.0.0.1#53 7 1"`, "cachesize", `cachesize.bind. 0 CH TXT "150"`, "", "a. 0 IN A 10.0.0.1")),
			Dnsmasq(), fmt.Sprintf(`address = "ADDRESS"; leases_file = %q`, t.TempDir()+"/none"), "", "dnsmasq_servers_queries{"),
		startScriptedExporter(t, serve(newSNMPScript()), SNMP(), fmt.Sprintf("config = %q", snmpModule), "?module=m&target=ADDRESS", `by_name{alias="eth",i="1",name="ab"} 7`),
		startScriptedProbe(t, serve(newDNSScript("", "a. 0 IN SOA ns.a. me.a. 1 2 3 4 5")),
			`{prober: dns, dns: {query_name: a, query_type: SOA, validate_answer_rrs: {fail_if_not_matches_regexp: [SOA]}, preferred_ip_protocol: ip4}}`),
	}
}

// checkValidScrape fails the test unless a scrape with valid responses succeeds.
func (e scriptedExporter) checkValidScrape(t testing.TB) {
	t.Helper()
	if page := e.scrape(func() {}); !strings.Contains("\n"+page, "\n"+e.want) {
		t.Errorf("a scrape with valid responses has no line %s:\n%s", e.want, page)
	}
}

// scrapeWith returns the page of a scrape with one replaced response, and whether the exporter has
// requested that response. The scrape may fail, but not allocate much or fail the next one.
func (e scriptedExporter) scrapeWith(t testing.TB, r fuzztest.Replacement) (page string, requested bool) {
	t.Helper()
	restore := func() {}
	fuzztest.CheckAllocation(t, len(r.Response), func() { page = e.scrape(func() { restore = e.server.Replace(r) }) })
	requested = !e.server.IsPending()
	restore()
	e.checkValidScrape(t)
	return page, requested
}

// foreignResponses are from other kinds of server: HTTP, SSH and TLS.
var foreignResponses = []string{"HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n", "SSH-2.0-OpenSSH_9.2p1\r\n", "\x15\x03\x03\x00\x02\x02\x46"}

func fuzzScriptedExporters(f *testing.F, exporters []scriptedExporter) {
	for i, e := range exporters {
		e.checkValidScrape(f)
		for j, exchange := range e.server.Exchanges {
			f.Add(uint8(i), uint8(j), false, []byte(exchange.Response))
		}
		for _, response := range foreignResponses {
			f.Add(uint8(i), uint8(0), true, []byte(response))
		}
	}
	f.Fuzz(func(t *testing.T, exporter, exchange uint8, unframed bool, response []byte) {
		fuzztest.Pick(exporters, exporter).scrapeWith(t, fuzztest.Replacement{Exchange: exchange, Unframed: unframed, Response: response})
	})
}

func FuzzStreamResponse(f *testing.F) { fuzzScriptedExporters(f, startStreamExporters(f)) }

func FuzzDatagramResponse(f *testing.F) { fuzzScriptedExporters(f, startDatagramExporters(f)) }

// An exchange that is never requested would not be fuzzed.
func TestExportersRequestEveryScriptedResponse(t *testing.T) {
	for _, e := range append(startStreamExporters(t), startDatagramExporters(t)...) {
		for i, exchange := range e.server.Exchanges {
			response := []byte(exchange.Response)
			if _, requested := e.scrapeWith(t, fuzztest.Replacement{Exchange: uint8(i), Response: response}); !requested {
				t.Errorf("%s: response %d is not requested", e.want, i)
			}
		}
	}
}
