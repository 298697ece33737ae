package assist

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/editors/outline"
	"github.com/divvy-collector/divvy/pipeline"
)

// A message can quote a part or an encoding of a secret, so it is not enough to search messages for
// the values of variables. Instead the configuration is checked again with substitutes for the
// values that its text does not show, and only messages from that check are displayed.

const hiddenMessage = "the message may quote a secret, so only divvy validate shows it"

// hideValues replaces the messages that depend on values which the text does not show.
func hideValues(problems *pipeline.Problems, cfg pipeline.Config, sources map[string][]byte) {
	pending := map[*diag.Diagnostic]bool{}
	for i := range problems.Diagnostics {
		pending[&problems.Diagnostics[i]] = true
	}

	// A placeholder keeps the errors about arguments that are set, but may be invalid itself, and
	// errors suppress the warnings. A variable that is not set causes no errors.
	for _, substitute := range []func(string) string{formatPlaceholder, formatUnset} {
		if len(pending) == 0 {
			return
		}
		safe, hasValues := checkWithSubstitutes(problems, cfg, sources, substitute)
		if !hasValues {
			return
		}

		for d := range pending {
			if message, ok := findCounterpart(*d, safe); ok {
				d.Message = message
				delete(pending, d)
			}
		}
	}

	for d := range pending {
		d.Message = hiddenMessage
	}
}

func formatPlaceholder(variable string) string { return strconv.Quote("$" + variable) }

func formatUnset(string) string { return `sys.env("")` }

// checkWithSubstitutes checks the configuration of problems with substitutes, if it needs any. It
// returns the messages by their pattern.
func checkWithSubstitutes(
	problems *pipeline.Problems, cfg pipeline.Config, sources map[string][]byte, substitute func(string) string,
) (map[string][]string, bool) {
	replace := func(source []byte) []byte { return []byte(substituteValues(string(source), substitute)) }
	hasValues := func(source []byte) bool { return !bytes.Equal(replace(source), source) }
	if !slices.ContainsFunc(slices.Collect(maps.Values(problems.Sources)), hasValues) {
		return nil, false
	}

	overlay := cfg.Overlay
	cfg.Overlay = func(name string, content []byte) []byte { return replace(overlay(name, content)) }

	own := map[string][]byte{}
	for name, source := range sources {
		own[name] = replace(source)
	}

	byPattern := map[string][]string{}
	for _, d := range check(cfg, own).Diagnostics {
		byPattern[formatPattern(d)] = append(byPattern[formatPattern(d)], d.Message)
	}
	return byPattern, true
}

var quotedValue = regexp.MustCompile(`(?:sys\.)?env\("[^"]*"\)|"(?:[^"\\]|\\.)*"`)

// formatPattern returns the line of d, and its message without quoted texts.
func formatPattern(d diag.Diagnostic) string {
	return fmt.Sprintf("%s:%d: %s", d.StartPos.Filename, d.StartPos.Line, quotedValue.ReplaceAllString(d.Message, "…"))
}

// findCounterpart returns the message of d if it is safe, or else a safe one with the same pattern.
func findCounterpart(d diag.Diagnostic, safe map[string][]string) (string, bool) {
	candidates := safe[formatPattern(d)]
	for _, message := range candidates {
		if message == d.Message {
			return message, true
		}
	}

	if len(candidates) == 0 {
		return "", false
	}
	return candidates[0], true
}

// harmlessNames has a substitute of the same type for each name that can yield a value which the
// text does not show.
var harmlessNames = map[string]string{
	"sys":                     "{env = string.trim_space}",
	"sys.env":                 "string.trim_space",
	"env":                     "string.trim_space",
	"base64_decode":           "string.trim_space",
	"encoding.from_base64":    "string.trim_space",
	"encoding.from_URLbase64": "string.trim_space",
	"encoding":                "{from_base64 = string.trim_space}",
	"constants":               `{hostname = "HOSTNAME"}`,
	"constants.hostname":      `"HOSTNAME"`,
}

// substituteValues returns a text in which no expression yields a value that the text does not
// show. Its lines keep their numbers. substitute returns the expression for a variable with a value.
func substituteValues(text string, substitute func(variable string) string) string {
	var out strings.Builder
	copied := 0

	for s := range outline.Read("", text).Root.Descendants() {
		for _, reference := range s.References {
			replacement, isHarmful := harmlessNames[reference.Text]
			end := reference.End

			if variable, callEnd, ok := parseEnvCall(text, reference); ok {
				isHarmful = os.Getenv(variable) != ""
				replacement = substitute(variable)
				end = callEnd
			}

			if isHarmful {
				out.WriteString(text[copied:reference.Start] + replacement)
				copied = end
			}
		}
	}
	return out.String() + text[copied:]
}

var literalArgument = regexp.MustCompile(`^\("([^"\\\n]*)"\)`)

// parseEnvCall returns the variable and the end of a call such as sys.env("NAME").
func parseEnvCall(text string, function outline.Name) (variable string, end int, ok bool) {
	if function.Text != "sys.env" && function.Text != "env" {
		return "", 0, false
	}

	match := literalArgument.FindStringSubmatch(text[function.End:])
	if match == nil {
		return "", 0, false
	}
	return match[1], function.End + len(match[0]), true
}
