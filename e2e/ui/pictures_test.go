package ui

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"
)

var minHistory = flag.Duration("history", 0, "run the cluster for this long before the picture of the overview")

// picturesConfig scrapes the services of a shop, and parses its log. SERVICES, LOG and SINK are
// placeholders.
const picturesConfig = `
prometheus.scrape "services" {
  targets         = SERVICES
  forward_to      = [prometheus.remote_write.main.receiver]
  scrape_interval = "5s"
  scrape_timeout  = "4s"
  clustering {
    enabled = true
  }
}

prometheus.remote_write "main" {
  endpoint {
    url = "SINK"
  }
}

loki.source.file "app" {
  targets    = [{__path__ = "LOG", job = "shop"}]
  forward_to = [loki.process.app.receiver]
}

loki.process "app" {
  stage.json {
    expressions = {level = "", msg = ""}
  }
  stage.drop {
    source = "level"
    value  = "debug"
  }
  stage.labels {
    values = {level = ""}
  }
  stage.output {
    source = "msg"
  }
  forward_to = [loki.write.main.receiver]
}

loki.write "main" {
  endpoint {
    url = "SINK"
  }
}
`

// A service is a job of the shop.
type service struct {
	job      string
	replicas int
	series   int // of each replica
}

var services = []service{
	{"catalogue", 48, 120},
	{"checkout", 4, 150},
	{"frontend", 44, 100},
	{"search", 24, 90},
}

// The pages have the content that the manual shows. make pictures copies the files manual-*.png to
// docs/images.
func TestPicturesOfTheManualShowAWorkingCluster(t *testing.T) {
	t.Parallel()
	p := openTab(t, displayMode{"light", false, 1200, 900})

	replicas, targets := startServices(t)
	fx := newFixture(t, 0)
	fx.config = strings.NewReplacer("SERVICES", targets, "LOG", startShopLog(t)).Replace(picturesConfig)
	fx.flags = []string{"--cluster.balance-interval=10s"}
	fx.startNodes("node-a", "node-b", "node-c")
	n := fx.nodes["node-a"]
	hasHistory := time.After(*minHistory)

	p.openURL(n.url("/clustering"))
	p.awaitText("All is well")
	p.awaitEvenLoad()
	p.hideElements("#nodes tr > :last-child") // the version, which changes with every commit
	p.savePicture("clustering", "#shares")

	p.openURL(n.url("/component/loki.process.app"))
	p.awaitText("Sums of 3 nodes")
	p.awaitText("stage 4 (output)")
	p.hideElements("aside > :nth-last-child(-n+2)") // the edge of the picture would cut this list
	p.savePicture("component", "#balance-table")

	<-hasHistory
	p.openURL(n.url("/"))
	p.awaitText("All is well")
	p.waitUntil("the history of both signals is drawn", `document.querySelectorAll(".signal .chart svg").length === 2`)
	p.checkAccessibility()
	p.savePicture("overview", "#pipeline")

	replicas["checkout-2"].Close()
	p.openURL(n.url("/targets?" + url.Values{"q": {"job=checkout"}}.Encode()))
	p.awaitText("connection refused")
	p.awaitText("1 of 4 targets down in job checkout")
	p.savePicture("targets", "#targets-table")
}

// startServices starts the replicas of all services. It returns them by instance, and as a list of
// targets in the configuration language.
func startServices(t *testing.T) (replicas map[string]*httptest.Server, targets string) {
	replicas = map[string]*httptest.Server{}
	for _, s := range services {
		for i := range s.replicas {
			server := httptest.NewServer(s)
			t.Cleanup(server.Close)

			instance := fmt.Sprint(s.job, "-", i)
			replicas[instance] = server
			targets += fmt.Sprintf("{__address__ = %q, job = %q, instance = %q},\n", server.Listener.Addr(), s.job, instance)
		}
	}
	return replicas, "[" + targets + "]"
}

// ServeHTTP serves the metrics of a replica.
func (s service) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	for i := range s.series {
		fmt.Fprintf(w, "http_requests_total{route=\"/api/%d\"} %d\n", i, time.Now().Unix()/int64(i+1))
	}
}

// startShopLog appends lines to a file until the test ends, and returns its path.
func startShopLog(t *testing.T) string {
	const lines = `{"level":"info","msg":"order placed"}
{"level":"debug","msg":"cache hit"}
{"level":"info","msg":"order paid"}
{"level":"warn","msg":"payment declined"}
`
	file, err := os.Create(filepath.Join(t.TempDir(), "shop.log"))
	if err != nil {
		t.Fatal(err)
	}

	var writer sync.WaitGroup
	t.Cleanup(writer.Wait)
	writer.Go(func() {
		defer file.Close()
		for ticks := time.Tick(100 * time.Millisecond); t.Context().Err() == nil; <-ticks {
			if _, err := file.WriteString(lines); err != nil {
				t.Error(err)
				return
			}
		}
	})
	return file.Name()
}

// awaitEvenLoad waits until the Clustering page reports an even load, which can take several plans
// of the balancer, and until the figures of the nodes include the targets that have moved.
func (p *tab) awaitEvenLoad() {
	p.t.Helper()
	const settlingTime = 15 * time.Second // three scrape intervals

	end := time.Now().Add(3 * time.Minute)
	for lastUneven := time.Now(); time.Since(lastUneven) < settlingTime; <-time.After(time.Second) {
		text := p.eval[string]("document.body.innerText")
		if strings.Contains(text, "The load is even") {
			continue
		}

		lastUneven = time.Now()
		if lastUneven.After(end) {
			p.t.Fatalf("the load does not become even; the page shows:\n%s", text)
		}
	}
}

// hideElements hides the elements that match a selector, also after the page has updated itself.
func (p *tab) hideElements(selector string) {
	p.t.Helper()
	p.eval[int](fmt.Sprintf(`
		const sheet = new CSSStyleSheet();
		sheet.replaceSync(%q);
		document.adoptedStyleSheets.push(sheet)`, selector+" { display: none }"))
}

// savePicture saves the page from its top to the end of the element that last selects.
func (p *tab) savePicture(name, last string) {
	p.t.Helper()
	const margin = 10

	clip := &page.Viewport{
		Width:  p.eval[float64]("innerWidth"),
		Height: p.eval[float64](fmt.Sprintf("Math.ceil(document.querySelector(%q).getBoundingClientRect().bottom)", last)) + margin,
		Scale:  1,
	}

	png := p.captureScreenshot(clip)
	if err := os.WriteFile(filepath.Join(*shots, "manual-"+name+".png"), png, 0o644); err != nil {
		p.t.Error(err)
	}
}
