package web

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/fleet/autoscale"
)

func TestScaleIsUnavailableWithoutAResult(t *testing.T) {
	f := func(err error, code int, want string) {
		t.Helper()
		s := &Server{cfg: Config{Scale: func() (autoscale.Result, error) { return autoscale.Result{Needed: 6, Nodes: 4}, err }}}
		w := httptest.NewRecorder()
		s.serveScale(w, httptest.NewRequest(http.MethodGet, fleetAPI+"scale", nil))
		if w.Code != code || !strings.Contains(w.Body.String(), want) {
			t.Errorf("got %d, %q; want %d, %q", w.Code, w.Body, code, want)
		}
	}

	f(nil, http.StatusOK, `"needed":6,"nodes":4`)
	f(errors.New("a has no memory limit"), http.StatusServiceUnavailable, "a has no memory limit")
}
