package discovery

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/components/componenttest"
)

func TestEachEndpointHasOneTarget(t *testing.T) {
	f := func(want, exclude string, targets ...string) {
		t.Helper()
		for range 2 {
			arguments := fmt.Sprintf("targets = [%s]\nexclude = [%s]", strings.Join(targets, ", "), exclude)
			r := componenttest.Start(t, newDeduplicator, arguments, nil)

			got := ""
			for _, kept := range (<-r.Exports).(deduplicateExports).Output {
				got += kept.Target.Get("id")
			}
			if got != want {
				t.Errorf("%s\nkeeps %q, want %q", arguments, got, want)
			}
			slices.Reverse(targets)
		}
	}

	const web = `{id = "a", __address__ = "10.0.0.1:80", namespace = "shop", pod = "web", __meta_ready = "true"}`
	f("a", "", web, `{id = "b", __address__ = "10.0.0.1:80", __meta_ready = "false"}`)
	f("a", "", web, `{id = "b", __address__ = "[fd00::1]:80", namespace = "shop", pod = "web"}`)
	f("ab", "", web, `{id = "b", __address__ = "10.0.0.2:80", namespace = "test", pod = "web"}`)
	f("ab", "", web, `{id = "b", __address__ = "10.0.0.1:81", namespace = "shop", pod = "web"}`)
	f("ab", "", `{id = "a", __address__ = "a:80"}`, `{id = "b", __address__ = "b:80"}`)

	f("", `{__address__ = "10.0.0.1:80", __metrics_path__ = "/metrics", job = "monitor"}`, web)
	f("", `{__address__ = "[fd00::1]:80", namespace = "shop", pod = "web"}`, web)
	f("a", `{__address__ = "10.0.0.1:80", __metrics_path__ = "/probe"}`, web)
	f("a", `{__address__ = "10.0.0.1:80", __param_target = "db"}`, web)
}
