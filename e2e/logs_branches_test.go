package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/dockerfake"
	"github.com/divvy-collector/divvy/testkit/receivers/loki"
)

// blocksConfig has a multiline stage that holds each block until the next one starts.
const blocksConfig = `
loki.process "blocks" {
  stage.multiline {
    firstline     = "^start"
    max_wait_time = "1h"
  }
  stage.static_labels {
    values = {joined = "yes"}
  }
  forward_to = [loki.write.out.receiver]
}
`

const branchesConfig = blocksConfig + `
loki.write "out" {
  endpoint {
    url = "http://%s:23100/loki/api/v1/push"
  }
}
`

// Two copies of each line reach one queue. The copy that is held at a restart must not be mistaken
// for a duplicate of the other.
func TestLogBranchesIntoOneQueueSurviveRestart(t *testing.T) {
	t.Parallel()
	const blocksFirst = "loki.process.blocks.receiver, loki.write.out.receiver"
	for name, before := range map[string]string{"one source": blocksFirst, "reordered": "loki.write.out.receiver, loki.process.blocks.receiver"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLogFixture(t, loki.Config{})
			const source = `
loki.source.file "app" {
  targets    = [{__path__ = %q}]
  forward_to = [%s]
}
`
			path := l.path("app.log")
			l.checkBothBranches(fmt.Sprintf(source, path, before), fmt.Sprintf(source, path, blocksFirst), func(line string) { l.appendToFile("app.log", line) })
		})
	}
	t.Run("two sources", func(t *testing.T) {
		t.Parallel()
		l, daemon := newLogFixture(t, loki.Config{}), dockerfake.Start(t)
		daemon.Create("app", false, nil)
		daemon.Run("app")
		const source = `
loki.source.docker %q {
  host       = %q
  targets    = [{__meta_docker_container_id = "app"}]
  labels     = {job = "app"}
  forward_to = [%s.receiver]
}
`
		sources := fmt.Sprintf(source, "a", daemon.Host, "loki.process.blocks") + fmt.Sprintf(source, "b", daemon.Host, "loki.write.out")
		l.checkBothBranches(sources, sources, func(line string) { daemon.Write("app", dockerfake.Stdout, time.Now().UnixNano(), line) })
	})
}

// checkBothBranches restarts divvy while a block is held, and checks the lines with and without the
// multiline stage. before and after configure the sources of the two runs.
func (l *logFixture) checkBothBranches(before, after string, writeLine func(string)) {
	l.configure(before + fmt.Sprintf(branchesConfig, l.host))
	writeLine("start 1\n")
	writeLine("more\n")
	l.start()
	l.waitUntil(time.Minute, "the plain lines arrive", func() bool { return l.hasLine("more") })
	l.stop()
	l.configure(after + fmt.Sprintf(branchesConfig, l.host))
	for _, line := range []string{"start 2\n", "end\n", "start 3\n"} {
		writeLine(line)
	}
	l.start()
	l.waitUntil(time.Minute, "the later lines arrive", func() bool { return l.hasLine("start 2\nend") && l.hasLine("start 3") })
	got := map[bool][]string{}
	for _, line := range l.loki.Lines() {
		joined := strings.Contains(line.Labels, "joined=")
		got[joined] = append(got[joined], line.Text)
	}
	for joined, want := range map[bool][]string{true: {"start 1\nmore", "start 2\nend"}, false: {"start 1", "more", "start 2", "end", "start 3"}} {
		if !slices.Equal(got[joined], want) {
			l.fixture.t.Errorf("got %q; want %q", got[joined], want)
		}
	}
}
