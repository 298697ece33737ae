package reference

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

type client struct {
	Proxy string `alloy:"proxy,attr,optional"`
}

type endpoint struct {
	URL   string `alloy:"url,attr"`
	Retry int    `alloy:"retry,attr,optional"`
}

func (e *endpoint) SetToDefault() { e.Retry = 3 }

type sender struct {
	Every     time.Duration `alloy:"every,attr,optional"`
	Client    client        `alloy:",squash"`
	Endpoints []endpoint    `alloy:"endpoint,block,optional"`
	Mode      string        `alloy:"mode,attr,optional"`
}

func (s *sender) SetToDefault() { s.Every, s.Mode = 5*time.Minute, "a|b" }

const page = "# sender\n\nSends | things.\n\n## Arguments\n\n" +
	"| name | type | default | meaning |\n|---|---|---|---|\n" +
	"| `every` | duration | `\"5m\"` | How often. |\n" +
	"| `endpoint` | blocks |  | Where to \\| there. |\n" +
	"| `mode` | string | `\"a\\|b\"` | One of two. |\n\n" +
	"It also accepts the arguments of [http client](http-client.md).\n\n" +
	"### `endpoint`\n\n" +
	"| name | type | default | meaning |\n|---|---|---|---|\n" +
	"| `url` | string | required | The address. |\n" +
	"| `retry` | number | `3` | How many times. |\n"

func update(old string) (string, []string) {
	p := Page{Name: "sender", Arguments: reflect.TypeFor[sender]()}
	return p.Update(old, map[reflect.Type]string{reflect.TypeFor[client](): "http-client"})
}

func TestUpdatePreservesDescriptions(t *testing.T) {
	if got, missing := update(page); got != page || missing != nil {
		t.Errorf("missing %q in\n%s", missing, got)
	}
}

func TestUpdateRegeneratesNamesAndDefaults(t *testing.T) {
	stale := strings.NewReplacer("`\"5m\"`", "`\"9m\"`", "| `retry` | number | `3` | How many times. |\n", "").Replace(page)
	got, missing := update(stale)
	want := strings.Replace(page, "How many times.", "", 1)
	if got != want || !slices.Equal(missing, []string{"arguments: endpoint > retry"}) {
		t.Errorf("missing %q in\n%s", missing, got)
	}
}

func TestNewPageReportsMissingDescriptions(t *testing.T) {
	_, missing := update("")
	want := []string{"introduction", "arguments: every", "arguments: endpoint", "arguments: mode", "arguments: endpoint > url", "arguments: endpoint > retry"}
	if !slices.Equal(missing, want) {
		t.Errorf("got %q", missing)
	}
}
