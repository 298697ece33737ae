package configfile

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/web"
)

// RenderErrors formats each configuration error with its source line. Secrets are masked, because
// the text ends up in logs and journals. The result ends in a newline. sources is used for errors
// that do not carry their files.
func (l Language) RenderErrors(sources map[string][]byte, err error) string {
	var out strings.Builder
	var problems *pipeline.Problems
	renderErr := errors.New("nothing to render")

	switch diags := ExtractDiagnostics(err); {
	case errors.As(err, &problems):
		shown := *problems
		shown.Sources = l.redactSources(problems.Sources)
		renderErr = pipeline.Render(&out, &shown)
	case len(diags) > 0:
		renderErr = graph.Render(&out, l.redactSources(sources), diags)
	}

	if renderErr != nil {
		return fmt.Sprintf("Error: %s\n", err)
	}
	return strings.TrimSuffix(out.String(), "\n") + "\n"
}

// redactSources replaces the secrets in configuration files with asterisks. In a file that does not
// parse, it finds only secrets in URLs and the values of names such as password.
func (l Language) redactSources(sources map[string][]byte) map[string][]byte {
	redacted := web.Veil(l.SecretTypes(), sources)
	for name, text := range sources {
		if redacted[name] != nil {
			continue
		}

		text = bytes.Clone(text)
		for _, at := range status.FindPasswords(text) {
			copy(text[at[0]+1:at[1]-1], strings.Repeat("*", at[1]-at[0]))
		}
		for _, at := range assignment.FindAllSubmatchIndex(text, -1) {
			if status.SecretName(string(text[at[2]:at[3]])) {
				copy(text[at[4]:at[5]], strings.Repeat("*", at[5]-at[4]))
			}
		}
		redacted[name] = text
	}
	return redacted
}

// assignment matches a name and the text after its equals sign or colon, which may lack its last quote.
var assignment = regexp.MustCompile(`([\w-]+)"?[ \t]*[=:]+[ \t]*\[?["']((?:[^"\\\n]|\\.)*)`)

// ExtractDiagnostics returns the diagnostics in err, or nil.
func ExtractDiagnostics(err error) diag.Diagnostics {
	if all, ok := errors.AsType[diag.Diagnostics](err); ok {
		return all
	}

	if one, ok := errors.AsType[diag.Diagnostic](err); ok {
		return diag.Diagnostics{one}
	}
	return nil
}

// FormatErrorCount returns the number of errors in err, such as "1 error" or "3 errors".
func FormatErrorCount(err error) string {
	if n := len(ExtractDiagnostics(err)); n > 1 {
		return fmt.Sprintf("%d errors", n)
	}
	return "1 error"
}

// FormatOneLine joins all errors, with their positions, into one line for the log.
func FormatOneLine(err error) string {
	diags := ExtractDiagnostics(err)
	if len(diags) == 0 {
		return err.Error()

	}
	texts := make([]string, len(diags))
	for i, d := range diags {
		texts[i] = d.Error()
	}
	return strings.Join(texts, "; ")
}

// A RenderedError is a configuration error whose text quotes the offending lines.
type RenderedError struct {
	Err  error
	Text string
}

// Error returns the text.
func (e RenderedError) Error() string { return e.Text }

// Unwrap returns the original error.
func (e RenderedError) Unwrap() error { return e.Err }

// RedactLoadError masks the secrets in the configuration lines that err quotes, so that it can be
// returned to any client that requests a reload.
func (l Language) RedactLoadError(err error) error {
	var problems *pipeline.Problems
	if !errors.As(err, &problems) {
		return err
	}

	shown := *problems
	shown.Sources = web.Veil(l.SecretTypes(), problems.Sources)
	return RenderedError{Err: &shown, Text: string(web.HidePasswords([]byte(l.RenderErrors(nil, &shown))))}
}

// FlattenErrors returns the errors that err joins, or err itself.
func FlattenErrors(err error) []error {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return []error{err}
	}

	var all []error
	for _, e := range joined.Unwrap() {
		all = append(all, FlattenErrors(e)...)
	}
	return all
}

// ErrReported is returned by a command that has already printed its errors.
var ErrReported = errors.New("already reported")
