package manual

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	maxKeywords   = 2   // more words are a question, whose answer rarely has them all
	maxQueryWords = 16  // bounds the cost of a search; further words are ignored
	excerptBytes  = 220 // approximate length of an excerpt
	contextBytes  = 60  // approximate length of an excerpt before its first match
)

// stopWords occur in questions, but say nothing about their subject.
const stopWords = "a an and are be can do does doesn't for from how i in is it my of on or some than that the " +
	"there this to using what when why with"

// upgradeNotesPage describes earlier versions, in the same words as the symptoms of the current one.
const upgradeNotesPage = "upgrade-notes"

// errorsPage lists error messages with their causes.
const errorsPage = "errors"

// A Result is a section that matches a query.
type Result struct {
	Section
	Excerpt   []Fragment
	IsPartial bool // the section lacks a word of the query

	line      string  // of the text, the one that matches best
	relevance float64 // for a question; it ranks after currentScore

	// The criteria of the ranking, the most important first.
	nameScore, currentScore, wholeWords, headingScore, textScore int
}

// A Fragment is a part of an excerpt, as plain text.
type Fragment struct {
	Text    string
	IsMatch bool
}

// Label returns the title of the page, followed by the heading if that is another one.
func (s Section) Label() string {
	if s.Anchor == "" {
		return s.Title
	}
	return s.Title + " › " + s.Heading
}

// Search returns the best limit sections for query, and the number of all matching sections. Case is
// ignored, and a word also matches longer words that begin with it.
//
// One or two words are keywords, and select the sections that contain them all. The page that they name
// ranks first, then whole words above parts of words, and headings above page titles above text.
// For a longer query, an error message, or keywords that no current section has, any word suffices and
// rare words count most.
//
// Equal results keep their order. The upgrade notes of a version rank last, unless they have all words
// and one of these is "upgrade" or in their heading.
func Search(sections []Section, query string, limit int) (results []Result, total int) {
	words := splitQuery(query)
	if len(words) <= maxKeywords && !quotesError(sections, query) {
		results = matchKeywords(sections, words)
	}

	hasAnswer := slices.ContainsFunc(results, func(r Result) bool { return r.nameScore+r.currentScore > 0 })
	if !hasAnswer {
		results = matchQuestion(sections, query)
		words = append(words, listStems(words)...)
	}

	slices.SortStableFunc(results, func(a, b Result) int {
		return cmp.Or(
			cmp.Compare(b.nameScore, a.nameScore),
			cmp.Compare(b.currentScore, a.currentScore),
			cmp.Compare(b.relevance, a.relevance),
			cmp.Compare(b.wholeWords, a.wholeWords),
			cmp.Compare(b.headingScore, a.headingScore),
			cmp.Compare(b.textScore, a.textScore),
		)
	})
	results = dropRepeatedRows(results)

	total = len(results)
	results = results[:min(limit, total)]
	for i, result := range results {
		results[i].Excerpt = markWords(cutExcerpt(cmp.Or(result.line, result.text), words), words)
	}
	return results, total
}

// quotesError reports whether query is a message from the table of errors. Without its stop words,
// "is not a number" would pass for two keywords.
func quotesError(sections []Section, query string) bool {
	phrase := foldPhrase(query)
	hasPhrase := func(s Section) bool { return s.Page == errorsPage && strings.Contains(foldCase(s.text), phrase) }

	return len(strings.Fields(phrase)) > maxKeywords && slices.ContainsFunc(sections, hasPhrase)
}

// foldPhrase returns query in the form in which a section would contain it literally.
func foldPhrase(query string) string { return foldCase(strings.Trim(query, ` "?`)) }

// matchKeywords returns the sections that contain all words.
func matchKeywords(sections []Section, words []string) []Result {
	var results []Result
	for _, section := range sections {
		if result, ok := matchSection(section, words); ok {
			results = append(results, result)
		}
	}
	return results
}

