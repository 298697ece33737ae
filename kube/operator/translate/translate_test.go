package translate

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	monitoringv1alpha1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1alpha1"
	promconfig "github.com/prometheus/common/config"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	"go.yaml.in/yaml/v2"
	"k8s.io/apimachinery/pkg/runtime"
	k8syaml "k8s.io/apimachinery/pkg/util/yaml"

	"github.com/divvy-collector/divvy/testkit/script"
)

// Each case adds fields to the minimal spec of a kind. The output is the resulting diff of the
// scrape configuration, with secrets shown.
func TestFields(t *testing.T) {
	hidden := promconfig.MarshalSecretValue
	promconfig.MarshalSecretValue = true
	t.Cleanup(func() { promconfig.MarshalSecretValue = hidden })
	lookup := newFakeLookup(t)
	script.Run(t, "testdata/*.txt", func(t *testing.T) func(script.Command) string {
		return func(c script.Command) string {
			cfg := Config{Interval: time.Minute, Timeout: 10 * time.Second}
			for _, word := range c.Words[1:] {
				switch word {
				case "file-access":
					cfg.FileAccess = true
				case "endpointslice":
					cfg.Role = word
				case "defaults":
					cfg.SampleLimit = 7
					cfg.BucketLimit = 8
					cfg.BucketFactor = 1.5
					cfg.NativeHistograms = true
					cfg.ClassicHistograms = true
					cfg.ConvertToNHCB = true
				case "rule":
					cfg.Rules = []*relabel.Config{{SourceLabels: nil, Separator: ";", Regex: relabel.DefaultRelabelConfig.Regex, TargetLabel: "team", Replacement: "a", Action: relabel.Replace}}
				}
			}
			minimal, err := translateToYAML(New(Config{Interval: cfg.Interval, Timeout: cfg.Timeout}), newObject(t, c.Words[0], ""), lookup)
			if err != nil {
				t.Fatal(err)
			}
			got, err := translateToYAML(New(cfg), newObject(t, c.Words[0], c.Input), lookup)
			switch {
			case err != nil:
				return "error: " + err.Error() + "\n"
			case c.Input == "" && len(c.Words) == 1:
				return got
			}
			return diffLines(minimal, got)
		}
	})
}

func TestObjectsCannotNameUnixSockets(t *testing.T) {
	tr := New(Config{Interval: time.Minute, Timeout: time.Second, FileAccess: true})
	for _, fields := range []string{
		`dockerSDConfigs: [{host: "unix:///run/docker.sock"}]`,
		`dockerSwarmSDConfigs: [{host: "UNIX:/run/docker.sock", role: Nodes}]`,
		`consulSDConfigs: [{server: "unix:///run/consul.sock"}]`,
		`nomadSDConfigs: [{server: "unix://localhost/run/nomad.sock"}]`,
	} {
		if _, err := tr.Translate(newObject(t, "ScrapeConfig", fields), newFakeLookup(t)); err == nil || !strings.Contains(err.Error(), "may not name the socket") {
			t.Errorf("%s: %v", fields, err)
		}
	}
}

// The component's rules run first, so an object's rules can read and override their results.
func TestRulesOfObjectsWriteUTF8Names(t *testing.T) {
	const rules = "[{sourceLabels: [team], targetLabel: my-team}]"
	object := newObject(t, "ServiceMonitor", "endpoints: [{port: web, relabelings: "+rules+", metricRelabelings: "+rules+"}]")
	res, err := New(Config{Interval: time.Minute, Timeout: time.Second}).Translate(object, newFakeLookup(t))
	if err != nil {
		t.Fatal(err)
	}

	b := labels.NewBuilder(labels.FromStrings("team", "shop"))
	relabel.ProcessBuilder(b, res.Scrapes[0].MetricRelabelConfigs...)
	if b.Get("my-team") != "shop" {
		t.Errorf("got %s; want the label my-team", b.Labels())
	}
}

func TestRulesOfTheComponentComeFirst(t *testing.T) {
	first := &relabel.Config{Separator: ";", Regex: relabel.DefaultRelabelConfig.Regex, TargetLabel: "team", Replacement: "a", Action: relabel.Replace}
	for kind, fields := range map[string]string{
		"PodMonitor":     "podMetricsEndpoints: [{port: web, relabelings: [{targetLabel: team, replacement: b}]}]",
		"ServiceMonitor": "endpoints: [{port: web, relabelings: [{targetLabel: team, replacement: b}]}]",
		"Probe":          "targets: {staticConfig: {static: [a], relabelingConfigs: [{targetLabel: team, replacement: b}]}}",
		"ScrapeConfig":   "relabelings: [{targetLabel: team, replacement: b}]",
	} {
		tr := New(Config{Interval: time.Minute, Timeout: time.Second, Rules: []*relabel.Config{first}})
		res, err := tr.Translate(newObject(t, kind, fields), newFakeLookup(t))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, r := range res.Scrapes[0].RelabelConfigs {
			if r.TargetLabel == "team" {
				got = append(got, r.Replacement)
			}
		}
		if !slices.Equal(got, []string{"a", "b"}) || res.Scrapes[0].RelabelConfigs[0].TargetLabel != "team" {
			t.Errorf("%s: label team is set to %v; want a first of all, then b", kind, got)
		}
	}
}

