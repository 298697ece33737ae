package node

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"
)

// longestClusterLeave is how long a stopping node may run before its shutdown deadline begins.
const longestClusterLeave = 15 * time.Second

// alloyChartValues has the values of Alloy's chart that the tests check.
type alloyChartValues struct {
	Alloy struct {
		StoragePath string   `yaml:"storagePath"`
		ExtraArgs   []string `yaml:"extraArgs"`
		Mounts      struct {
			Extra []struct {
				Name string
				Path string `yaml:"mountPath"`
			}
		}
	}
	Controller struct {
		GraceSeconds int `yaml:"terminationGracePeriodSeconds"`
		Volumes      struct {
			Extra []struct {
				Name     string
				HostPath struct{ Path string } `yaml:"hostPath"`
				Secret   map[string]string
			}
		}
		Claims []struct{ Metadata struct{ Name string } } `yaml:"volumeClaimTemplates"`
	}
}

// hasSecret reports whether the cluster's secret is a file of a mounted Secret.
func (v alloyChartValues) hasSecret() bool {
	for _, volume := range v.Controller.Volumes.Extra {
		for _, mount := range v.Alloy.Mounts.Extra {
			if volume.Secret != nil && mount.Name == volume.Name {
				return slices.Contains(v.Alloy.ExtraArgs, "--cluster.secret-file="+mount.Path+"/secret")
			}
		}
	}
	return false
}

// listPersistentMounts returns the mount paths of the volumes that outlive a pod.
func (v alloyChartValues) listPersistentMounts() []string {
	persistent := map[string]bool{}
	for _, claim := range v.Controller.Claims {
		persistent[claim.Metadata.Name] = true
	}
	for _, volume := range v.Controller.Volumes.Extra {
		persistent[volume.Name] = volume.HostPath.Path != ""
	}

	var paths []string
	for _, mount := range v.Alloy.Mounts.Extra {
		if persistent[mount.Name] {
			paths = append(paths, mount.Path)
		}
	}
	return paths
}

// decodeDeployFile decodes a file of deploy into v. As in Helm, its values replace earlier ones.
func decodeDeployFile(t *testing.T, name string, v any) {
	t.Helper()
	text, err := os.ReadFile("../../../deploy/" + name)
	if err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal(text, v); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}

// checkContainer checks that args are valid for divvy run, that the storage is below one of mounts,
// and that divvy stops within the grace period.
func checkContainer(t *testing.T, args, mounts []string, grace time.Duration) {
	t.Helper()
	cfg := DefaultConfig(testVariant())
	fs := pflag.NewFlagSet("", pflag.ContinueOnError)
	cfg.RegisterFlags(fs)
	if err := fs.Parse(args); err != nil {
		t.Fatal(err)
	}

	cfg.Cluster.applyDefaults()
	if err := cfg.Validate(); err != nil {
		t.Error(err)
	}

	hasStorage := func(mount string) bool { return strings.HasPrefix(cfg.StoragePath+"/", mount+"/") }
	if !slices.ContainsFunc(mounts, hasStorage) {
		t.Errorf("the storage %s is on none of the persistent volumes %q", cfg.StoragePath, mounts)
	}

	if stop := longestClusterLeave + cfg.ShutdownDeadline; stop > grace {
		t.Errorf("a stop may take %s, but the grace period is %s", stop, grace)
	}
}

func TestValuesForAlloysChartKeepTheStorage(t *testing.T) {
	f := func(files ...string) {
		t.Helper()
		var values alloyChartValues
		for _, name := range files {
			decodeDeployFile(t, "alloy-chart/"+name, &values)
		}

		args := append([]string{"--storage.path=" + values.Alloy.StoragePath}, values.Alloy.ExtraArgs...)
		grace := time.Duration(values.Controller.GraceSeconds) * time.Second
		checkContainer(t, args, values.listPersistentMounts(), grace)

		if !values.hasSecret() {
			t.Errorf("%v: --cluster.secret-file is on no volume of a Secret", files)
		}
	}
	f("values.yaml")
	f("values.yaml", "statefulset.yaml")
}

func TestComposeExampleKeepsTheStorage(t *testing.T) {
	var file struct {
		Services map[string]struct {
			Command []string
			Volumes []string
			Grace   time.Duration `yaml:"stop_grace_period"`
		}
		Volumes map[string]any
	}
	decodeDeployFile(t, "compose/compose.yaml", &file)
	service := file.Services["divvy"]

	var mounts []string
	for _, volume := range service.Volumes {
		source, path, _ := strings.Cut(volume, ":")
		if _, named := file.Volumes[source]; named {
			mounts = append(mounts, path)
		}
	}
	checkContainer(t, service.Command, mounts, service.Grace)
}
