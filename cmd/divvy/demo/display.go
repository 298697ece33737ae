package demo

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"golang.org/x/term"
)

// A display shows one state after the other. close may be called twice.
type display interface {
	show(state)
	close()
}

// A lineDisplay writes one line for each state, and one for each event.
type lineDisplay struct {
	w      io.Writer
	events int // number of events already written
}

func (l *lineDisplay) show(s state) {
	for _, e := range s.events[l.events:] {
		fmt.Fprintln(l.w, e)
	}
	l.events = len(s.events)
	fmt.Fprintln(l.w, s.formatLine())
}

func (l *lineDisplay) close() {}

// A screenDisplay redraws the state on a terminal's alternate screen.
type screenDisplay struct {
	out   *os.File
	leave func()
}

// Escape sequences that all terminals support.
const (
	enterScreen = "\x1b[?1049h\x1b[?25l" // alternate screen, hidden cursor
	leaveScreen = "\x1b[?25h\x1b[?1049l"
	toTop       = "\x1b[H"
	clearLine   = "\x1b[K"
	clearBelow  = "\x1b[J"
)

// openDisplay returns a screen if in and out are a terminal, else lines. Keys
// that are pressed on the terminal go to keys until ctx ends.
func openDisplay(ctx context.Context, in io.Reader, out io.Writer, keys chan<- byte) display {
	keyboard, inIsFile := in.(*os.File)
	terminal, outIsFile := out.(*os.File)
	if !inIsFile || !outIsFile {
		return &lineDisplay{w: out}
	}
	if !term.IsTerminal(int(keyboard.Fd())) || !term.IsTerminal(int(terminal.Fd())) {
		return &lineDisplay{w: out}
	}

	before, err := term.MakeRaw(int(keyboard.Fd()))
	if err != nil {
		return &lineDisplay{w: out}
	}
	fmt.Fprint(terminal, enterScreen)

	// A read of the terminal cannot be interrupted; this goroutine ends with
	// the next key or with the process.
	go readKeys(ctx, keyboard, keys)

	return &screenDisplay{out: terminal, leave: sync.OnceFunc(func() {
		fmt.Fprint(terminal, leaveScreen)
		_ = term.Restore(int(keyboard.Fd()), before)
	})}
}

// readKeys sends each byte of in to keys until ctx ends.
func readKeys(ctx context.Context, in io.Reader, keys chan<- byte) {
	key := make([]byte, 1)
	for {
		if _, err := in.Read(key); err != nil {
			return
		}

		select {
		case keys <- key[0]:
		case <-ctx.Done():
			return
		}
	}
}

func (d *screenDisplay) show(s state) {
	columns, rows, err := term.GetSize(int(d.out.Fd()))
	if err != nil {
		columns, rows = 80, 24
	}

	lines := s.renderScreen(rows)
	lines = lines[:min(rows, len(lines))]
	for i, line := range lines {
		lines[i] = truncateLine(line, columns)
	}

	fmt.Fprint(d.out, toTop+strings.Join(lines, clearLine+"\r\n")+clearLine+clearBelow)
}

func (d *screenDisplay) close() { d.leave() }

// truncateLine shortens line to the given number of columns.
func truncateLine(line string, columns int) string {
	runes := []rune(line)
	return string(runes[:min(columns, len(runes))])
}
