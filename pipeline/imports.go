package pipeline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"time"

	"github.com/fsnotify/fsnotify"
	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/base/accounting"
	textfile "github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// An import block is an ordinary component, so it has a health state, can refer to other components
// and survives reloads. It exports the source of a library, so a new export is a structural change.
// Only the names of custom components can refer to it.

// importContent is the export of an import block: the source of a library.
type importContent struct {
	files map[string][]byte // by the name used in diagnostics
	path  string            // module_path in the library; "" inherits it from the importing module
}

// fetcher is implemented by the arguments of import blocks whose content is available locally.
type fetcher interface {
	fetch() (importContent, error)
}

// Imports returns the component types of the import blocks. import.http is remote.http under
// another name, so it exists only if kinds contains remote.http. Its content arrives
// asynchronously, and its custom components wait until then.
func Imports(kinds []component.Kind) []component.Kind {
	list := []component.Kind{
		component.Of[stringArguments, importContent]("import.string", newImport),
		component.Of[fileArguments, importContent]("import.file", newImport),
		newGitKind(),
	}
	for _, k := range kinds {
		if k.Name == "remote.http" {
			list = append(list, k.Translate("import.http", convertHTTPExports))
		}
	}
	return list
}

// convertHTTPExports converts the content export of remote.http to an importContent.
func convertHTTPExports(exports any) any {
	v := reflect.ValueOf(exports)
	for f := range v.Type().Fields() {
		if name, _, _ := strings.Cut(f.Tag.Get("alloy"), ","); name != "content" {
			continue
		}

		switch content := v.FieldByIndex(f.Index).Interface().(type) {
		case alloytypes.OptionalSecret:
			return newImportContent(content.Value)
		case string:
			return newImportContent(content)
		}
	}
	return importContent{}
}

// newImportContent returns a library with one unnamed file, or with no files if content is empty.
func newImportContent(content string) importContent {
	if content == "" {
		return importContent{}
	}
	return importContent{files: map[string][]byte{"": textfile.Text([]byte(content))}}
}

// withDefaultName returns i with its unnamed file, if any, named after the import block id.
func (i importContent) withDefaultName(id string) importContent {
	if content, ok := i.files[""]; ok {
		i.files = map[string][]byte{id: content}
	}
	return i
}

// stringArguments are the arguments of import.string.
type stringArguments struct {
	Content alloytypes.OptionalSecret `alloy:"content,attr"`
}

func (a stringArguments) fetch() (importContent, error) {
	return newImportContent(a.Content.Value), nil
}

func (a stringArguments) watch() (string, time.Duration, bool) { return "", 0, false }

// fileArguments are the arguments of import.file.
type fileArguments struct {
	Filename      string        `alloy:"filename,attr"` // a file, or a directory of *.alloy files
	Detector      string        `alloy:"detector,attr,optional"`
	PollFrequency time.Duration `alloy:"poll_frequency,attr,optional"`
}

// SetToDefault implements syntax.Defaulter.
func (a *fileArguments) SetToDefault() {
	*a = fileArguments{Detector: "fsnotify", PollFrequency: time.Minute}
}

// Validate implements syntax.Validator.
func (a *fileArguments) Validate() error {
	var errs []error
	if a.Filename == "" {
		errs = append(errs, errors.New("filename is empty"))
	}
	if a.Detector != "fsnotify" && a.Detector != "poll" {
		errs = append(errs, fmt.Errorf(`detector %q is unknown; use "fsnotify" or "poll"`, a.Detector))
	}
	if a.PollFrequency <= 0 {
		errs = append(errs, errors.New("poll_frequency must be above zero"))
	}
	return errors.Join(errs...)
}

func (a fileArguments) fetch() (importContent, error) { return readLibrary(a.Filename) }