// matchQuestion returns the sections that contain any stem of query.
func matchQuestion(sections []Section, query string) []Result {
	words := splitQuery(query)
	terms := weighStems(sections, listStems(words))
	phrase := foldPhrase(query)

	var results []Result
	for _, section := range sections {
		result, hasAllWords := matchSection(section, words)
		result.Section = section
		result.IsPartial = !hasAllWords
		result.relevance, result.line = scoreRelevance(section, terms, phrase)
		if section.Page != upgradeNotesPage {
			result.currentScore = 1
		}

		if result.relevance > 0 {
			results = append(results, result)
		}
	}
	return results
}

// dropRepeatedRows keeps the first of the results that match only in the same table row, such as a
// flag of several commands.
func dropRepeatedRows(results []Result) []Result {
	seen := map[string]bool{}
	return slices.DeleteFunc(results, func(r Result) bool {
		isRepeated := seen[r.line] && strings.Contains(r.line, " · ")
		seen[r.line] = true
		return isRepeated && r.headingScore == 0
	})
}

func isStopWord(word string) bool { return slices.Contains(strings.Fields(stopWords), word) }

// splitQuery returns the words of a query in lower case, without surrounding punctuation. It omits
// stop words, unless there are no others.
func splitQuery(query string) []string {
	var words []string
	for word := range strings.FieldsSeq(foldCase(strings.ToValidUTF8(query, " "))) {
		word = strings.Trim(word, "\"'`.,:;?!()")
		if word != "" && len(words) < maxQueryWords {
			words = append(words, word)
		}
	}

	keywords := slices.DeleteFunc(slices.Clone(words), isStopWord)
	if len(keywords) == 0 {
		return words
	}
	return keywords
}

// foldCase converts ASCII letters to lower case. Unlike strings.ToLower, it preserves byte offsets.
func foldCase(text string) string {
	folded := []byte(text)
	for i, c := range folded {
		if 'A' <= c && c <= 'Z' {
			folded[i] = c - 'A' + 'a'
		}
	}
	return string(folded)
}

// matchSection scores a section. The title of the page may supply some of the words, but not all:
// every section of the page would match.
func matchSection(s Section, words []string) (Result, bool) {
	phrase := strings.Join(words, " ")
	isIntroduction := s.Anchor == ""
	if isIntroduction && path.Base(s.Page) == strings.TrimSuffix(phrase, ".md") {
		return Result{Section: s, nameScore: 1}, true
	}

	title := foldCase(s.Title)
	heading := foldCase(s.Heading)
	text := foldCase(s.text)

	result := Result{Section: s}
	hasOwnMatch := false
	for _, word := range words {
		headingScore := scoreHeading(heading, word)
		titleScore := scoreHeading(title, word)
		count := len(findWord(text, word))
		if headingScore+titleScore+count == 0 {
			return Result{}, false
		}

		hasOwnMatch = hasOwnMatch || headingScore+count > 0
		result.headingScore += max(2*headingScore, titleScore)
		result.textScore += min(count, 5)
		if hasWholeWord(s.Title+"\n"+s.Heading+"\n"+s.text, word) {
			result.wholeWords++
		}
	}

	if heading == phrase {
		result.headingScore++
	}

	isAboutVersion := s.Page == upgradeNotesPage && !isIntroduction
	isRequested := slices.ContainsFunc(words, func(w string) bool { return strings.HasPrefix(w, "upgrade") || hasWholeWord(heading, w) })
	if !isAboutVersion || isRequested {
		result.currentScore = 1
	}

	// Words in one paragraph are more likely to be related than words all over a long section.
	line, offsets := findBestLine(s.text, words)
	result.line = line
	result.textScore += 10 * len(offsets)
	if len(words) > 1 && hasWholeWord(s.text, phrase) {
		result.textScore += 10
	}

	// The first paragraph of a page states its subject, which outweighs mentions on other pages.
	isSummary := isIntroduction && strings.HasPrefix(s.text, line)
	if isSummary && hasWholeWord(line, phrase) {
		result.textScore += 10
	}

	// Many components have the same blocks, which would otherwise displace the guides.
	if !strings.HasPrefix(s.Page, referenceFolder) {
		result.textScore += 5
	}
	return result, hasOwnMatch
}

