package e2e

import (
	"archive/zip"
	"cmp"
	"encoding/base64"
	"fmt"
	"html"
	"io/fs"
	"maps"
	"math"
	"net/http"
	"net/url"
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/configgen"
	"github.com/divvy-collector/divvy/testkit/reference"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// Every secret argument, header and URL of every component gets credentials with a marker of its
// own. The components run against servers that fail, and no output of divvy may have a marker.
func TestEveryPlantedSecretStaysHidden(t *testing.T) {
	const refuse = 0
	for _, status := range testenv.Pick([]int{http.StatusBadRequest}, []int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusInternalServerError, refuse}) {
		t.Run(strings.ReplaceAll(cmp.Or(http.StatusText(status), "Refused"), " ", ""), func(t *testing.T) {
			if !enterSandbox(t) {
				return
			}
			ports := []int{80, 443, 9163}
			if status == refuse {
				ports = nil
			}
			s := startFakeServer(t, ports...)
			s.failures.Store("", status)
			searchForSecrets(t, s)
		})
	}
}

// secretsRoot has the sinks, and the blocks that are not components.
const secretsRoot = sinks + `
logging { level = "debug" }
remotecfg {
	url          = "http://user:$URLSECRET@remotecfg.example.com/?token=$URLSECRET"
	bearer_token = "$SECRET"
	http_headers = {"X-Auth" = ["$SECRET"]}
}
`

// exporterScrape sends the series of an exporter, with the labels of its targets, to the sink.
const exporterScrape = `prometheus.scrape %q {
	targets         = %s.targets
	scrape_interval = "3s"
	scrape_timeout  = "2s"
	forward_to      = [prometheus.remote_write.sink.receiver]
}
`

func searchForSecrets(t *testing.T, s *fakeServer) {
	m := &secretMarkers{leaks: map[string]map[string]string{}}
	variants := generateSecrets(newVariantFactory(t, s, "hints-start.txt", "hints-secrets.txt"), m)
	root := m.plantSecrets(secretsRoot, "remotecfg")
	p, err := startProcess()
	defer p.close()
	if err != nil {
		t.Fatal(p.explainError(err))
	}
	loaded, rejected, err := loadVariants(p, variants, root)
	if err != nil {
		t.Fatal(p.explainError(err))
	}
	for _, v := range variants {
		m.findLeaks("the response to a reload", rejected[v.label])
		reason := rejected[v.label]
		isAboutURL := strings.Contains(v.value, "$SERVER") && strings.Contains(reason, v.server) // not every address may be a URL
		if reason != "" && !needsTag(reason) && !isAboutURL {
			t.Errorf("%s is not started, and needs a hint in testdata/hints-secrets.txt: %s", v, reason)
		}
	}
	var wg sync.WaitGroup
	wg.Go(func() { searchBundle(t, p, m) })
	m.findLeaks("the page of an exporter", exerciseVariants(p, loaded))
	wg.Wait()
	searchPages(t, p, m, loaded)
	searchCommands(t, p, m)
	if err := p.explainError(p.stop()); err != nil {
		t.Error(err)
	}
	log := p.readLog()
	m.findLeaks("the log", log)
	for _, path := range sinkPaths {
		m.findLeaks("the data sent to "+path, string(s.readSink(path)))
	}
	m.reportLeaks(t)

	masks := strings.Count(log, "(redacted)")
	t.Logf("%d markers in %d components; %d masks in the log", len(m.origins), len(loaded), masks)
	if *startOnly == "" && (len(m.origins) < testenv.Pick(300, 800) || masks < 100 || !strings.Contains(string(s.readSink("/metrics")), "redis_up")) {
		t.Error("too few secrets were planted or quoted in errors, or the series of exporters have not arrived")
	}
}

var (
	// urlName matches the names of string arguments that may be URLs.
	urlName = regexp.MustCompile(`(^|_)(url|uri|endpoint|address|addr|servers?|repository|host)$`)

	// sharedName matches the paths of the arguments of the HTTP client.
	sharedName = regexp.MustCompile(`basic_auth|authorization|oauth2|bearer_token|http_headers|proxy_|tls_config`)
)

