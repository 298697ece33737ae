package extra

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/components/loki/lokitest"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Secrets are redacted, and a changed rule file takes effect after a reload.
func TestSecretFilter(t *testing.T) {
	file := filepath.Join(t.TempDir(), "gitleaks.toml")
	out := &lokitest.Recorder{}
	build := func(body string) (component.Running, loki.Receiver, error) {
		t.Helper()
		a, ds := lokitest.DecodeBlock(t, SecretFilter(), "forward_to = [out]\n"+body, map[string]any{"out": loki.Receiver{Sink: out}, "file": file})
		if len(ds) > 0 {
			t.Fatal(ds)
		}
		var exports secretFilterExports
		c, err := SecretFilter().Build(component.Env{
			Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry(), Export: func(v any) { exports = v.(secretFilterExports) },
		}, a)
		return c, exports.Receiver, err
	}
	send := func(to loki.Receiver, line string) {
		t.Helper()
		stream := &logs.Stream{Labels: labels.FromStrings("a", "b")}
		if err := to.Sink.Append(t.Context(), []logs.Entry{{Stream: stream, Line: []byte(line)}}); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := build("gitleaks_config = file"); err == nil || !strings.Contains(err.Error(), "gitleaks_config: read rules") {
		t.Errorf("a file that is missing gives %v", err)
	}
	key := "AKIA" + "Z5QWERTYUIOP2345"
	c, in, err := build("redact_percent = 0")
	if err != nil {
		t.Fatal(err)
	}
	send(in, key+" own_12345678")
	if err := os.WriteFile(file, []byte("[[rules]]\nid = \"own\"\nregex = \"own_[0-9]{8}\"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	a, _ := lokitest.DecodeBlock(t, SecretFilter(), "forward_to = [out]\ngitleaks_config = file\nredact_with = \"<$SECRET_NAME>\"", map[string]any{"out": loki.Receiver{Sink: out}, "file": file})
	if err := c.Update(a); err != nil {
		t.Fatal(err)
	}
	send(in, key+" own_12345678")
	if want := []string{`{a="b"} AKIA... own_12345678`, `{a="b"} ` + key + " <own>"}; !slices.Equal(out.Lines, want) {
		t.Errorf("got %q; want %q", out.Lines, want)
	}
	for body, want := range map[string]string{"rate = 2": "from 0 to 1", "redact_percent = 101": "from 1 to 100", `processing_timeout = "-1s"`: "negative"} {
		if _, ds := lokitest.DecodeBlock(t, SecretFilter(), "forward_to = []\n"+body, nil); len(ds) != 1 || !strings.Contains(ds[0], want) {
			t.Errorf("%s gives %q; want %q", body, ds, want)
		}
	}
}
