package e2e

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
)

// generatedInput has the lines for each pipeline. They use few names, so that stages often meet. A nested
// object has one field, because Alloy writes several in random order.
var generatedInput = []string{
	`{"app":"cart","level":"error","msg":"level=warn team=ops","team":"pay"}`,
	`{"app":"","level":null,"msg":"2024-05-06T07:08:09Z"}`,
	`{"app":7,"level":true,"msg":{"level":"info"},"team":1.50}`,
	`{"level":"info","msg":"{\"app\":\"mail\"}","team":["pay",2]}`,
	`level=info app=shop msg="paid with 4111111111111111" team=`,
	`  at level=error`,
	`app=cart team=pay msg=2024-05-06T07:08:09Z level`,
	"\x1b[31merror\x1b[0m in shop",
	`2024-01-02T03:04:05Z stdout F level=error team=db`,
	`{"log":"app=mail level=info\n","stream":"stderr","time":"2024-02-03T04:05:06Z"}`,
	`[{"level":"error"},{"team":"pay"}]`,
	`{"level":"error"`,
}

// stageForms are the stages to choose from. NAME and WORD stand for a random one, «a|b» for an alternative, and
// a semicolon for a line break.
var stageForms = []string{
	`json { expressions = {app = "", level = "", msg = "", team = ""} }`,
	`json {; expressions = {NAME = "«|NAME|msg.level|team[0]»"}; «|source = "NAME"»; «||drop_malformed = true»; }`,
	`json {; regex = "«NAME|.*e.*»"; «|source = "NAME"»; }`,
	`logfmt { mapping = {app = "", level = "", msg = "", team = ""} }`,
	`logfmt {; «mapping = {NAME = "NAME"}|regex = ".*e.*"»; «|source = "NAME"»; }`,
	`regex {; expression = "«NAME=|^|»(?P<NAME>\\w+)«|(?P<extra>=)?»"; «|source = "NAME"»; «|labels_from_groups = true»; }`,
	`replace {; expression = "«(WORD)|(?P<NAME>\\w+)=|(\\w+=(?P<NAME>\\w+))|WORD»"; replace = "«|x|{{ ToUpper .Value }}|{{ .NAME }}»"; «|source = "NAME"»; }`,
	`template {; source = "NAME"; template = "«WORD|{{ .Value }}-{{ .NAME }}|{{ ToUpper .Value }}|{{ if .NAME }}set{{ end }}|{{ .Entry }}|{{ default \"none\" .NAME }}»"; }`,
	`labels { values = {app = "", level = "", team = ""} }`,
	`labels {; values = {NAME = "«|NAME»"}; «||source_type = "structured_metadata"»; }`,
	`static_labels { values = {NAME = "WORD"} }`,
	`label_drop { values = ["NAME"] }`,
	`label_keep { values = ["NAME", "via", "__tenant_id__"] }`,
	`structured_metadata { «values = {NAME = ""}|values = {NAME = "NAME"}|regex = "NAME"» }`,
	`structured_metadata { values = {app = "", level = "", msg = "", team = ""} }`,
	`structured_metadata_drop { values = ["NAME"] }`,
	`output { source = "NAME" }`,
	`tenant { «source = "NAME"|label = "NAME"|value = "WORD"» }`,
	`pack {; labels = ["NAME", "NAME"]; ingest_timestamp = false; }`,
	`drop {; source = "«NAME|level,team»"; «|value = "WORD"|expression = "WORD"»; }`,
	`drop { «expression = "WORD"|longer_than = "50B"» }`,
	`timestamp {; source = "«msg|NAME»"; format = "RFC3339"; action_on_failure = "skip"; }`,
	`truncate {; rule {; limit = "«3B|20B»"; «|suffix = "~"»; «|source_type = "label"|source_type = "extracted"|source_type = "structured_metadata"»; }; }`,
	`multiline {; firstline = "«^\\S|level»"; max_wait_time = "1s"; «|max_lines = 2»; }`,
	`luhn { «|source = "app"|source = "level"|source = "team"» }`,
	`split_json { «|source = "NAME"» }`,
	`«decolorize|cri|docker» { }`,
	`match {; selector = SELECTOR; action = "drop"; }`,
}

// extractingForms is the number of stageForms that extract values. They come first.
const extractingForms = 6

var selectorForms = []string{
	`{NAME="WORD"}`, `{NAME!="WORD"}`, `{NAME=~".+"}`, `{via=~".+"}`, `{NAME!~"e.*", via!=""}`,
	`{via=~".+"} |= "WORD"`, `{app="shop"} !~ "WORD"`,
}

// A generatedPipeline reads the file in the variable INPUT, and sends lines with the label seed to loki.write.out.
type generatedPipeline struct{ text, stages string }

type pipelineGenerator struct {
	*rand.Rand
	seed   int
	labels int // that have been used
	stages string

	hasLabelWithoutValue bool // after the stages so far, possibly
	hasMatch             bool // a stage.match has ended
}

func generatePipeline(seed int) generatedPipeline {
	g := &pipelineGenerator{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), seed: seed}
	g.stages = g.generateStages(2 + g.IntN(4))

	exit := g.newLabel()
	blocks := g.generateModules(g.IntN(4), "loki.process."+exit+".receiver", `"r"`)
	blocks = append(blocks, fmt.Sprintf(`loki.process %q {
		stage.static_labels { values = {seed = "%d"} }
		forward_to = [loki.write.out.receiver]
	}`, exit, seed))
	return generatedPipeline{text: g.shuffleBlocks(blocks...), stages: g.stages}
}

func (g *pipelineGenerator) pick(list ...string) string { return list[g.IntN(len(list))] }

