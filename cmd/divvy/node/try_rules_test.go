package node

import (
	"cmp"
	"context"
	"fmt"
	"html"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/testkit/testenv"
	"github.com/divvy-collector/divvy/try/rules"
	"github.com/divvy-collector/divvy/try/sandbox"
	"github.com/divvy-collector/divvy/web/ui"
)

// A ruleGenerator writes rules and labels from so few names and values that they often interact.
type ruleGenerator struct{ *rand.Rand }

func (g ruleGenerator) pick(list ...string) string { return list[g.IntN(len(list))] }

func (g ruleGenerator) pickName() string {
	return g.pick("a", "b", "z", "job", "my-team", "log.level", "zoné", "__tmp", "__tenant_id__")
}

func (g ruleGenerator) newLabels() labels.Labels {
	b := labels.NewBuilder(labels.FromStrings("__name__", "up"))
	for range g.IntN(5) {
		b.Set(g.pickName(), g.pick("x", "Y", "a", "x;y", "my-team", "é <b>"))
	}
	return b.Labels()
}

// newRules returns valid rules as blocks with a name.
func (g ruleGenerator) newRules(block string) (text string) {
	for range 1 + g.IntN(5) {
		sources := fmt.Sprintf("source_labels = [%q%s]\n", g.pickName(), g.pick("", "", `, "a"`))
		target := fmt.Sprintf("target_label = %q\n", g.pickName())
		values := fmt.Sprintf("regex = %q\n", g.pick("(.*)", "(.+)", "x.*", "(.);(.)", ""))
		names := fmt.Sprintf("regex = %q\n", g.pick("(a|b|z)", "(.)", "(.+)[.-](.*)", "__(.+)", "(.+)"))
		replacement := fmt.Sprintf("replacement = %q\n", g.pick("$1", "job", "a.$1", "${2}_x"))

		text += block + " {\n" + g.pick(
			sources+target,
			sources+target+values+g.pick(replacement, `replacement = ""`, `separator = "-"`),
			sources+values+`target_label = "${1}"`,
			target+fmt.Sprintf("replacement = %q", g.pick("1", "2", "3")),
			names+replacement+`action = "labelmap"`,
			names+g.pick(`action = "labeldrop"`, `action = "labelkeep"`),
			sources+target+g.pick(`action = "lowercase"`, `action = "UpperCase"`, "action = \"hashmod\"\nmodulus = 7"),
			sources+g.pick(values+`action = "keep"`, values+`action = "drop"`, target+`action = "keepequal"`, target+`action = "dropequal"`),
		) + "\n}\n"
	}
	return text
}

// startRulesPage returns a running pipeline without components, and its pages.
func startRulesPage(t *testing.T) (*pipeline.Pipeline, *ui.UI) {
	p := pipeline.New(pipeline.Config{Kinds: components.All(), Env: component.Env{Dir: t.TempDir()}})
	if err := p.Load(map[string][]byte{"a.alloy": nil}); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = p.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		wg.Wait()
	})
	return p, ui.New(ui.Config{Pipeline: p, Log: slog.New(slog.DiscardHandler)})
}

var (
	shownLabel  = regexp.MustCompile(`<span>([^=]*)="([^"]*)"</span>`)
	shownTenant = regexp.MustCompile(`in the tenant <code>(.*?)</code>`)
)

// readShownLabels returns the labels in the first paragraph of an element of Try rules.
func readShownLabels(t *testing.T, pages *ui.UI, form url.Values, id string) labels.Labels {
	t.Helper()
	w := httptest.NewRecorder()
	pages.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/relabel?"+form.Encode(), nil))
	if w.Code != http.StatusOK || strings.Contains(w.Body.String(), `-fault"`) {
		t.Fatalf("%v gives\n%s", form, w.Body)
	}

	_, element, _ := strings.Cut(w.Body.String(), `id="`+id+`"`)
	element = element[:len(regexp.MustCompile(`(?s)^.*?(</p>|<details|$)`).FindString(element))]

	b := labels.NewBuilder(labels.EmptyLabels())
	for _, m := range shownLabel.FindAllStringSubmatch(element, -1) {
		b.Set(html.UnescapeString(m[1]), html.UnescapeString(m[2]))
	}
	if m := shownTenant.FindStringSubmatch(element); m != nil {
		b.Set(telemetry.TenantLabel, html.UnescapeString(m[1]))
	}
	return b.Labels()
}

