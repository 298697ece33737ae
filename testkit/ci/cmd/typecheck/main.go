// Command typecheck type-checks the module in the current directory, with its
// dependencies, for the platform of GOOS and GOARCH. It compiles nothing, so it
// needs a fraction of the time of go vet for another platform.
package main

import (
	"flag"
	"fmt"
	"os"

	"golang.org/x/tools/go/packages"
)

func main() {
	tags := flag.String("tags", "", "build tags, separated by commas")
	tests := flag.Bool("tests", false, "check test files, too")
	flag.Parse()

	// NeedDeps makes the loader read dependencies from source instead of compiling them.
	list, err := packages.Load(&packages.Config{
		Mode:       packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedTypes,
		BuildFlags: []string{"-tags=" + *tags},
		Tests:      *tests,
	}, "./...")
	if err != nil {
		fmt.Fprintln(os.Stderr, "typecheck:", err)
		os.Exit(1)
	}

	errors := packages.PrintErrors(list)
	fmt.Printf("%d packages, %d errors\n", len(list), errors)
	if errors > 0 || len(list) == 0 {
		os.Exit(1)
	}
}
