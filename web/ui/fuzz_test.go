package ui

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func FuzzPageRequest(f *testing.F) {
	key := owner.TargetKey(labelsOf("cluster", "west", "env", "prod", "instance", "10.0.0.0:9100", "job", "node", "rack", "r0"))
	for _, target := range append([]string{
		"/targets?q=10.&l=%7Benv%3D~%22p.*%22%7D&owner=a&health=up&sort=-duration&offset=1", "/clustering", "/delivery?node=a",
		"/logs?q=a&state=reading&offset=1", "/dropped?component=a&q=b", "/remotecfg/a", "/assets/a",
		fmt.Sprintf("/target?component=prometheus.scrape.nodes&key=%d", key), "/component/test.part.one?value=arguments.0", "/graph?window=5",
	}, partPages...) {
		path, query, _ := strings.Cut(target, "?")
		f.Add(path, query)
	}
	now := noon
	u := partsUI(f, "")
	u.cfg.Fleet = manyTargets(f, 5, &now).cfg.Fleet
	f.Fuzz(func(t *testing.T, path, query string) {
		r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
		r.URL = &url.URL{Path: "/" + strings.TrimPrefix(path, "/"), RawQuery: query}
		fuzztest.CheckAllocation(t, len(path)+len(query), func() { u.ServeHTTP(w, r) })
		if w.Code >= http.StatusInternalServerError {
			t.Errorf("got the status %d: %s", w.Code, w.Body)
		}
	})
}
