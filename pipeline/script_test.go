package pipeline

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/script"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The scripts cover the lifecycle of a configuration.
func TestScripts(t *testing.T) {
	script.Run(t, "testdata/*.txt", func(t *testing.T) func(script.Command) string {
		return newScriptRunner(t).execute
	})
}

// Validate and Load both report each error with a position and a suggested fix.
func TestConfigurationErrors(t *testing.T) {
	script.Run(t, "testdata/mistakes/*.txt", func(t *testing.T) func(script.Command) string {
		return newScriptRunner(t).execute
	})
}

// A scriptRunner executes the commands of one script against a pipeline.
type scriptRunner struct {
	t       *testing.T
	dir     string // for files that the configuration reads; $DIR in scripts
	rec     *recorder
	reg     *prometheus.Registry
	p       *Pipeline
	sources map[string][]byte
	cancel  context.CancelFunc
	done    chan error
}

func newScriptRunner(t *testing.T) *scriptRunner {
	rec, reg := newRecorder(), prometheus.NewRegistry()
	s := &scriptRunner{
		t: t, dir: t.TempDir(), rec: rec, reg: reg, sources: map[string][]byte{},
		p: New(newTestConfig(rec, reg)),
	}
	t.Cleanup(func() {
		if s.cancel != nil {
			s.stop()
		}
	})
	return s
}

func newTestConfig(rec *recorder, reg prometheus.Registerer) Config {
	return Config{
		Kinds: testKinds(rec), Blocks: testBlocks(rec), Level: component.GenerallyAvailable,
		Env: component.Env{Registry: reg}, Path: "conf",
	}
}

func (s *scriptRunner) execute(c script.Command) string {
	out := s.runCommand(c)
	s.waitUntilIdle()
	return strings.ReplaceAll(out+sortStopEvents(s.rec.drainEvents()), s.dir, "$DIR")
}

// sortStopEvents sorts each run of lines that start with "stopped", because independent components
// stop in any order. TestDependantsStopFirst checks the order of dependent ones.
func sortStopEvents(events string) string {
	lines := strings.SplitAfter(events, "\n")
	for i := 0; i < len(lines); i++ {
		j := i
		for j < len(lines) && strings.HasPrefix(lines[j], "stopped") {
			j++
		}
		slices.Sort(lines[i:j])
		i = max(i, j-1)
	}
	return strings.Join(lines, "")
}

func (s *scriptRunner) runCommand(c script.Command) string {
	input := strings.ReplaceAll(c.Input, "$DIR", s.dir)
	switch c.Words[0] {
	case "source": // another file of the configuration
		s.sources[c.Words[1]] = []byte(input)
	case "write": // a file that the configuration reads
		if err := os.WriteFile(filepath.Join(s.dir, c.Words[1]), []byte(input), 0o644); err != nil {
			s.t.Fatal(err)
		}
	case "experimental":
		cfg := newTestConfig(s.rec, prometheus.NewRegistry())
		cfg.Level = component.Experimental
		s.p = New(cfg)
	case "load":
		s.sources["main.alloy"] = []byte(input)
		return renderResult("loaded", s.p.Load(s.sources))
	case "validate":
		s.sources["main.alloy"] = []byte(input)
		warnings, err := Check(s.validationConfig(), s.sources)
		if err == nil && warnings != nil {
			return renderResult("", warnings)
		}
		return renderResult("valid", err)
	case "mistake": // Validate and Load should report the same errors
		return s.validateAndLoad(input)
	case "run":
		s.run()
	case "stop":
		return s.stop()
	case "export":
		s.rec.exportFuncs[c.Words[1]](textValue{Value: c.Words[2]})
	case "exited": // wait for it
		for c, _ := s.p.Component(c.Words[1]); c.Health.State != component.Exited; c, _ = s.p.Component(c.ID) {
			runtime.Gosched()
		}
	case "health":
		return s.formatHealth()
	case "sharing":
		return describeSharing(s.p)
	case "references":
		return s.formatReferences()
	case "metrics":
		return s.formatMetric(c.Words[1])
	default:
		s.t.Fatalf("unknown command %q", c.Words[0])
	}
	return ""
}

// validationConfig returns a configuration with the stability level of the script's pipeline.
func (s *scriptRunner) validationConfig() Config {
	cfg := newTestConfig(s.rec, nil)
	cfg.Level = s.p.cfg.Level
	return cfg
}

func renderResult(success string, err error) string {
	if err == nil {
		return success + "\n"
	}
	var b bytes.Buffer
	Render(&b, err)
	return b.String()
}

func (s *scriptRunner) validateAndLoad(input string) string {
	s.sources["main.alloy"] = []byte(input)
	valid := renderResult("valid", Validate(s.validationConfig(), s.sources))
	s.rec.drainEvents()
	loaded := renderResult("loaded", s.p.Load(s.sources))
	s.rec.drainEvents()
	if valid != loaded {
		return "validate:\n" + valid + "load:\n" + loaded
	}
	return loaded
}

func (s *scriptRunner) run() {
	ctx, cancel := context.WithCancel(s.t.Context())
	s.cancel, s.done = cancel, make(chan error, 1)
	go func() { s.done <- s.p.Run(ctx) }()
	for s.phase() != running {
		runtime.Gosched()
	}
}

func (s *scriptRunner) phase() phase {
	s.p.loadLock.Lock()
	defer s.p.loadLock.Unlock()
	return s.p.runner.phase
}

func (s *scriptRunner) stop() string {
	s.cancel()
	s.cancel = nil
	if err := <-s.done; err != nil {
		return err.Error() + "\n"
	}
	return ""
}

// waitUntilIdle waits until all exports have been propagated.
func (s *scriptRunner) waitUntilIdle() {
	for s.cancel != nil {
		s.p.loadLock.Lock()
		s.p.changes.mu.Lock()
		isIdle := len(s.p.changes.dirty) == 0
		s.p.changes.mu.Unlock()
		s.p.loadLock.Unlock()
		if isIdle {
			return
		}
		runtime.Gosched()
	}
}

func (s *scriptRunner) formatHealth() string {
	var b strings.Builder
	for _, c := range s.p.Components() {
		fmt.Fprintf(&b, "%s: %s: %s\n", c.ID, c.Health.State, c.Health.Message)
	}
	return b.String()
}

func (s *scriptRunner) formatReferences() string {
	var b strings.Builder
	for _, c := range s.p.Components() {
		fmt.Fprintf(&b, "%s: to %v, by %v, data to %v, modules %v\n", c.ID, c.ReferencesTo, c.ReferencedBy, c.DataFlowTo, c.ModuleIDs)
	}
	return b.String()
}

// formatMetric lists the series of one metric.
func (s *scriptRunner) formatMetric(name string) string {
	families, err := s.reg.Gather()
	if err != nil {
		return err.Error() + "\n"
	}
	var b strings.Builder
	for _, f := range families {
		if f.GetName() != name {
			continue
		}
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				fmt.Fprintf(&b, "%s=%q ", l.GetName(), l.GetValue())
			}
			fmt.Fprintf(&b, "%v\n", m.GetGauge().GetValue()+m.GetCounter().GetValue())
		}
	}
	return b.String()
}
