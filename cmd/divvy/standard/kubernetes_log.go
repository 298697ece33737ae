package standard

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"strings"

	"k8s.io/klog/v2"
)

// redirectKubernetesLog replaces the global logger of the Kubernetes client and of cAdvisor.
func redirectKubernetesLog(log *slog.Logger) {
	klog.SetSlogLogger(slog.New(klogHandler{log.Handler()}))
}

// A klogHandler adds the library to each record of klog. It lowers the level of requests that divvy
// has cancelled itself, for example because a log has moved to another node.
type klogHandler struct{ slog.Handler }

// Handle passes r on with the attribute component.
func (h klogHandler) Handle(ctx context.Context, r slog.Record) error {
	r = r.Clone()
	for attr := range r.Attrs {
		err, _ := attr.Value.Any().(error)
		if errors.Is(err, context.Canceled) {
			r.Level = slog.LevelDebug
		}
	}

	// kube-state-metrics logs a line for each resource whenever its generators are built.
	caller, _ := runtime.CallersFrames([]uintptr{r.PC}).Next()
	if r.Level <= slog.LevelInfo && strings.HasPrefix(caller.Function, "k8s.io/kube-state-metrics/") {
		return nil
	}

	component := "kubernetes"
	if strings.Contains(caller.Function, "cadvisor") {
		component = "cadvisor"
	}

	r.AddAttrs(slog.String("component", component))
	return h.Handler.Handle(ctx, r)
}

// WithAttrs returns h with attrs on every record.
func (h klogHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return klogHandler{h.Handler.WithAttrs(attrs)}
}

// WithGroup returns h with further attributes under name.
func (h klogHandler) WithGroup(name string) slog.Handler {
	return klogHandler{h.Handler.WithGroup(name)}
}
