package querysource

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

func respond(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

const modelDashboards = 14

// newGrafana models a Grafana below /sub, as a Viewer with testToken sees it.
func newGrafana() http.Handler {
	mux := http.NewServeMux()
	serve := func(path, body string) { mux.Handle("GET /sub"+path, respond(http.StatusOK, body)) }

	serve("/api/frontend/settings", `{"unifiedAlertingEnabled": true, "datasources": {
		"-- Mixed --": {"type": "datasource"},
		"Metrics": {"type": "prometheus", "uid": "m", "isDefault": true, "jsonData": {"timeInterval": "1m"}},
		"Fast": {"type": "prometheus", "uid": "f", "jsonData": {}},
		"Lines": {"type": "loki", "uid": "l", "jsonData": {}}}}`)

	mux.HandleFunc("GET /sub/api/search", func(w http.ResponseWriter, r *http.Request) {
		const limit = 5
		page, _ := strconv.Atoi(r.FormValue("page"))

		var hits []string
		for i := (page - 1) * limit; i < min(page*limit, modelDashboards); i++ {
			hits = append(hits, fmt.Sprintf(`{"uid": "d%d", "title": "D%[1]d", "type": "dash-db"}`, i))
		}
		fmt.Fprintf(w, "[%s]", strings.Join(hits, ","))
	})

	serve("/api/dashboards/uid/{uid}", `{"meta": {}, "dashboard": {"panels": [{"libraryPanel": {"uid": "u"}},
		{"title": "Default", "targets": [{"expr": "rate(b[$__rate_interval])"}]},
		{"datasource": "Lines", "targets": [{"expr": "{job='a'}"}]}]}}`)
	serve("/api/dashboards/uid/d13", `{"dashboard": {"panels": [
		{"title": "Last", "datasource": {"uid": "f"}, "targets": [{"expr": "a + rate(b[$__rate_interval])"}]}]}}`)

	const resource = "/apis/dashboard.grafana.app/v2beta1/namespaces/stacks-1/dashboards/d2"
	mux.Handle("GET /sub/api/dashboards/uid/d2", respond(http.StatusNotAcceptable, `{"message": "use `+resource+` instead"}`))
	serve(resource, `{"spec": {"elements": {"e": {"spec": {"title": "V2", "data": {"spec": {"queries": [
		{"spec": {"query": {"kind": "DataQuery", "group": "prometheus", "spec": {"expr": "a"}}}}]}}}}}}}`)

	mux.HandleFunc("GET /sub/api/library-elements", func(w http.ResponseWriter, r *http.Request) {
		visible := map[string]string{"2": `{"uid": "u", "name": "L", "model": {"title": "Shared", "targets": [{"expr": "a"}]}}`}
		fmt.Fprintf(w, `{"result": {"totalCount": 101, "elements": [%s]}}`, visible[r.FormValue("page")])
	})

	serve("/api/ruler/grafana/api/v1/rules", `{"F": [{"name": "g", "interval": "1m", "rules": [
		{"expr": "", "for": "5m", "grafana_alert": {"title": "High", "condition": "A", "record": null, "data": [
			{"datasourceUid": "m", "model": {"expr": "a"}}, {"datasourceUid": "l", "model": {"expr": "{job='a'}"}}]}},
		{"expr": "", "grafana_alert": {"title": "Sum", "condition": "", "record": {"metric": "a:sum"}, "data": [
			{"datasourceUid": "m", "model": {"expr": "sum(a)"}}]}}]}]}`)

	return requireHeader("Authorization", "Bearer "+testToken, mux)
}

// newRuler models a ruler that returns two pages.
func newRuler(prefix string) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+prefix+"/api/v1/rules", func(w http.ResponseWriter, r *http.Request) {
		switch token := r.FormValue("group_next_token"); {
		case token == "":
			fmt.Fprint(w, `{"status": "success", "data": {"groupNextToken": "a+b=", "groups": [
				{"name": "one", "interval": 60, "rules": [{"type": "alerting", "name": "High", "query": "a > 1", "duration": 0.5}]},
				{"name": "lines", "type": "vlogs", "rules": [{"type": "alerting", "name": "Lines", "query": "a"}]}]}}`)
		case token == "a+b=" && r.FormValue("group_limit") != "":
			fmt.Fprint(w, `{"status": "success", "data": {"groups": [
				{"name": "two", "rules": [{"type": "recording", "name": "a:sum", "query": "sum(a)"}]}]}}`)
		default:
			w.WriteHeader(http.StatusBadRequest)
		}
	})
	return mux
}

// requireHeader rejects other requests with a response that repeats their header.
func requireHeader(name, value string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(name) != value {
			http.Error(w, fmt.Sprint(r.Header), http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
}
