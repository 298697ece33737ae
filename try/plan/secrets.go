package plan

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/base/configdiff"
)

// checksumBytes is enough to notice a change, and too short to single out a secret among many guesses.
const checksumBytes = 3

// SumSecrets returns Model.Checksums. plain and masked are the text with and without its secrets.
func SumSecrets(plain, masked configdiff.Block) map[string]string {
	sums := map[string]string{}
	for _, block := range plain.Blocks {
		shown := listAttributes("", findBlock(masked, block.Name))
		hidden := slices.DeleteFunc(listAttributes("", block), func(e edit) bool { return slices.Contains(shown, e) })
		if len(hidden) > 0 {
			sum := sha256.Sum256(fmt.Append(nil, hidden))
			sums[block.Name] = hex.EncodeToString(sum[:checksumBytes])
		}
	}
	return sums
}

// findBlock returns the block with the given name, or an empty one.
func findBlock(text configdiff.Block, name string) configdiff.Block {
	if i := slices.IndexFunc(text.Blocks, func(b configdiff.Block) bool { return b.Name == name }); i >= 0 {
		return text.Blocks[i]
	}
	return configdiff.Block{}
}

// checkSecrets names the blocks that differ in a value that the text does not show.
func (p *Plan) checkSecrets(running, next Model) {
	after := p.router.after
	for _, block := range next.Text.Blocks {
		id, oldID := block.Name, block.Name
		c := after[id]
		if c != nil && c.predecessor != nil {
			oldID = c.predecessor.ID
		}

		old, sum := running.Checksums[oldID], next.Checksums[id]
		if old == "" || sum == "" || old == sum {
			continue
		}

		var units []string
		switch {
		case c != nil:
			units = after.listUnits(c)
		case fetchesComponents(id):
			units = allUnits
		case strings.HasPrefix(id, "declare."), strings.HasPrefix(id, "import."):
			units = after.listModuleUnits()
		case id != "http":
			continue // an instance of a module, whose components are checked
		}

		masked := slices.DeleteFunc(listAttributes("", block), func(e edit) bool { return !maskedValue.MatchString(e.after) })
		p.addUncomputed(id, units, "%s differs in a secret (%s), whose effect is not computed; try the change on one node first.",
			id, joinPaths(masked))
	}
}

// maskedValue matches the replacements of secrets in the text of a Model.
var maskedValue = regexp.MustCompile(`"\*|\*\*|\(redacted\)`)
