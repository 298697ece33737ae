package ui

import (
	"context"
	"html/template"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/internal/snippet"
	"github.com/divvy-collector/divvy/pipeline"
)

// Config says what a UI shows.
type Config struct {
	Pipeline *pipeline.Pipeline
	Fleet    Fleet // nil: the pages about the fleet say that there is none
	Log      *slog.Logger

	Self    string // this node's name
	Version string // of the program
	Prefix  string // path below which everything is served; "" or "/": the root

	// Notices returns what is wrong with this node's part in the cluster; it is
	// shown as long as Fleet is nil. nil returns nothing.
	Notices func() []string

	// TrySnippet returns what stages or OTTL statements do to an input. If it is nil, Try rules
	// accepts only relabeling rules.
	TrySnippet func(context.Context, snippet.Request) (string, error)

	Now func() time.Time // nil: time.Now
}

// A Fleet answers for all nodes: a *report.Reporter, or stored answers in tests.
type Fleet interface {
	Fleet(ctx context.Context) report.Fleet
	Problems(ctx context.Context) []report.Problem
	Targets(ctx context.Context, q report.Query) (report.Page, error)
	Detail(ctx context.Context, component string, key owner.Key) (report.Detail, error)
	Events(ctx context.Context) []report.Event
	Histories(ctx context.Context, node string) ([]report.History, error)
	Logs(ctx context.Context, q report.LogQuery) (report.LogPage, error)
}

// A Trier is a Fleet that fetches a target from several nodes on request.
type Trier interface {
	Try(ctx context.Context, component string, key owner.Key) ([]report.Trial, error)
}

// A UI is an http.Handler of all pages and of what they load.
type UI struct {
	cfg          Config
	assets       assetServer
	droppedCache droppedSearchCache
	incidents    incidentTracker
	mux          *http.ServeMux
}

// A pageRoute is one page.
type pageRoute struct {
	path    string // pattern below the prefix, as http.ServeMux has them
	file    string // name of the template, without .html
	section string // entry of the navigation that is marked; "": none

	// model returns what the template is executed with. A *refusal says what is
	// shown instead; any other error is shown as one of the server.
	model func(*http.Request) (any, error)
}

// pageRoutes lists the pages.
func (u *UI) pageRoutes() []pageRoute {
	return []pageRoute{
		{"/{$}", "components", "components", u.componentsModel},
		{"/component/{id...}", "component", "components", u.componentModel},
		{"/graph/{module...}", "graph", "graph", u.graphModel},
		{"/graph", "graph", "graph", u.graphModel},
		{"/debug/{id...}", "debug", "components", u.debugModel},
		{"/clustering", "clustering", "clustering", u.clusteringModel},
		{"/targets", "targets", "targets", u.targetsModel},
		{"/target", "target", "targets", u.targetModel},
		{"/dropped", "dropped", "targets", u.droppedModel},
		{"/relabel", "relabel", "relabel", u.relabelModel},
		{"/remotecfg/{rest...}", "refusal", "", u.remoteConfigModel},
		{"/remotecfg", "refusal", "", u.remoteConfigModel},
		{"/remote-write", "remotewrite", "remote-write", u.remoteWriteModel},
		{"/logs", "logs", "logs", u.logsModel},
		{"/volume", "volume", "volume", u.volumeModel},
		{"/docs/{page...}", "manual", "", u.manualModel},
	}
}

// New returns a UI that shows what cfg says.
func New(cfg Config) *UI {
	cfg.Prefix = strings.TrimSuffix(cfg.Prefix, "/")
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Notices == nil {
		cfg.Notices = func() []string { return nil }
	}
	u := &UI{cfg: cfg, assets: newAssetServer(cfg.Prefix), mux: http.NewServeMux()}
	functions := u.templateFuncs()
	errorTmpl := newLazyTemplate(functions, "refusal")
	for _, v := range u.pageRoutes() {
		u.mux.Handle("GET "+cfg.Prefix+v.path, u.pageHandler(v, newLazyTemplate(functions, v.file), errorTmpl))
	}
	u.mux.Handle("GET "+cfg.Prefix+"/assets/", u.assets)
	notFound := pageRoute{section: "", model: func(r *http.Request) (any, error) {
		return nil, pageErrorf(http.StatusNotFound, "There is no page %s.", r.URL.Path)
	}}
	u.mux.Handle(cfg.Prefix+"/", u.pageHandler(notFound, errorTmpl, errorTmpl))
	return u
}

// ServeHTTP answers with a page. What asks for an API that is not there is told
// so in plain text.
func (u *UI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	path := strings.TrimPrefix(r.URL.Path, u.cfg.Prefix)
	if strings.HasPrefix(path, "/api/") || strings.HasPrefix(path, "/-/") {
		http.NotFound(w, r)
		return
	}
	u.mux.ServeHTTP(w, r)
}

// A lazyTemplate is made when somebody asks for it first: most nodes are never looked at,
// and templates take more than a megabyte.
type lazyTemplate func() *template.Template

// newLazyTemplate returns the layout with the page that file holds.
func newLazyTemplate(functions template.FuncMap, file string) lazyTemplate {
	return sync.OnceValue(func() *template.Template {
		t := template.New("layout.html").Funcs(functions)
		return template.Must(t.ParseFS(templates, "layout.html", "parts.html", file+".html"))
	})
}
