package pyroscope

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/profiles/ebpf"
)

// ebpfArguments are the arguments of pyroscope.ebpf.
type ebpfArguments struct {
	ForwardTo   []Receiver    `alloy:"forward_to,attr"`
	Targets     []args.Target `alloy:"targets,attr,optional"`
	TargetsOnly bool          `alloy:"targets_only,attr,optional"`
	Lazy        bool          `alloy:"lazy_mode,attr,optional"`
	Interval    time.Duration `alloy:"collect_interval,attr,optional"`
	SampleRate  int           `alloy:"sample_rate,attr,optional"`

	Demangle     string `alloy:"demangle,attr,optional"`
	Comm         string `alloy:"comm,attr,optional"`
	KernelFrames bool   `alloy:"kernel_frames,attr,optional"`
	PIDLabel     bool   `alloy:"pid_label,attr,optional"`

	DotNet  bool `alloy:"dotnet_enabled,attr,optional"`
	Go      bool `alloy:"go_enabled,attr,optional"`
	HotSpot bool `alloy:"hotspot_enabled,attr,optional"`
	Perl    bool `alloy:"perl_enabled,attr,optional"`
	PHP     bool `alloy:"php_enabled,attr,optional"`
	Python  bool `alloy:"python_enabled,attr,optional"`
	Ruby    bool `alloy:"ruby_enabled,attr,optional"`
	V8      bool `alloy:"v8_enabled,attr,optional"`

	OffCPUShare      float64  `alloy:"off_cpu_threshold,attr,optional"`
	Probes           []string `alloy:"probe_links,attr,optional"`
	UserProbes       []string `alloy:"u_probe_links,attr,optional"`
	LoadsProbe       bool     `alloy:"load_probe,attr,optional"`
	SkipsKernelCheck bool     `alloy:"no_kernel_version_check,attr,optional"`
	Verbose          bool     `alloy:"verbose_mode,attr,optional"`

	Ignored ignoredEBPFArguments `alloy:",squash"`
}

// ignoredEBPFArguments have no effect. They configure caches, the upload of symbols and the
// correlation with Beyla, which divvy does not have.
type ignoredEBPFArguments struct {
	BPFRoot        string `alloy:"bpf_fs_root,attr,optional"`
	ProcessContext bool   `alloy:"obi_process_context_enabled,attr,optional"`
	BuildIDs       int    `alloy:"build_id_cache_size,attr,optional"`
	Rounds         int    `alloy:"cache_rounds,attr,optional"`
	Kernel         bool   `alloy:"collect_kernel_profile,attr,optional"`
	User           bool   `alloy:"collect_user_profile,attr,optional"`
	Containers     int    `alloy:"container_id_cache_size,attr,optional"`
	GoFallback     bool   `alloy:"go_table_fallback,attr,optional"`
	PIDs           int    `alloy:"pid_cache_size,attr,optional"`
	PIDMap         int    `alloy:"pid_map_size,attr,optional"`
	Files          int    `alloy:"same_file_cache_size,attr,optional"`
	SymbolMap      int    `alloy:"symbols_map_size,attr,optional"`
	CachePath      string `alloy:"symb_cache_path,attr,optional"`
	CacheSize      int    `alloy:"symb_cache_size,attr,optional"`
	Stubs          bool   `alloy:"reporter_unsymbolized_stubs,attr,optional"`

	DebugInfo *struct {
		OnTarget  bool `alloy:"on_target_symbolization,attr,optional"`
		Upload    bool `alloy:"upload,attr,optional"`
		CacheSize int  `alloy:"cache_size,attr,optional"`
		Strip     bool `alloy:"strip_text_section,attr,optional"`
		QueueSize int  `alloy:"queue_size,attr,optional"`
		Workers   int  `alloy:"worker_num,attr,optional"`
	} `alloy:"debug_info,block,optional"`
}

// SetToDefault sets the documented defaults.
func (a *ebpfArguments) SetToDefault() {
	*a = ebpfArguments{
		TargetsOnly:  true,
		Interval:     15 * time.Second,
		SampleRate:   19,
		Demangle:     "none",
		Comm:         "none",
		KernelFrames: true,
		DotNet:       true,
		Go:           true,
		HotSpot:      true,
		Perl:         true,
		PHP:          true,
		Python:       true,
		Ruby:         true,
		V8:           true,
	}
}

// Validate reports all invalid arguments.
func (a *ebpfArguments) Validate() error {
	var errs []error
	if a.Interval < 100*time.Millisecond {
		errs = append(errs, errors.New("collect_interval must be at least 100ms"))
	}
	if a.SampleRate < 1 || a.SampleRate > 1000 {
		errs = append(errs, errors.New("sample_rate must be from 1 to 1000"))
	}
	if a.OffCPUShare < 0 || a.OffCPUShare > 1 {
		errs = append(errs, errors.New("off_cpu_threshold must be from 0 to 1"))
	}

	if !slices.Contains([]string{"", "none", "simplified", "templates", "full"}, a.Demangle) {
		errs = append(errs, fmt.Errorf("demangle %q is not known; use none, simplified, templates or full", a.Demangle))
	}
	if !slices.Contains([]string{"", "none", "label", "stackframe", "both"}, a.Comm) {
		errs = append(errs, fmt.Errorf("comm %q is not known; use none, label, stackframe or both", a.Comm))
	}
	return errors.Join(errs...)
}

func (a *ebpfArguments) buildTracerSettings() ebpf.TracerSettings {
	enabled := map[string]bool{
		"dotnet":  a.DotNet,
		"go":      a.Go,
		"hotspot": a.HotSpot,
		"perl":    a.Perl,
		"php":     a.PHP,
		"python":  a.Python,
		"ruby":    a.Ruby,
		"v8":      a.V8,
	}
	maps.DeleteFunc(enabled, func(_ string, isEnabled bool) bool { return !isEnabled })

	probes := slices.Clone(a.Probes)
	for _, p := range a.UserProbes {
		probes = append(probes, "uprobe:"+strings.TrimPrefix(p, "uprobe:"))
	}

	return ebpf.TracerSettings{
		SampleRate:       a.SampleRate,
		Interpreters:     slices.Sorted(maps.Keys(enabled)),
		OffCPUShare:      a.OffCPUShare,
		Probes:           probes,
		LoadsProbe:       a.LoadsProbe,
		SkipsKernelCheck: a.SkipsKernelCheck,
		Verbose:          a.Verbose,
		IsPaused:         a.Lazy && len(a.Targets) == 0,
	}
}
