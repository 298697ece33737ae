package kubepods

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

func writeFile(t *testing.T, disk vfs.FS, name, text string) {
	t.Helper()
	f, err := disk.Create(name, true)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte(text), 0); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

// formatAlloyPosition returns the position that Alloy saves after sending a line of a container.
func formatAlloyPosition(c *kubefake.Container, labels string, line time.Time) string {
	p := c.Pod()
	return fmt.Sprintf("  ? path: cursor-%s/%s:%s:%s\n    labels: '%s'\n  : \"%d\"\n", p.Namespace, p.Name, c.Name(), p.UID, labels, line.UnixMicro())
}

// After a migration, each line that Alloy has not sent arrives once, even if timestamps are out of
// order, the container has restarted, or the file was rotated.
func TestAlloyPositionsAreImported(t *testing.T) {
	var list []*kubefake.Container
	f := func(scenario func(c *kubefake.Container, put func(late time.Duration, text string) time.Time) time.Time, want ...string) {
		t.Helper()
		runSourceWithSetup(t, func(api *kubefake.Kubelet, disk vfs.FS) {
			c := api.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
			c.Start()
			time.Sleep(time.Hour)
			last := scenario(c, func(late time.Duration, text string) time.Time {
				time.Sleep(123456789 * time.Nanosecond)
				at := time.Now().Add(-late)
				c.Put(kubefake.LogRecord{At: at, Text: text})
				return at
			})
			time.Sleep(time.Minute)
			writeFile(t, disk, "positions.yml", "positions:\n"+formatAlloyPosition(c, `{old="1"}`, last.Add(-time.Minute))+formatAlloyPosition(c, `{a="b"}`, last))
			list = []*kubefake.Container{c}
		}, func(_ *kubefake.Kubelet, s *Source, set Settings, b *recordingSink) {
			s.updateTargets(t, set, targetOf(list[0]))
			time.Sleep(20 * time.Second)
			list[0].Write("next")
			synctest.Wait()
			b.expect(t, append(want, "next")...)
		})
	}
	f(func(_ *kubefake.Container, put func(time.Duration, string) time.Time) time.Time {
		put(0, "sent")
		put(0, "sent, and newer than the last")
		last := put(200*time.Millisecond, "last")
		put(time.Second, "older")
		put(0, "new")
		return last
	}, "older", "new")
	f(func(_ *kubefake.Container, put func(time.Duration, string) time.Time) time.Time {
		return put(0, "last")
	})
	f(func(c *kubefake.Container, put func(time.Duration, string) time.Time) time.Time {
		put(0, "sent")
		last := put(0, "last")
		put(0, "the end")
		c.Exit(1)
		time.Sleep(10 * time.Second)
		c.Start()
		put(0, "again")
		return last
	}, "the end", "again")
	f(func(c *kubefake.Container, put func(time.Duration, string) time.Time) time.Time {
		last := put(0, "last")
		put(0, "gone")
		c.Rotate()
		put(0, "new")
		return last
	}, "new")
	f(func(_ *kubefake.Container, put func(time.Duration, string) time.Time) time.Time {
		put(0, "before")
		at := time.Now().Add(50 * time.Millisecond) // no line has this time
		put(0, "after")
		return at
	}, "after")
}

func TestInvalidAlloyPositionsAreReported(t *testing.T) {
	for text, want := range map[string]string{"soon": "not a time in microseconds", "-1": "not a time in microseconds", "0": ""} {
		disk := vfs.NewMem()
		writeFile(t, disk, "positions.yml", "positions:\n  ? path: cursor-a/b:c:d\n    labels: ''\n  : \""+text+"\"\n")
		p, err := openPositions(disk, "")
		if (want == "" && (err != nil || p.Len() != 0)) || (want != "" && !strings.Contains(fmt.Sprint(err), want)) {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

// Files of earlier builds stay readable.
func TestPositionFilesOfEarlierBuildsAreRead(t *testing.T) {
	slot, err := hex.DecodeString("ee6b0797000000004d00000000000000002865dc527286180105000000000000000180f2d6ca06038080e8ef9eca9cc3180980bca986aaca9cc3180801")
	if err != nil {
		t.Fatal(err)
	}
	disk := vfs.NewMem()
	writeFile(t, disk, "positions", string(slot)+strings.Repeat("\x00", 128-len(slot)))
	p, err := openPositions(disk, "")
	if err != nil {
		t.Fatal(err)
	}
	want := savedPosition{saved: 1767225604e9, cursor: Cursor{
		Instance: 5, Restarts: 1, Since: 1767225600, Taken: 3, First: lineID{1767225600e9, 9}, Last: lineID{1767225603e9, 8}, Run: 1,
	}}
	if got, _ := p.Get(77); got != want {
		t.Errorf("got %+v; want %+v", got, want)
	}
}

func TestPositionOfAnIdleLogSurvivesPowerCut(t *testing.T) {
	runSource(t, func(api *kubefake.Kubelet, s *Source, set Settings, sink *recordingSink) {
		c := api.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
		c.Start()
		c.Write("line")
		s.updateTargets(t, set, targetOf(c))
		time.Sleep(3 * time.Second)
		sink.expect(t, "line")

		id := logID(string(c.Pod().UID), "app")
		for seed := range uint64(20) {
			file, err := openPositions(s.conf.Disk.(*vfs.Mem).PowerCut(rand.New(rand.NewPCG(seed, 0))), s.conf.Dir)
			if err != nil {
				t.Fatal(err)
			}
			if p, _ := file.Get(id); !p.cursor.hasLastLine() {
				t.Errorf("seed %d: the position is lost", seed)
			}
		}
	})
}
