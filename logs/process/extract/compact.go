package extract

// readCompactMembers is the fast path for members as loggers write them: without white space, and
// with a number or an unescaped string as the value. It starts at the opening quote of a name, and
// stops at that of the first member of another form. It returns true if it has passed the end of
// the object instead.
func (r *reader) readCompactMembers(n *pathNode) (ended bool) {
	if r.fold {
		return false
	}

	var lengths uint64
	if n != nil {
		lengths = n.lengths
	}

	for text := r.text; ; {
		name := r.pos + 1
		nameEnd := indexSpecial(text, name)
		if nameEnd+3 >= len(text) || text[nameEnd] != '"' || text[nameEnd+1] != ':' {
			return false
		}

		kind := Number
		begin := nameEnd + 2
		var end, next int
		if text[begin] == '"' {
			kind = String
			begin++
			end = indexSpecial(text, begin)
			if end == len(text) || text[end] != '"' {
				return false
			}
			next = end + 1
		} else {
			end = skipDecimal(text, begin)
			next = end
		}

		if next == len(text) {
			return false
		}
		ended = text[next] == '}'
		if !ended {
			// The next name must follow the comma directly.
			if text[next] != ',' || next+1 == len(text) || text[next+1] != '"' {
				return false
			}
		}

		if lengths>>(uint(nameEnd-name)%64)&1 != 0 {
			r.storeScalar(n, text[name:nameEnd], kind, text[begin:end])
		}
		r.pos = next + 1
		if ended {
			return true
		}
	}
}

// storeScalar stores the value of a member, if its name is in n.
func (r *reader) storeScalar(n *pathNode, name []byte, kind Kind, text []byte) {
	for i := range n.keys {
		k := &n.keys[i]
		if k.name != string(name) {
			continue
		}

		if k.sub != nil {
			k.clearValues(r.out)
		}
		if k.out >= 0 {
			v := &r.out[k.out]
			v.Kind = kind
			v.Escaped = false
			v.Text = text
		}
		return
	}
}

// skipDecimal returns the end of a number without sign and exponent, or len(text) if there is none.
func skipDecimal(text []byte, begin int) int {
	end := skipDigits(text, begin)
	if end == begin {
		return len(text)
	}
	if text[begin] == '0' && end > begin+1 {
		return len(text) // a leading zero
	}

	if end+1 < len(text) && text[end] == '.' && text[end+1]-'0' < 10 {
		return skipDigits(text, end+2)
	}
	return end
}

func skipDigits(text []byte, at int) int {
	for at < len(text) && text[at]-'0' < 10 {
		at++
	}
	return at
}

// markSpecial returns a word whose lowest set bit is in the first quote, backslash or control
// character of w. Flipping bit 1 turns a quote into the byte after the control characters.
func markSpecial(w uint64) uint64 {
	return ((w ^ 2*ones - '!'*ones) | (w ^ '\\'*ones - ones)) &^ w & highs
}