// scoreHeading returns 2 if a word of the heading begins with word. It returns 1 for a match inside a
// word, because headings are often compound names such as DivvyDataDropped or mysql.
func scoreHeading(heading, word string) int {
	switch {
	case len(findWord(heading, word)) > 0:
		return 2
	case len(word) >= 3 && strings.Contains(heading, word):
		return 1
	}
	return 0
}

// hasWholeWord reports whether text contains word, which is in lower case, or a regular inflection of
// it. The parts of a name such as DivvyQueueFull count as words.
func hasWholeWord(text, word string) bool {
	// A shorter word is an abbreviation: "has" is not the plural of HA.
	endings := []string{""}
	if len(word) >= 3 {
		endings = append(endings, "s", "es", "d", "ed", "ing")
	}

	folded := foldCase(text)
	for start := range len(folded) {
		rest, ok := strings.CutPrefix(folded[start:], word)
		if !ok || !isWordBoundary(text, start) {
			continue
		}

		for _, ending := range endings {
			if strings.HasPrefix(rest, ending) && isWordBoundary(text, start+len(word)+len(ending)) {
				return true
			}
		}
	}
	return false
}

// isWordBoundary reports whether a word can begin or end at an offset of text.
func isWordBoundary(text string, offset int) bool {
	before, _ := utf8.DecodeLastRuneInString(text[:offset])
	after, _ := utf8.DecodeRuneInString(text[offset:])

	startsPart := unicode.IsLower(before) && unicode.IsUpper(after)
	return startsPart || !unicode.IsLetter(before) || !unicode.IsLetter(after)
}

// findWord returns the offsets at which word occurs in text, except directly after a letter.
func findWord(text, word string) []int {
	var offsets []int
	for start := 0; ; start += len(word) {
		i := strings.Index(text[start:], word)
		if i < 0 {
			return offsets
		}

		start += i
		previous, _ := utf8.DecodeLastRuneInString(text[:start])
		first, _ := utf8.DecodeRuneInString(word)
		if !unicode.IsLetter(previous) || !unicode.IsLetter(first) {
			offsets = append(offsets, start)
		}
	}
}

// findBestLine returns the first line of text that contains most of the words, and the first offset of
// each of these words in it. A whole word counts twice.
func findBestLine(text string, words []string) (best string, bestOffsets []int) {
	bestScore := 0
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		folded := foldCase(line)

		var offsets []int
		score := 0
		for _, word := range words {
			found := findWord(folded, word)
			if len(found) == 0 {
				continue
			}

			offsets = append(offsets, found[0])
			score++
			if hasWholeWord(line, word) {
				score++
			}
		}

		if best == "" || score > bestScore {
			best, bestOffsets = line, offsets
			bestScore = score
		}
	}
	return best, bestOffsets
}

// cutExcerpt returns the line of text that matches best, shortened at spaces.
func cutExcerpt(text string, words []string) string {
	excerpt, offsets := findBestLine(text, words)
	firstMatch := 0
	if len(offsets) > 0 {
		firstMatch = slices.Min(offsets)
	}

	start := min(firstMatch-contextBytes, len(excerpt)-excerptBytes)
	if space := strings.LastIndexByte(excerpt[:max(start, 0)], ' '); space > 0 {
		excerpt = "…" + excerpt[space:]
	}

	end := min(excerptBytes, len(excerpt))
	if space := strings.IndexByte(excerpt[end:], ' '); space >= 0 {
		excerpt = excerpt[:end+space] + " …"
	}
	return excerpt
}

// markWords divides text into matches and the text between them.
func markWords(text string, words []string) []Fragment {
	folded := foldCase(text)
	isMatch := make([]bool, len(text))
	for _, word := range words {
		for _, offset := range findWord(folded, word) {
			for i := range len(word) {
				isMatch[offset+i] = true
			}
		}
	}

	var fragments []Fragment
	start := 0
	for end := 1; end <= len(text); end++ {
		if end == len(text) || isMatch[end] != isMatch[start] {
			fragments = append(fragments, Fragment{text[start:end], isMatch[start]})
			start = end
		}
	}
	return fragments
}
