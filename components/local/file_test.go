package local

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/pipeline/component"
)

func TestLocalFileFollowsItsFile(t *testing.T) {
	f := func(detector string) {
		t.Helper()
		path := filepath.Join(t.TempDir(), "secret")
		componenttest.WriteFile(t, path, "one")
		body := fmt.Sprintf("filename = %q\ndetector = %q\npoll_frequency = \"20ms\"\n", path, detector)
		r := componenttest.Start(t, newLocalFile, body, nil)
		componenttest.AwaitExport(r, componenttest.HasContent("one", false))
		componenttest.AwaitHealth(r, component.Healthy, "read file")
		if r.ReadGauge("local_file_timestamp_last_accessed_unix_seconds") <= 0 {
			t.Error("the file seems never to have been read")
		}
		componenttest.WriteFile(t, path, "two")
		componenttest.AwaitExport(r, componenttest.HasContent("two", false))
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		componenttest.AwaitHealth(r, component.Unhealthy, "no such file")
		componenttest.WriteFile(t, path, "three")
		x := componenttest.AwaitExport(r, func(adapter.ContentExport) bool { return true })
		if x.Content.Value != "three" { // the failed read caused no export
			t.Errorf("exported %q", x.Content.Value)
		}
		if err := r.Update(body + "is_secret = true"); err != nil {
			t.Fatal(err)
		}
		componenttest.AwaitExport(r, componenttest.HasContent("three", true))
	}
	f("fsnotify")
	f("poll")
}

func TestLocalFileMustExistAtStart(t *testing.T) {
	e, _, _ := componenttest.NewEnv(t)
	a := localFileArguments{Filename: filepath.Join(t.TempDir(), "none"), Detector: "poll", PollFrequency: 1}
	if _, err := newLocalFile(e, a); err == nil {
		t.Error("a file that does not exist is accepted")
	}
}

// An update that names an unreadable file is rejected and has no effect.
func TestLocalFileKeepsItsFileWhenTheNewOneIsBad(t *testing.T) {
	path := filepath.Join(t.TempDir(), "good")
	componenttest.WriteFile(t, path, "one")
	r := componenttest.Start(t, newLocalFile, fmt.Sprintf("filename = %q\npoll_frequency = \"20ms\"", path), nil)
	componenttest.AwaitExport(r, componenttest.HasContent("one", false))
	if err := r.Update(fmt.Sprintf("filename = %q", path+".none")); err == nil {
		t.Fatal("a file that does not exist is accepted")
	}
	componenttest.WriteFile(t, path, "two")
	componenttest.AwaitExport(r, componenttest.HasContent("two", false))
}
