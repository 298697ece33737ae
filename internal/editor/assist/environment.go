package assist

import (
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/internal/editor/outline"
	"github.com/divvy-collector/divvy/pipeline"
)

const hiddenMessage = "the message may quote an environment variable, so only divvy validate shows it"

// hideEnvironment replaces the messages that depend on the values of environment variables. A
// message can quote a part or an encoding of a value, so it is not enough to search for the values.
// Instead the configuration is checked again without them, and the messages are compared.
func hideEnvironment(problems *pipeline.Problems, cfg pipeline.Config, sources map[string][]byte) {
	cfg.Overlay = maps.Clone(cfg.Overlay)
	sources = maps.Clone(sources)
	readsEnvironment := false

	for name, source := range problems.Sources {
		text := removeVariableNames(string(source))
		readsEnvironment = readsEnvironment || text != string(source)

		path, _ := filepath.Abs(name)
		cfg.Overlay[path] = []byte(text)
		if _, ok := sources[name]; ok {
			sources[name] = []byte(text)
		}
	}
	if !readsEnvironment {
		return
	}

	isIndependent := map[string]bool{}
	for _, d := range check(cfg, sources).Diagnostics {
		isIndependent[d.Message] = true
	}

	for i, d := range problems.Diagnostics {
		if !isIndependent[d.Message] {
			problems.Diagnostics[i].Message = hiddenMessage
		}
	}
}

// removeVariableNames returns a text in which no call of sys.env names a variable that is set.
func removeVariableNames(text string) string {
	if !strings.Contains(text, "env") {
		return text
	}

	var out strings.Builder
	copied := 0
	for s := range outline.Read("", text).Root.Descendants() {
		for _, reference := range s.References {
			if reference.Text != "sys.env" && reference.Text != "env" {
				continue
			}

			arguments, ok := s.FindArguments(reference)
			if ok && arguments.Start > copied && mayBeSet(text[arguments.Start:arguments.End]) {
				out.WriteString(text[copied:arguments.Start] + `""`)
				copied = arguments.End
			}
		}
	}
	return out.String() + text[copied:]
}

// mayBeSet reports whether an expression may be the name of a variable that is set.
func mayBeSet(expression string) bool {
	name, err := strconv.Unquote(expression)
	if err != nil {
		return strings.TrimSpace(expression) != ""
	}

	_, isSet := os.LookupEnv(name)
	return isSet
}