func TestTryRulesAgreesWithComponents(t *testing.T) {
	_, pages := startRulesPage(t)
	kinds := components.All()

	kept := 0
	seeds := testenv.Pick[uint64](200, 10_000)
	for seed := range seeds {
		g := ruleGenerator{rand.New(rand.NewPCG(seed, 0))}
		text := g.newRules("rule")
		input := g.newLabels()

		shown := readShownLabels(t, pages, url.Values{"labels": {input.String()}, "rules": {text}}, "result")
		if !shown.IsEmpty() {
			kept++
		}

		f := func(kind, wiring string, in sandbox.Input) {
			t.Helper()
			source := fmt.Sprintf("%s \"a\" {\n%s = []\n%s}", kind, wiring, text)
			config, err := sandbox.Load(pipeline.Config{Kinds: kinds}, map[string][]byte{"a.alloy": []byte(source)}, nil)
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}

			in.Component = kind + ".a"
			output, err := config.Run(t.Context(), in)
			item := strings.Replace(strings.Join(output, "\n"), `{"",`, "{", 1) // a sample without a name
			got, parseErr := rules.Labels(strings.TrimSuffix(item, " 1"))
			if err := cmp.Or(err, parseErr); err != nil || !labels.Equal(got, shown) {
				t.Fatalf("seed %d: for %s the page shows %s, but the output is %q, %v:\n%s", seed, input, shown, output, err, source)
			}
		}
		f("discovery.relabel", "targets", sandbox.Input{Text: input.String()})
		f("loki.relabel", "forward_to", sandbox.Input{Labels: input, Text: "1"})
		f("pyroscope.relabel", "forward_to", sandbox.Input{Text: input.String()})
		f("prometheus.relabel", "forward_to", sandbox.Input{Text: "up 1", Labels: labels.NewBuilder(input).Del("__name__").Labels()})
	}

	if isTrivial := kept < int(seeds)/2 || kept == int(seeds); isTrivial {
		t.Errorf("the rules keep %d of %d inputs", kept, seeds)
	}
}

func TestTryRulesAgreesWithTheRunningWriter(t *testing.T) {
	const config = `
prometheus.relabel "source" { forward_to = [prometheus.relabel.rules.receiver] }
prometheus.relabel "rules" {
	forward_to = [prometheus.remote_write.out.receiver]
	%[2]s
}
prometheus.remote_write "out" {
	external_labels = {z = "external", region = "eu"}
	endpoint { url = "%[1]s/plain" }
	endpoint {
		url = "%[1]s/relabelled"
		%[3]s
	}
}`
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(receiver.Close)
	p, pages := startRulesPage(t)

	for seed := range testenv.Pick[uint64](60, 3000) {
		g := ruleGenerator{rand.New(rand.NewPCG(seed, 1))}
		text := fmt.Sprintf(config, receiver.URL, g.newRules("rule"), g.newRules("write_relabel_config"))
		if err := p.Load(map[string][]byte{"a.alloy": []byte(text)}); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}

		input := g.newLabels()
		source, _ := p.Component("prometheus.relabel.source")
		sink := rules.Field(source.Exports, "receiver").Interface().(args.Receiver).Sink
		handle := sink.Resolve(input, nil)

		writer, _ := p.ComponentAs[interface {
			TakeEndpointSnapshot(int) (volume.Snapshot, bool)
		}]("prometheus.remote_write.out")
		for n := range 2 {
			sent := labels.EmptyLabels()
			snapshot, _ := writer.TakeEndpointSnapshot(n)
			for ids := range snapshot.Series {
				sent = snapshot.ReadLabels(ids...)
			}

			form := url.Values{"labels": {input.String()}, "from": {source.ID}}
			if shown := readShownLabels(t, pages, form, fmt.Sprint("arrival-", n)); !labels.Equal(shown, sent) {
				t.Fatalf("seed %d: for %s the page shows %s, but endpoint %d has %s:\n%s", seed, input, shown, n, sent, text)
			}
		}

		if handle != telemetry.Dropped {
			sink.Release([]telemetry.Handle{handle})
		}
	}
}
