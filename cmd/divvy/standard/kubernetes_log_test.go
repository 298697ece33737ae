package standard

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"strings"
	"testing"

	"k8s.io/klog/v2"
	"k8s.io/kube-state-metrics/v2/pkg/builder"
	generator "k8s.io/kube-state-metrics/v2/pkg/metric_generator"
)

// cadvisorWarning logs from a function whose name has "cadvisor", as those of the library do.
func cadvisorWarning() { klog.Warningf("no such cgroup") }

func TestKlogRecordsHaveTheirLibraryAndLevel(t *testing.T) {
	var out bytes.Buffer
	defer klog.CaptureState().Restore()
	redirectKubernetesLog(slog.New(slog.NewTextHandler(&out, nil)))

	cadvisorWarning()
	klog.Background().Error(context.Canceled, "moved")
	klog.Background().Error(io.EOF, "broken")

	for _, want := range []string{
		`msg="no such cgroup" component=cadvisor`,
		"level=DEBUG msg=moved",
		"level=ERROR msg=broken err=EOF component=kubernetes",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the log lacks %s:\n%s", want, out.String())
		}
	}
}

func TestKubeStateMetricsLogsNoNoise(t *testing.T) {
	var out bytes.Buffer
	defer klog.CaptureState().Restore()
	redirectKubernetesLog(slog.New(slog.NewTextHandler(&out, nil)))

	b := builder.NewBuilder()
	b.WithFamilyGeneratorFilter(generator.NewCompositeFamilyGeneratorFilter())
	b.BuildStores()

	if out.String() != "" {
		t.Errorf("logged %s", out.String())
	}
}
