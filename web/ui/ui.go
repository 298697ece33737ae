package ui

import (
	"context"
	"html/template"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/try/rules"
	"github.com/divvy-collector/divvy/web/manual"
)

// Config configures a UI.
type Config struct {
	Pipeline *pipeline.Pipeline
	Fleet    Fleet // nil disables the fleet pages
	Log      *slog.Logger

	Self    string // this node's name
	Version string // of the program
	Prefix  string // path below which everything is served; "" or "/": the root

	// Notices returns the problems with this node's cluster membership. They are shown if Fleet is
	// nil. Notices may be nil.
	Notices func() []string

	// TrySnippet applies stages or OTTL statements to an input and describes the result. If it is
	// nil, Try rules accepts only relabelling rules.
	TrySnippet func(context.Context, rules.Snippet) (string, error)

	// MaskSecrets masks the secrets of the configuration in a text before Try rules runs it, because
	// rules can change a secret so that it is not recognised in the page. It may be nil.
	MaskSecrets func([]byte) []byte

	Now func() time.Time // nil: time.Now
}

// A Fleet provides the state of all nodes. It is implemented by *report.Reporter.
type Fleet interface {
	Fleet(ctx context.Context) fleet.Status
	RecentStatus(ctx context.Context) fleet.Status
	Targets(ctx context.Context, q fleet.TargetQuery) (targets.Page, error)
	Detail(ctx context.Context, component string, key owner.Key) (targets.Detail, error)
	DetailOfCopy(ctx context.Context, component string, key owner.Key, node string) (targets.Detail, error)
	Events(ctx context.Context) []fleet.Event
	Histories(ctx context.Context, node string) ([]report.History, error)
	Logs(ctx context.Context, q fleet.LogQuery) (report.LogPage, error)
}

// A Trier is a Fleet that fetches a target from several nodes on request.
type Trier interface {
	Try(ctx context.Context, component string, key owner.Key) ([]targets.Trial, error)
}

// A UI is the http.Handler for all pages and their assets.
type UI struct {
	cfg          Config
	assets       assetServer
	droppedCache droppedSearchCache
	recentItems  recentItemCache
	incidents    incidentTracker
	mux          *http.ServeMux
}

// A pageRoute defines one page.
type pageRoute struct {
	path    string // http.ServeMux pattern below the prefix
	file    string // name of the template, without .html
	section string // highlighted navigation link; "": none

	// model returns the template's data. An error is shown as an error page, with status 500 unless
	// it is a *pageError.
	model func(*http.Request) (any, error)
}

// pageRoutes lists the pages.
func (u *UI) pageRoutes() []pageRoute {
	return []pageRoute{
		{"/{$}", "overview", "overview", u.overviewModel},
		{"/components", "components", "components", u.componentsModel},
		{"/component/{id...}", "component", "components", u.componentModel},
		{"/graph/{module...}", "graph", "graph", u.graphModel},
		{"/graph", "graph", "graph", u.graphModel},
		{"/debug/{id...}", "debug", "components", u.debugModel},
		{"/clustering", "clustering", "clustering", u.clusteringModel},
		{"/targets", "targets", "targets", u.targetsModel},
		{"/target", "target", "targets", u.targetModel},
		{"/dropped", "dropped", "dropped", u.droppedModel},
		{"/relabel", "relabel", "relabel", u.relabelModel},
		{"/remotecfg/{rest...}", "refusal", "", u.remoteConfigModel},
		{"/remotecfg", "refusal", "", u.remoteConfigModel},
		{"/delivery", "delivery", "delivery", u.deliveryModel},
		{"/remote-write", "delivery", "delivery", u.deliveryModel},
		{"/logs", "logs", "logs", u.logsModel},
		{"/volume", "volume", "volume", u.volumeModel},
		{"/why", "why", "why", u.whyModel},
		{"/docs/{page...}", "manual", "", u.manualModel},
	}
}

// New returns a UI for cfg.
func New(cfg Config) *UI {
	cfg.Prefix = strings.TrimSuffix(cfg.Prefix, "/")
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.MaskSecrets == nil {
		cfg.MaskSecrets = func(text []byte) []byte { return text }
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
	addManualRoutes(u.mux, cfg.Prefix, manual.Embedded())

	notFound := pageRoute{section: "", model: func(r *http.Request) (any, error) {
		return nil, pageErrorf(http.StatusNotFound, "There is no page %s.", r.URL.Path)
	}}
	u.mux.Handle(cfg.Prefix+"/", u.pageHandler(notFound, errorTmpl, errorTmpl))
	return u
}

// ServeHTTP serves a page. Unknown API paths get a plain-text 404.
func (u *UI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	path := strings.TrimPrefix(r.URL.Path, u.cfg.Prefix)
	if strings.HasPrefix(path, "/api/") || strings.HasPrefix(path, "/-/") {
		http.NotFound(w, r)
		return
	}

	u.mux.ServeHTTP(w, r)
}

// A lazyTemplate is parsed on first use: the UI of most nodes is never opened, and the templates
// need more than a megabyte.
type lazyTemplate func() *template.Template

// newLazyTemplate returns the template that combines the layout with the page in file.
func newLazyTemplate(functions template.FuncMap, file string) lazyTemplate {
	return sync.OnceValue(func() *template.Template {
		t := template.New("layout.html").Funcs(functions)
		return template.Must(t.ParseFS(templates, "layout.html", "parts.html", file+".html"))
	})
}
