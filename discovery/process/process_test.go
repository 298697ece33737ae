package process

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/model"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

var id = strings.Repeat("0123456789abcdef", 4)

// writeFakeProc writes a process table: an application in a container, a shell, and a kernel
// thread.
func writeFakeProc(t *testing.T) string {
	root := t.TempDir()
	add := func(pid, exe, line, cgroup string) {
		dir := filepath.Join(root, pid)
		for _, err := range []error{
			os.Mkdir(dir, 0o755),
			os.WriteFile(filepath.Join(dir, "cmdline"), []byte(line), 0o644),
			os.WriteFile(filepath.Join(dir, "cgroup"), []byte(cgroup), 0o644),
			os.Symlink("/srv", filepath.Join(dir, "cwd")),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		if exe != "" {
			if err := os.Symlink(exe, filepath.Join(dir, "exe")); err != nil {
				t.Fatal(err)
			}
		}
	}
	add("7", "/bin/app", "app\x00-v\x00", "0::/system.slice/docker-"+id+".scope\n")
	add("8", "/bin/sh", "sh\x00", "0::/user.slice\n")
	add("9", "", "", "0::/\n")
	return root
}

func discoverTargets(t *testing.T, c Config) []model.LabelSet {
	t.Helper()
	d, err := c.NewDiscoverer(sd.DiscovererOptions{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	list, err := d.(*procDiscoverer).listTargets()
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func TestProcessesAreFoundWithTheirContainers(t *testing.T) {
	want := []model.LabelSet{
		{labelPID: "7", labelContainer: model.LabelValue(id), "__meta_process_exe": "/bin/app", "__meta_process_cwd": "/srv", "__meta_process_commandline": "app -v"},
		{labelPID: "8", "__meta_process_exe": "/bin/sh", "__meta_process_cwd": "/srv", "__meta_process_commandline": "sh"},
	}
	if diff := cmp.Diff(want, discoverTargets(t, Config{Root: writeFakeProc(t), Container: true, Executable: true, Dir: true, CommandLine: true})); diff != "" {
		t.Error(diff)
	}
}

// The links of another user's process cannot be read.
func TestDisabledLinksAreNotRead(t *testing.T) {
	root := writeFakeProc(t)
	for _, link := range []string{"8/exe", "8/cwd"} {
		if err := os.Remove(filepath.Join(root, link)); err != nil {
			t.Fatal(err)
		}
	}

	want := []model.LabelSet{{labelPID: "7"}, {labelPID: "8"}}
	if diff := cmp.Diff(want, discoverTargets(t, Config{Root: root})); diff != "" {
		t.Error(diff)
	}
}

func TestTargetsJoinTheProcessesOfTheirContainer(t *testing.T) {
	pod := labels.FromStrings("__meta_kubernetes_pod_container_id", "containerd://"+id, "pod", "web")
	joined := model.LabelSet{"__meta_kubernetes_pod_container_id": model.LabelValue("containerd://" + id), "pod": "web"}
	want := []model.LabelSet{
		joined.Merge(model.LabelSet{labelPID: "7", labelContainer: model.LabelValue(id)}),
		{labelPID: "8"},
		joined,
	}
	if diff := cmp.Diff(want, discoverTargets(t, Config{Root: writeFakeProc(t), Container: true, Join: []telemetry.Target{pod}})); diff != "" {
		t.Error(diff)
	}
}

func TestContainerIDIsParsedFromCgroup(t *testing.T) {
	f := func(file, want string) {
		t.Helper()
		if got, _ := parseCgroup(file); got != want {
			t.Errorf("%q: got %q", file, got)
		}
	}
	f("12:cpu:/docker/"+id+"\n11:memory:/docker/"+id+"\n", id)
	f("0::/kubepods.slice/kubepods-pod1.slice/cri-containerd-"+id+".scope\n", id)
	f("0::/"+id, id)
	f("0::/a"+id, "")
	f("0::/user.slice\n", "")
	f("", "")
}
