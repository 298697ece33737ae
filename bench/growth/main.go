// Growth measures how the cost of divvy grows with its configuration: the same
// actions with ten times as many components, and with ten times as many targets. It also
// sends messages with ten times as many items to each listener.
//
//	make build && go run ./bench/growth
//
// It prints a Markdown table for each. Cells show the CPU time of the process, so that other work
// on the machine has little effect; for a request they show the minimum of three. A linear cost
// grows tenfold from column to column.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	"github.com/divvy-collector/divvy/testkit/testbed/senders"
)

func main() {
	binary := flag.String("divvy", "./divvy", "`file` to measure")
	components := flag.String("components", "100,1000,10000", "`numbers` of components")
	targets := flag.String("targets", "1000,10000,100000", "`numbers` of targets; add 1000000 on a machine with 8 GB to spare")
	inputs := flag.Int("inputs", 24000, "first `port` of the listeners, which get messages of two sizes; 0: none")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "one 1") }))
	defer page.Close()
	address := page.Listener.Addr().String()
	err := errors.Join(
		printTable(ctx, *binary, "components", *components, func(n int) configFiles { return manyComponents(n, address) }),
		printTable(ctx, *binary, "targets", *targets, func(n int) configFiles { return manyTargets(n, address) }),
	)
	if *inputs != 0 && err == nil {
		err = printInputTable(ctx, *binary, senders.Node{Host: "127.0.0.1", BasePort: *inputs})
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "growth:", err)
		os.Exit(1)
	}
}

// printTable measures each size and prints the results.
func printTable(ctx context.Context, binary, unit, sizes string, config func(n int) configFiles) error {
	rows := map[string][]string{}
	var order []string
	header, rule := "| CPU time with … "+unit, "|---"
	for text := range strings.SplitSeq(sizes, ",") {
		if text == "" {
			continue
		}
		n, err := strconv.Atoi(text)
		if err != nil {
			return fmt.Errorf("read the number of %s: %w", unit, err)
		}
		cells, err := measureConfig(ctx, binary, config(n))
		if err != nil {
			return fmt.Errorf("measure %d %s: %w", n, unit, err)
		}
		order = order[:0]
		for _, f := range cells {
			order = append(order, f.name)
			rows[f.name] = append(rows[f.name], f.value)
		}
		header, rule = header+" | "+formatThousands(n), rule+"|--:"
		fmt.Fprintf(os.Stderr, "%s %s: done\n", formatThousands(n), unit)
	}
	if len(order) == 0 {
		return nil
	}
	fmt.Printf("%s |\n%s|\n", header, rule)
	for _, name := range order {
		fmt.Printf("| %s | %s |\n", name, strings.Join(rows[name], " | "))
	}
	fmt.Println()
	return nil
}

// formatThousands returns n with commas.
func formatThousands(n int) string {
	text := strconv.Itoa(n)
	for at := len(text) - 3; at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}
