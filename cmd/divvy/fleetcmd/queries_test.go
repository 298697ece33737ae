package fleetcmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/try/queries"
)

func TestListOfFilesIsShortAndBeginsWithTheWorst(t *testing.T) {
	f := func(gap queries.Gap, wantLines int, want string) {
		t.Helper()
		var files []*queries.File
		for i := range 500 {
			files = append(files, &queries.File{Path: fmt.Sprint("d/", i), Source: "d", Queries: 1, Gap: gap})
		}
		files = append(files,
			&queries.File{Path: "d/z", Source: "d", Gap: queries.Missing, Problems: []string{"unpack it"}},
			&queries.File{Path: "r", Source: "r", Queries: 1})

		var out strings.Builder
		showFiles(printer{w: &out}, files)

		got := out.String()
		hasWorst := strings.Contains(got, "  d: 500 queries in 501 files\n    d/z: 0 queries; unpack it\n")
		if !hasWorst || strings.Count(got, "\n") != wantLines || !strings.Contains(got, want) {
			t.Errorf("got\n%s", got)
		}
	}
	f(queries.NoGap, 4, "  r: 1 query")
	f(queries.NoQuery, 5, "500 files with other content")
	f(queries.NotUnderstood, 14, "and 491 files with problems")
}
