package discovery

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func FuzzServerResponse(f *testing.F) {
	f.Add("application/json", []byte(`[{"targets":[" a:80","b"],"labels":{"job":"x"}},{}]`))
	f.Add("application/json; charset=UTF-8", []byte("\xff\xfe[\x00{\x00}\x00]\x00"))
	f.Add("application/json", []byte("[\n{\"targets\":[null],\"labels\":null},null]"))
	f.Fuzz(func(t *testing.T, contentType string, body []byte) {
		const url = "http://127.0.0.1/targets"
		src := &httpSource{conf: Server{URL: url}, log: slog.New(slog.DiscardHandler), client: &http.Client{Transport: fuzztest.Response{Status: http.StatusOK, ContentType: contentType, Body: body}}}
		fuzztest.CheckAllocation(t, len(body), func() {
			groups, _ := src.refresh(t.Context())
			for i, g := range groups {
				if !strings.HasPrefix(g.Source, url+":") || g.Labels[model.MetaLabelPrefix+"url"] != url {
					t.Errorf("group %d has the source %q and the labels %s", i, g.Source, g.Labels)
				}
			}
		})
	})
}
