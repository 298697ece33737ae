package rename

import (
	"hash/crc32"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/ast"
)

// A Profile describes a component without any name. It consists of hashes of the literals in the
// configuration, because values such as discovered targets are not known yet when a process starts.
type Profile struct {
	Inputs []uint32 `json:"inputs"` // those of its block and of the blocks that it reads, sorted
	Whole  uint32   `json:"whole"`  // the sum of these and of those of the components that it sends to
}

// maxInputs bounds the size of the register. The smallest hashes are a fair sample of a longer list.
const maxInputs = 128

// DescribeBlock returns the Profile of a block by itself.
func DescribeBlock(block *ast.BlockStmt) Profile {
	var hashes literalHashes
	if block != nil {
		ast.Walk(&hashes, block)
	}

	p := Profile{Inputs: hashes}
	for _, h := range hashes {
		p.Whole += h
	}
	return Profile{}.Include(p, false)
}

type literalHashes []uint32

// Visit implements ast.Visitor.
func (l *literalHashes) Visit(n ast.Node) ast.Visitor {
	literal, ok := n.(*ast.LiteralExpr)
	if !ok {
		return l
	}

	// The words of a path count too, so that "/log/a*.log" is closer to "/log/a.log" than to "/log/b.log".
	texts := []string{literal.Value}
	if strings.ContainsAny(literal.Value, `/\`) {
		texts = append(texts, word.FindAllString(literal.Value, -1)...)
	}

	for _, text := range texts {
		*l = append(*l, crc32.ChecksumIEEE([]byte(text)))
	}
	return l
}

var word = regexp.MustCompile(`[\pL\pN]+`)

// Include returns p with the Profile of a block that it refers to.
func (p Profile) Include(other Profile, isReceiver bool) Profile {
	p.Whole += other.Whole
	if isReceiver {
		return p
	}

	all := slices.Concat(p.Inputs, other.Inputs)
	slices.Sort(all)
	all = slices.Compact(all)
	p.Inputs = all[:min(len(all), maxInputs)]
	return p
}

// computeOverlap returns the percentage of the inputs that p and other have in common.
func (p Profile) computeOverlap(other Profile) int {
	shared := 0
	for _, h := range p.Inputs {
		if _, ok := slices.BinarySearch(other.Inputs, h); ok {
			shared++
		}
	}

	total := len(p.Inputs) + len(other.Inputs) - shared
	if total == 0 {
		return 100
	}
	return 100 * shared / total
}

// FindFamily returns a value that two IDs share if one may replace the other: they have the same component type,
// and belong to the same items of foreach blocks. An item that replaces another may be another pod or team.
func FindFamily(id string) string {
	items := slices.DeleteFunc(strings.Split(id, "/"), func(part string) bool { return !strings.HasPrefix(part, "foreach_") })
	componentType := strings.TrimSuffix(path.Base(id), path.Ext(id))
	return path.Join(append(items, componentType)...)
}
