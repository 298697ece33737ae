package manual

import (
	"math"
	"slices"
	"strings"
)

// A term is a stem of a query, with a weight that grows with its rarity in the manual.
type term struct {
	stem   string
	weight float64
}

// listStems returns the stems of words, and of the parts of identifiers such as max_retries.
func listStems(words []string) []string {
	var stems []string
	for _, word := range words {
		parts := strings.FieldsFunc(word, func(r rune) bool { return strings.ContainsRune("_-/=", r) })
		for _, part := range append(parts, word) {
			stem := trimEnding(part)
			if !isStopWord(part) && !slices.Contains(stems, stem) {
				stems = append(stems, stem)
			}
		}
	}
	return stems[:min(len(stems), 2*maxQueryWords)]
}

// trimEnding returns the prefix that a word shares with its inflections.
func trimEnding(word string) string {
	for _, ending := range []string{"ies", "ing", "ion", "ed", "es", "e", "y", "s"} {
		stem, ok := strings.CutSuffix(word, ending)

		// Three letters begin too many other words, but "logs" and "pods" need their singular.
		isShortPlural := ending == "s" && len(stem) == 3
		if ok && (len(stem) > 3 || isShortPlural) {
			return stem
		}
	}
	return word
}

// countStem counts the words of folded that begin with stem. Up to two letters must be a whole word.
func countStem(folded, stem string) float64 {
	count := 0.0
	for _, offset := range findWord(folded, stem) {
		if len(stem) > 2 || isWordBoundary(folded, offset+len(stem)) {
			count++
		}
	}
	return count
}

// weighStems gives each stem its inverse document frequency, as BM25 defines it.
func weighStems(sections []Section, stems []string) []term {
	counts := make([]float64, len(stems))
	for _, s := range sections {
		folded := foldCase(s.Heading + "\n" + s.text)
		for i, stem := range stems {
			counts[i] += min(countStem(folded, stem), 1)
		}
	}

	terms := make([]term, len(stems))
	for i, stem := range stems {
		terms[i] = term{stem, math.Log(float64(len(sections)+1) / (counts[i] + 0.5))}
	}
	return terms
}

// sumWeights returns the weight of the terms that text contains.
func sumWeights(text string, terms []term) float64 {
	folded := foldCase(text)
	sum := 0.0
	for _, t := range terms {
		sum += t.weight * min(countStem(folded, t.stem), 1)
	}
	return sum
}

// scoreRelevance adds the weights of a section's names and of its best line to the BM25 score of its
// text. It also returns that line. The score is 0 if only the page's name or title matches.
func scoreRelevance(s Section, terms []term, phrase string) (score float64, bestLine string) {
	// BM25's usual parameters, and the approximate length of a section in bytes.
	const k1, b, usualLength = 1.2, 0.75, 800

	folded := foldCase(s.Heading + "\n" + s.text)
	saturation := k1 * (1 - b + b*float64(len(folded))/usualLength)
	for _, t := range terms {
		count := countStem(folded, t.stem)
		score += t.weight * count * (k1 + 1) / (count + saturation)
	}
	if score == 0 || s.text == "" {
		return 0, ""
	}

	// A table row answers a question by itself, however long its table is.
	bestWeight := -1.0
	for line := range strings.Lines(s.text) {
		weight := sumWeights(line, terms)
		if strings.Contains(foldCase(line), phrase) {
			weight *= 2 // the row that quotes a message outranks others with the same words
		}

		if weight > bestWeight {
			bestLine, bestWeight = line, weight
		}
	}

	names := s.Page + " " + s.Label()
	score += sumWeights(names, terms)/2 + sumWeights(names+" "+bestLine, terms)

	// A literal match is usually a quoted error message, which one page explains and others only show.
	if strings.Contains(folded, phrase) {
		score *= 2
		if s.Page == errorsPage {
			score *= 2
		}
	}

	// A query that names a stage or a function is about it, although examples elsewhere have more of its words.
	isNamed := func(t term) bool { return strings.Contains(t.stem, ".") && t.stem == trimEnding(s.name()) }
	if slices.ContainsFunc(terms, isNamed) {
		score *= 2
	}

	// Many components have the same blocks, which would otherwise displace the guides.
	if s.isCode && s.name() == "" {
		score *= 0.8
	}
	return score, bestLine
}