// newObject returns the minimal object of a kind, with fields added to its spec.
func newObject(t *testing.T, kind, fields string) runtime.Object {
	t.Helper()
	specs := map[string]string{
		"PodMonitor":     "{selector: {}, podMetricsEndpoints: [{port: web}]}",
		"ServiceMonitor": "{selector: {}, endpoints: [{port: web}]}",
		"Probe":          "{prober: {url: prober:9115}, targets: {staticConfig: {static: [a]}}}",
		"ScrapeConfig":   "{}",
	}
	kinds := map[string]runtime.Object{
		"PodMonitor": &monitoringv1.PodMonitor{}, "ServiceMonitor": &monitoringv1.ServiceMonitor{},
		"Probe": &monitoringv1.Probe{}, "ScrapeConfig": &monitoringv1alpha1.ScrapeConfig{},
	}
	out := kinds[kind]
	spec, more := map[string]any{}, map[string]any{}
	for text, into := range map[string]*map[string]any{specs[kind]: &spec, fields: &more} {
		if err := k8syaml.Unmarshal([]byte(text), into); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
	maps.Copy(spec, more)
	u := map[string]any{"metadata": map[string]any{"name": "o", "namespace": "shop"}, "spec": spec}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(u, out, true); err != nil {
		t.Fatalf("%s: %v", fields, err)
	}
	return out
}

func translateToYAML(tr *Translator, obj runtime.Object, lookup Lookup) (string, error) {
	res, err := tr.Translate(obj, lookup)
	if err != nil {
		return "", err
	}
	out, err := yaml.Marshal(res.Scrapes)
	return pemPattern.ReplaceAllString(string(out), "a $1"), err
}

// pemPattern matches certificates and keys in YAML, which differ in each run.
var pemPattern = regexp.MustCompile(`(?s)\|\n +-----BEGIN ([A-Z ]+)-----.*?-----END [A-Z ]+-----`)

// newFakeLookup returns a Lookup with the secret s and the config map c in the namespace shop.
func newFakeLookup(t testing.TB) Lookup {
	t.Helper()
	cert, key := generateCertificate(t)
	secret := Content{Bytes: map[string][]byte{
		"user": []byte("u"), "pass": []byte("p"), "token": []byte("t"), "cert": cert, "key": key, "bad": []byte("x"),
	}}
	configMap := Content{Text: map[string]string{"ca": string(cert), "id": "i"}}
	return func(r Ref) (Content, error) {
		switch r {
		case Ref{Secret: true, Namespace: "shop", Name: "s"}:
			return secret, nil
		case Ref{Namespace: "shop", Name: "c"}:
			return configMap, nil
		}
		return Content{}, errors.New("there is none")
	}
}

// generateCertificate returns a self-signed certificate and its key.
func generateCertificate(t testing.TB) (cert, key []byte) {
	t.Helper()
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &k.PublicKey, k)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalECPrivateKey(k)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: private})
}

// diffLines writes the lines that are only in one of two texts, as diff does.
func diffLines(before, after string) string {
	a, b := strings.Split(before, "\n"), strings.Split(after, "\n")
	// common[i][j] is how many lines a[i:] and b[j:] have in common.
	common := make([][]int, len(a)+1)
	for i := range common {
		common[i] = make([]int, len(b)+1)
	}
	for i, v := range slices.Backward(a) {
		for j := len(b) - 1; j >= 0; j-- {
			if v == b[j] {
				common[i][j] = common[i+1][j+1] + 1
			} else {
				common[i][j] = max(common[i+1][j], common[i][j+1])
			}
		}
	}
	var out strings.Builder
	for i, j := 0, 0; i < len(a) || j < len(b); {
		switch {
		case i < len(a) && j < len(b) && a[i] == b[j]:
			i, j = i+1, j+1
		case j == len(b) || (i < len(a) && common[i+1][j] >= common[i][j+1]):
			fmt.Fprintf(&out, "- %s\n", a[i])
			i++
		default:
			fmt.Fprintf(&out, "+ %s\n", b[j])
			j++
		}
	}
	return out.String()
}

func TestEqualRulesAreInterned(t *testing.T) {
	tr := New(Config{Interval: time.Minute, Timeout: time.Second})
	a, b := newObject(t, "PodMonitor", ""), newObject(t, "PodMonitor", "")
	b.(*monitoringv1.PodMonitor).Name = "p"
	one, err := tr.Translate(a, nil)
	two, err2 := tr.Translate(b, nil)
	if err != nil || err2 != nil {
		t.Fatal(err, err2)
	}
	x, y := one.Scrapes[0].RelabelConfigs, two.Scrapes[0].RelabelConfigs
	shared := 0
	for i := range x {
		if x[i] == y[i] {
			shared++
		}
	}
	if shared != len(x)-1 { // the rule that sets the job name differs
		t.Errorf("of %d rules %d are shared", len(x), shared)
	}
}

// A panic in the generator becomes an error of the object.
func TestPanicIsAnError(t *testing.T) {
	tr := New(Config{Interval: time.Minute, Timeout: time.Second})
	_, err := tr.Translate(newObject(t, "PodMonitor", `podMetricsEndpoints: [{port: web, basicAuth: {username: {name: s, key: user}, password: {name: s, key: pass}}}]`),
		func(Ref) (Content, error) { panic("odd") })
	if err == nil || !strings.Contains(err.Error(), "generator panicked") {
		t.Errorf("got %v", err)
	}
}

func TestRefsAreReturnedForInvalidObjects(t *testing.T) {
	tr := New(Config{Interval: time.Minute, Timeout: time.Second})
	o := newObject(t, "PodMonitor", `podMetricsEndpoints: [{port: web, authorization: {credentials: {name: gone, key: k}}}]`)
	res, err := tr.Translate(o, func(Ref) (Content, error) { return Content{}, errors.New("none") })
	if err == nil || len(res.Scrapes) > 0 {
		t.Errorf("got %v, %v", res.Scrapes, err)
	}
	if want := (Ref{Secret: true, Namespace: "shop", Name: "gone"}); len(res.Refs) != 1 || res.Refs[0] != want {
		t.Errorf("refs %v; want %v", res.Refs, want)
	}
}