// readLibrary reads a file, or all *.alloy files of a directory.
func readLibrary(name string) (importContent, error) {
	stat, err := os.Stat(name)
	if err != nil {
		return importContent{}, err
	}

	content := importContent{files: map[string][]byte{}, path: name}
	list := []string{name}
	if stat.IsDir() {
		list, err = fs.Glob(os.DirFS(name), "*.alloy") // the directory's name is no pattern
		if err != nil || len(list) == 0 {
			return importContent{}, errors.Join(err, fmt.Errorf("directory %s has no *.alloy file", name))
		}

		for i, base := range list {
			list[i] = filepath.Join(name, base)
		}
	} else {
		content.path = filepath.Dir(name)
	}

	for _, name := range list {
		content.files[name], err = textfile.ReadFile(name)
		if err != nil {
			return importContent{}, textfile.NameFile(name, err)
		}
	}
	return content, nil
}

func (a fileArguments) watch() (string, time.Duration, bool) {
	return a.Filename, a.PollFrequency, a.Detector == "fsnotify"
}

// An importSource is a fetcher that can be watched. watch returns the file, the poll interval, and
// whether to use file system events.
type importSource interface {
	fetcher
	watch() (file string, interval time.Duration, events bool)
}

// An importer is a running import block. It fetches its content when it is built, because the rest
// of the configuration depends on it.
type importer[A importSource] struct {
	env     component.Env
	changed chan A // the newest arguments, for Run
	args    A
	last    importContent
}

func newImport[A importSource](env component.Env, args A) (component.Instance[A], error) {
	i := &importer[A]{env: env, changed: make(chan A, 1), args: args}
	content, err := args.fetch()
	if err != nil {
		return nil, err
	}

	i.last = content
	env.Export(content)
	return i, nil
}

// Update fetches the content for the new arguments.
func (i *importer[A]) Update(args A) error {
	content, err := args.fetch()
	if err != nil {
		return err
	}
	i.env.Export(content)

	// Run needs only the newest arguments. Calls of Update are not concurrent, so the send cannot block.
	select {
	case <-i.changed:
	default:
	}
	i.changed <- args
	return nil
}

// Run watches the file, if there is one.
func (i *importer[A]) Run(ctx context.Context) error {
	args := i.args
	for ctx.Err() == nil {
		i.watchFile(ctx, &args)
	}
	return nil
}

// watchFile watches the file of args until ctx is done or the arguments change.
func (i *importer[A]) watchFile(ctx context.Context, args *A) {
	file, interval, events := (*args).watch()

	var tick <-chan time.Time
	if file != "" {
		t := time.NewTicker(interval)
		defer t.Stop()
		tick = t.C
	}

	var fileEvents chan fsnotify.Event
	if events {
		w, err := fsnotify.NewWatcher()
		if err != nil {
			i.env.Log.Warn("cannot watch the file; it is polled", "file", file, "err", err)
		} else {
			defer w.Close()
			fileEvents = w.Events
			i.addWatches(w, file)
		}
	}

	reading := accounting.Operation{
		Conditions: i.env.Flow.Ledger().Conditions(),
		Code:       condition.InputUnreadable,
		Endpoint:   file,
		Effect:     "its last content is kept",
	}
	defer reading.Observe(nil)

	for {
		select {
		case <-ctx.Done():
			return
		case *args = <-i.changed:
			return
		case <-tick:
		case <-fileEvents:
		}
		reading.Observe(i.exportIfChanged(*args))
	}
}

// addWatches watches file and its directory, so that a replacement of the file is detected too.
func (i *importer[A]) addWatches(w *fsnotify.Watcher, file string) {
	for _, name := range []string{file, filepath.Dir(file)} {
		if err := w.Add(name); err != nil {
			i.env.Log.Warn("cannot watch the file; it is polled", "file", name, "err", err)
		}
	}
}

// exportIfChanged exports the content if it has changed. A file that cannot be read
// keeps its last content.
func (i *importer[A]) exportIfChanged(args A) error {
	content, err := args.fetch()
	if err != nil {
		i.env.Log.Warn("cannot read the import; its last content is kept", "err", err)
		return err
	}

	if !reflect.DeepEqual(content, i.last) {
		i.last = content
		i.env.Export(content)
	}
	return nil
}