// chooseSecret returns a value with placeholders for an argument that can hold credentials, or "".
func chooseSecret(hints configgen.Hints, kind string, a reference.Argument) string {
	if hint := hints.Value(kind, a.Path()); strings.Contains(hint, "SECRET") {
		value, _, _ := strings.Cut(hint, "; ")
		return value
	}
	name, isSecret := a.Name, strings.HasSuffix(a.Type.String(), "Secret")
	var write func(t reflect.Type, text string) string
	write = func(t reflect.Type, text string) string {
		switch t.Kind() {
		case reflect.Pointer:
			return write(t.Elem(), text)
		case reflect.Slice:
			return "[" + write(t.Elem(), text) + "]"
		case reflect.Map:
			return `{"x-token" = ` + write(t.Elem(), text) + "}"
		}
		return strconv.Quote(text)
	}
	isText := strings.HasSuffix(a.Type.String(), "string") || strings.HasSuffix(a.Type.String(), "URL")
	isMap := strings.Contains(a.Type.String(), "map[") || a.Type.Kind() == reflect.Map
	hasOwnPort := strings.HasPrefix(kind, "otelcol.receiver.") || strings.HasPrefix(kind, "otelcol.extension.") ||
		kind == "otelcol.exporter.prometheus_server"
	switch {
	case isSecret && strings.HasSuffix(name, "_pem"): // the Collector has certificates as secrets
		return `"$SECRET\n$CERT"`
	case isSecret, isMap && (strings.HasSuffix(name, "headers") || strings.HasSuffix(name, "params")):
		return write(a.Type, "$SECRET")
	case isText && urlName.MatchString(name) && name != "listen_address" && !hasOwnPort:
		return write(a.Type, "http://user:$URLSECRET@$SERVER:80/x?token=$URLSECRET")
	}
	return ""
}

// generateSecrets returns a variant for each argument that can hold credentials. If a URL is invalid
// with a password and a token, there are also variants with one of them. Outside make long, only
// three components get an argument that many have, such as the password of the HTTP client.
func generateSecrets(f *variantFactory, m *secretMarkers) (variants []variant) {
	counts := map[string]int{}
	f.visitArguments(slices.Concat(f.kinds, pipeline.Imports(f.kinds)), func(kind component.Kind, g configgen.Generator, a reference.Argument) {
		value := chooseSecret(f.hints, kind.Name, a)
		if value == "" {
			return
		}
		isShared := sharedName.MatchString(a.Path())
		counts[a.Path()]++
		if isShared && counts[a.Path()] > testenv.Pick(3, math.MaxInt) {
			return
		}
		for _, value := range slices.Compact([]string{value, strings.Replace(value, "/x?token=$URLSECRET", "", 1), strings.Replace(value, "user:$URLSECRET@", "", 1)}) {
			v := f.newVariant(kind, g, a, value)
			v.text = m.plantSecrets(v.text, v.kind+" "+v.argument)
			if strings.HasPrefix(v.kind, "prometheus.exporter.") {
				v.text += fmt.Sprintf(exporterScrape, v.label, v.id())
			}
			variants = append(variants, v)
			if f.validate(v) == nil {
				return
			}
		}
	})
	return variants
}

// secretMarkers plants secrets, and finds them again.
type secretMarkers struct {
	origins []string // by the number in the marker

	mu    sync.Mutex
	leaks map[string]map[string]string // by origin and output: the text around the marker
}

var (
	placeholder   = regexp.MustCompile(`\$(URL|HEX)?SECRET`)
	markerPattern = regexp.MustCompile(`(?i)(?:hush|5ec2e7)(\d{6})`)
	base64Pattern = regexp.MustCompile(`[\w+/-]{14,}`)
)

// plantSecrets replaces each placeholder with a unique secret. $SECRET starts with characters that
// URLs, JSON and HTML escape, and $URLSECRET is its escaped form. The marker at its end is the same
// in every encoding. $HEXSECRET is a marker of 12 hexadecimal digits.
func (m *secretMarkers) plantSecrets(text, origin string) string {
	return placeholder.ReplaceAllStringFunc(text, func(name string) string {
		m.origins = append(m.origins, origin)
		secret := fmt.Sprintf("a+b/c&d!hush%06d", len(m.origins)-1)
		return map[string]string{"$SECRET": secret, "$URLSECRET": url.QueryEscape(secret), "$HEXSECRET": fmt.Sprintf("5ec2e7%06d", len(m.origins)-1)}[name]
	})
}

