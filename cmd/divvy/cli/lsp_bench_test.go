package cli

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// BenchmarkEditor measures the time from a change of a file with 1,000 components to each result,
// beside divvy validate.
func BenchmarkEditor(b *testing.B) {
	text := generateComponents(1000)
	name := filepath.Join(b.TempDir(), "main.alloy")
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		b.Fatal(err)
	}
	x := editedExample{name: name, workspace: newEditorWorkspace()}

	b.Run("validate", func(b *testing.B) {
		for b.Loop() {
			var out bytes.Buffer
			if execute([]string{"validate", name}, console{variant: testVariant(), out: &out, err: &out}) != 0 {
				b.Fatal(&out)
			}
		}
	})

	b.Run("diagnostics", func(b *testing.B) {
		wrong := strings.Replace(text, "forward_to", "forwad_to", 1)
		for b.Loop() {
			if messages := x.listErrors(wrong); len(messages) != 1 {
				b.Fatal(messages)
			}
		}
	})

	for _, c := range [][2]string{
		{"components", "prom"},
		{"arguments", "prometheus.scrape \"new\" {\n\t"},
		{"references", "prometheus.scrape \"new\" {\n\tforward_to = ["},
	} {
		b.Run("completion of "+c[0], func(b *testing.B) {
			for b.Loop() {
				w, f := x.open(text + c[1])
				if items := w.Complete(f, len(f.Text)).Items; len(items) < 20 {
					b.Fatal(items)
				}
			}
		})
	}
}

// generateComponents returns a valid configuration with pipelines of four components.
func generateComponents(count int) string {
	const pipeline = `
discovery.relabel "p%[1]d" {
	targets = [{__address__ = "host-%[1]d:9100"}]

	rule {
		source_labels = ["__address__"]
		regex         = "(.+):.*"
		target_label  = "host"
	}
}

prometheus.scrape "p%[1]d" {
	targets         = discovery.relabel.p%[1]d.output
	forward_to      = [prometheus.relabel.p%[1]d.receiver]
	scrape_interval = "15s"
}

prometheus.relabel "p%[1]d" {
	forward_to = [prometheus.remote_write.p%[1]d.receiver]

	rule {
		source_labels = ["__name__"]
		regex         = "go_.*"
		action        = "drop"
	}
}

prometheus.remote_write "p%[1]d" {
	endpoint {
		url = "https://metrics.example.org/%[1]d/write"
	}
}
`
	var text strings.Builder
	for i := range count / 4 {
		fmt.Fprintf(&text, pipeline, i)
	}
	return text.String()
}
