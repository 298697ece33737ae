package main

import (
	"errors"
	"fmt"
	"strconv"
	"time"
)

// lineFormat is the text of a numbered line. The name of the writer's pod begins with that of the
// writer.
const lineFormat = "line %d of %s"

func writeLine(writer string, number int) { fmt.Printf(lineFormat+"\n", number, writer) }

// parseLine is the inverse of writeLine.
func parseLine(text string) (writer string, number int, ok bool) {
	_, err := fmt.Sscanf(text, lineFormat, &number, &writer)
	return writer, number, err == nil
}

// runJob writes the lines of a short Job, and returns right after the last one.
func runJob(args []string) error {
	if len(args) != 2 {
		return errors.New("usage: workload job NAME LINES")
	}

	lines, err := strconv.Atoi(args[1])
	if err != nil {
		return fmt.Errorf("read the number of lines: %w", err)
	}

	for n := range lines {
		time.Sleep(time.Second / time.Duration(lines))
		writeLine(args[0], n+1)
	}
	return nil
}
