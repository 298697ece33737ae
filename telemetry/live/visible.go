package live

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// Visible makes text safe to print on a terminal: no character of the result moves the cursor or
// changes the colour or the text direction. U+0000 to U+001F and DEL become Unicode control
// pictures, such as ␛ for escape; other control characters and invalid UTF-8 become U+FFFD. Line
// feeds and tabs are kept.
func Visible(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case ' ' <= r && r < 0x7f, r == '\n', r == '\t':
			return r
		case r < ' ':
			return '\u2400' + r
		case r == 0x7f:
			return '\u2421'
		case unicode.IsControl(r), unicode.Is(unicode.Bidi_Control, r):
			return utf8.RuneError
		}
		return r
	}, text)
}