// findLeaks records the markers in an output, including base64-encoded ones.
func (m *secretMarkers) findLeaks(output, text string) {
	record := func(number string, start, end int) {
		n, _ := strconv.Atoi(number)
		if n >= len(m.origins) { // part of a random ID
			return
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.leaks[m.origins[n]] == nil {
			m.leaks[m.origins[n]] = map[string]string{}
		}
		m.leaks[m.origins[n]][output] = text[max(0, start-100):min(len(text), end+20)]
	}
	for _, at := range markerPattern.FindAllStringSubmatchIndex(text, -1) {
		record(text[at[2]:at[3]], at[0], at[1])
	}
	for _, at := range base64Pattern.FindAllStringIndex(text, -1) {
		word := strings.NewReplacer("-", "+", "_", "/").Replace(text[at[0]:at[1]])
		for offset := range 4 {
			decoded, _ := base64.RawStdEncoding.DecodeString(word[offset:]) // an error leaves the start
			if match := markerPattern.FindSubmatch(decoded); match != nil {
				record(string(match[1]), at[0], at[1])
			}
		}
	}
}

func (m *secretMarkers) reportLeaks(t *testing.T) {
	for _, origin := range slices.Sorted(maps.Keys(m.leaks)) {
		outputs := slices.Sorted(maps.Keys(m.leaks[origin]))
		t.Errorf("%s is in %d outputs, such as %s: %q", origin, len(outputs), strings.Join(outputs[:min(3, len(outputs))], ", "), m.leaks[origin][outputs[0]])
	}
}

var targetLink = regexp.MustCompile(`href="(/target\?[^"]*)"`)

// searchPages searches the pages, the API and the metrics of a process.
func searchPages(t *testing.T, p *sandboxProcess, m *secretMarkers, variants []variant) {
	paths := []string{
		"/", "/components", "/api/v0/fleet/signals", "/graph", "/clustering", "/targets", "/dropped", "/relabel", "/delivery", "/logs", "/metrics", "/-/healthy", "/api/v0/web/components",
		"/api/v0/fleet/status", "/api/v0/fleet/node", "/api/v0/fleet/events", "/api/v0/fleet/targets?limit=1000", "/api/v0/fleet/logs",
	}
	for _, v := range variants {
		paths = append(paths, "/component/"+v.id(), "/api/v0/web/components/"+v.id())
		if strings.HasPrefix(v.kind, "otelcol.auth.") {
			paths = append(paths, "/component/otelcol.exporter.otlphttp."+v.label)
		}
	}
	targets, _ := p.get("/targets") // the loop checks it
	for _, link := range targetLink.FindAllStringSubmatch(targets, -1) {
		path := html.UnescapeString(link[1])
		paths = append(paths, path, "/api/v0/fleet"+path)
	}
	forEach(paths, 4, func(path string) {
		body, err := p.get(path)
		if err != nil && path != "/-/healthy" {
			t.Errorf("%s: %v", path, err)
		}
		name, _, _ := strings.Cut(path, "?")
		m.findLeaks(name, body)
	})
}

// searchCommands searches the output of divvy fleet.
func searchCommands(t *testing.T, p *sandboxProcess, m *secretMarkers) {
	forEach([]string{"status", "targets", "coverage", "events", "logs", "status --json", "targets --json"}, 2, func(command string) {
		cmd := exec.Command(*binary, slices.Concat([]string{"fleet", "--addr=" + p.address}, strings.Fields(command))...)
		out, err := cmd.CombinedOutput()
		if err != nil && cmd.ProcessState.ExitCode() != 1 { // 1: the fleet has problems
			t.Errorf("divvy fleet %s: %v: %s", command, err, out)
		}
		m.findLeaks("divvy fleet "+command, string(out))
	})
}

// searchBundle searches a support bundle. It covers enough time for every target to be scraped.
func searchBundle(t *testing.T, p *sandboxProcess, m *secretMarkers) {
	body, err := p.get("/-/support?duration=6")
	if err != nil {
		t.Errorf("get the support bundle: %v", err)
		return
	}
	archive, err := zip.NewReader(strings.NewReader(body), int64(len(body)))
	if err != nil || len(archive.File) < 10 {
		t.Errorf("the support bundle is incomplete: %v", err)
		return
	}
	for _, file := range archive.File {
		text, err := fs.ReadFile(archive, file.Name)
		if err != nil {
			t.Error(err)
		}
		m.findLeaks(file.Name, string(text))
	}
}