func (g *pipelineGenerator) newLabel() string {
	g.labels++
	return fmt.Sprintf("s%d_%d", g.seed, g.labels)
}

func (g *pipelineGenerator) shuffleBlocks(blocks ...string) string {
	g.Shuffle(len(blocks), func(i, j int) { blocks[i], blocks[j] = blocks[j], blocks[i] })
	return strings.Join(blocks, "\n") + "\n"
}

var formPlaceholder = regexp.MustCompile(`NAME|WORD|SELECTOR|«.*?»|;`)

func (g *pipelineGenerator) fillForm(form string) string {
	return formPlaceholder.ReplaceAllStringFunc(form, func(placeholder string) string {
		switch placeholder {
		case "NAME":
			return g.pick("app", "level", "msg", "team")
		case "WORD":
			return g.pick("error", "info", "pay", "shop")
		case "SELECTOR":
			return strconv.Quote(g.fillForm(g.pick(selectorForms...)))
		case ";":
			return "\n"
		}
		return g.fillForm(g.pick(strings.Split(strings.Trim(placeholder, "«»"), "|")...))
	})
}

// generateStages returns count stages, and the match stages that enclose some of them.
func (g *pipelineGenerator) generateStages(count int) (text string) {
	for count > 0 {
		if g.IntN(5) == 0 {
			nested := 1 + g.IntN(count)
			text += g.fillForm("stage.match {; selector = SELECTOR;") + g.generateStages(nested) + "}\n"
			count -= nested
			g.hasMatch = true
			continue
		}

		forms := stageForms
		if text == "" && count > 1 && g.IntN(2) == 0 {
			forms = forms[:extractingForms] // most other stages need values
		}
		text += g.avoidKnownDifference("stage." + g.fillForm(g.pick(forms...)) + "\n")
		count--
	}
	return text
}

var separatesLabelFromValue = regexp.MustCompile(`^stage.(static_labels|labels|template) `)

// avoidKnownDifference changes a stage whose result would differ as documented.
func (g *pipelineGenerator) avoidKnownDifference(stage string) string {
	// In Alloy, the lines that skip a stage.match overtake the others.
	if strings.HasPrefix(stage, "stage.multiline") && g.hasMatch {
		return "stage.decolorize { }\n"
	}

	// Only divvy packs a label that is not a value. A stage.match makes it one.
	if strings.HasPrefix(stage, "stage.pack") && g.hasLabelWithoutValue {
		return "stage.match {\nselector = `{via=~\".+\"}`\n" + stage + "}\n"
	}

	g.hasLabelWithoutValue = g.hasLabelWithoutValue || separatesLabelFromValue.MatchString(stage)
	return stage
}

// generateModules returns the blocks of a source inside depth modules. out and via are expressions for the receiver,
// and for a label to which each module adds.
func (g *pipelineGenerator) generateModules(depth int, out, via string) []string {
	label := g.newLabel()
	if depth == 0 {
		return g.generateSource(label, out, via)
	}

	switch g.IntN(5) {
	case 0:
		return []string{g.generateForeach(label, `["a", "b"]`, g.generateModules(depth-1, out, via+" + "+label))}
	case 1:
		collection := `[{name = "c"}, {name = "d"}]` + g.pick("", "\nid = \"name\"")
		return []string{g.generateForeach(label, collection, g.generateModules(depth-1, out, via+" + "+label+".name"))}
	case 2:
		declare := fmt.Sprintf("declare %q {\n%s}", label, g.shuffleBlocks(
			`argument "out" { }`,
			`loki.process "p" { forward_to = argument.out.value }`,
			`export "input" { value = loki.process.p.receiver }`))
		return append(g.generateModules(depth-1, label+".x.input", via), declare, fmt.Sprintf(`%s "x" { out = [%s] }`, label, out))
	}

	body := append(g.generateModules(depth-1, "argument.out.value", "argument.via.value + argument.more.value"),
		`argument "out" { }`, `argument "via" { }`, "argument \"more\" {\noptional = true\ndefault = \"e\"\n}")
	call := fmt.Sprintf(" \"x\" {\nout = %s\nvia = %s\n%s\n}", out, via, g.pick("", `more = "f"`))
	declare := fmt.Sprintf("declare %q {\n%s}", label, g.shuffleBlocks(body...))
	if g.IntN(2) == 0 {
		return []string{declare, label + call}
	}
	return []string{fmt.Sprintf("import.string \"i%s\" { content = %q }", label, declare), "i" + label + "." + label + call}
}

func (g *pipelineGenerator) generateForeach(label, collection string, template []string) string {
	return fmt.Sprintf("foreach %q {\ncollection = %s\nvar = %[1]q\ntemplate {\n%[3]s}\n}", label, collection, g.shuffleBlocks(template...))
}

// generateSource returns the components that read the input, take the time from each line, and run the stages.
func (g *pipelineGenerator) generateSource(label, out, via string) []string {
	return []string{
		fmt.Sprintf(`loki.source.file %q {
			targets    = [{__path__ = sys.env("INPUT"), app = "shop", via = %s}]
			forward_to = [loki.process.%[1]s_time.receiver]
		}`, label, via),
		fmt.Sprintf(`loki.process "%s_time" {
			stage.regex { expression = "^(?P<time>\\d+) (?P<line>.*)" }
			stage.timestamp {
				source = "time"
				format = "Unix"
			}
			stage.output { source = "line" }
			stage.label_drop { values = ["filename"] }
			forward_to = [loki.process.%[1]s.receiver]
		}`, label),
		fmt.Sprintf("loki.process %q {\n%sforward_to = [%s]\n}", label, g.stages, out),
	}
}
