package ui

import (
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/divvy-collector/divvy/testkit/testnet"
)

var faroSDK = flag.String("faro", "", "`folder` with the bundles of Faro's web SDK")

// The error is created in a callback of the SDK, so that its stack has frames in a minified script.
const faroPage = `<!doctype html><html lang="en"><title>Shop</title>
<script src="/faro-web-sdk.iife.js"></script>
<script src="/faro-web-tracing.iife.js"></script>
<script>
const faro = GrafanaFaroWebSdk.initializeFaro({
	url: "http://%s/collect", apiKey: "key-of-the-shop", app: {name: "shop"},
	instrumentations: [...GrafanaFaroWebSdk.getWebInstrumentations(), new GrafanaFaroWebTracing.TracingInstrumentation()],
});
let error;
faro.metas.add(() => { error ??= new Error("declined"); return {}; });
faro.api.pushLog(["hello"]);
faro.api.pushEvent("checkout", {items: "3"});
faro.api.pushMeasurement({type: "cart", values: {total: 9.5}});
faro.api.pushError(error);
faro.api.getOTEL().trace.getTracer("shop").startSpan("pay").end();
</script>`

const faroConfig = `
faro.receiver "web" {
	server {
		listen_port          = %s
		api_key              = "key-of-the-shop"
		cors_allowed_origins = [%[2]q]
	}
	sourcemaps {
		download_from_origins = [%[2]q]
		download_timeout      = "0s"
	}
	output {
		logs   = [otelcol.receiver.loki.lines.receiver]
		traces = [otelcol.exporter.file.out.input]
	}
}
otelcol.receiver.loki "lines" {
	output { logs = [otelcol.exporter.file.out.input] }
}
otelcol.exporter.file "out" { path = sys.env("FARO_OUTPUT") }
`

func TestFaroReceivesEverySignalOfTheWebSDK(t *testing.T) {
	if *faroSDK == "" {
		t.Skip("runs in make long")
	}
	address := testnet.ReserveAddr(t)
	output := filepath.Join(t.TempDir(), "out.json")
	mux := http.NewServeMux()
	t.Setenv("FARO_OUTPUT", output)
	mux.Handle("/", http.FileServer(http.Dir(*faroSDK)))
	mux.HandleFunc("/favicon.ico", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, faroPage, address) })
	site := httptest.NewServer(mux)
	defer site.Close()
	fx := newFixture(t, 0)
	_, port, _ := net.SplitHostPort(address)
	fx.config = fmt.Sprintf(faroConfig, port, site.URL)
	fx.startNodes("a")
	openTab(t, lightMode).runActions(chromedp.Navigate(site.URL))

	deadline := time.After(30 * time.Second)
	for _, want := range []string{
		`kind=log message=hello .*app_name=shop`, `kind=event event_name=checkout .*event_data_items=3`, `kind=measurement type=cart total=9.5`,
		`kind=exception type=Error value=declined [^=]*=[^=]*/metas/initialize\.[jt]s:\d+`, `"resourceSpans".*"name":"pay"`,
	} {
		for content := []byte{}; !regexp.MustCompile(want).Match(content); content, _ = os.ReadFile(output) {
			select {
			case <-time.After(100 * time.Millisecond):
			case <-deadline:
				t.Fatalf("no %s in\n%s\n%s", want, content, fx.nodes["a"].readLog())
			}
		}
	}
}
