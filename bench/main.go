// Command bench measures divvy, vmagent, the Prometheus agent and Grafana Alloy on the same targets
// and the same receiver, one after the other, and prints one table. Alloy is slow to build, so
// -alloy must name an existing binary.
//
//	cpu 0: the collector under test
//	cpu 1: package testbed as a program: targets and receiver
//
// A scenario defines the targets and the collectors' configuration (-list). About two in five
// values change with every scrape, and the targets' labels differ. Samples are counted at the
// receiver, excluding up and the other generated series. CPU is the user and system time of the
// collector's process during the measurement; memory is read once a second. The warm-up is not
// measured. The order of the collectors rotates from round to round. The table shows medians, the
// range if there are several rounds, and the CPU use of other programs.
//
// The collectors differ in durability: divvy, the Prometheus agent and Alloy write samples to disk
// before sending them, while vmagent keeps them in memory.
//
// The scenario incidents measures the age of data in real receivers instead, and runs the
// collectors at the same time; see package incident.
//
// Invariant: no download or build runs during a measurement.
//
// Invariant: the collectors of a row group did the same work: each is checked for lost scrapes and
// missing samples.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/divvy-collector/divvy/bench/logfarm"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "logfarm" {
		exitOnError(runLogFarm(os.Args[2:]))
		return
	}
	if len(os.Args) > 1 && os.Args[1] == "otlpfarm" {
		exitOnError(runOTLPFarm(os.Args[2:]))
		return
	}
	p := plan{rounds: intFromEnv("BENCH_ROUNDS", 1), alloy: os.Getenv("BENCH_ALLOY")}
	seconds := intFromEnv("BENCH_SECONDS", 0)
	names := flag.String("scenario", "rw1", "measure these `names`, comma-separated, or all")
	list := flag.Bool("list", false, "list the scenarios and exit")
	targets := flag.Int("targets", 0, "`number` of targets; 0: the scenario's value")
	series := flag.Int("series", 0, "`number` of series of each target; 0: the scenario's value")
	flag.StringVar(&p.root, "root", ".", "`directory` of the module divvy")
	flag.StringVar(&p.only, "only", "", "measure these `collectors`, comma-separated, or all; without it divvy and the scenario's peer")
	flag.StringVar(&p.before, "before", "", "measure this `binary`, an earlier build of divvy, as divvy-before")
	flag.StringVar(&p.alloy, "alloy", p.alloy, "measure this `binary` as Grafana Alloy; the default is $BENCH_ALLOY")
	flag.StringVar(&p.out, "o", "", "write the table to `file` as well, after each scenario, and the runs to a .jsonl file next to it")
	flag.BoolVar(&p.keepRuns, "append", false, "keep the earlier runs of -o: those of other scenarios, and those of the same builds as further rounds")
	flag.IntVar(&p.rounds, "rounds", p.rounds, "`number` of rounds; the default is $BENCH_ROUNDS")
	flag.IntVar(&seconds, "seconds", seconds, "`time` to measure, rounded up to whole intervals; 0: the scenario's value; the default is $BENCH_SECONDS")
	flag.DurationVar(&p.warmup, "warmup", 0, "warm-up `time`; 0: the scenario's value")
	flag.Parse()
	if *list {
		for _, s := range allScenarios() {
			fmt.Println(s)
		}
		return
	}

	p.measure = time.Duration(seconds) * time.Second
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var err error
	if p.scenarios, err = selectScenarios(*names); err == nil {
		resizeScenarios(p.scenarios, *targets, *series)
		err = p.run(ctx)
	}
	exitOnError(err)
}

func exitOnError(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// runLogFarm runs the logfarm subcommand, which writes and receives logs.
func runLogFarm(args []string) error {
	var c logfarm.Config
	flags := flag.NewFlagSet("logfarm", flag.ExitOnError)
	c.Flags(flags)
	flags.Parse(args)
	return logfarm.Run(c)
}

// intFromEnv returns the positive integer in an environment variable, or fallback.
func intFromEnv(name string, fallback int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil && n > 0 {
		return n
	}
	return fallback
}

// resizeScenarios overrides the numbers of targets and series; 0 keeps the scenario's value.
func resizeScenarios(list []scenario, targets, series int) {
	for i := range list {
		if targets > 0 {
			list[i].targets = targets
		}
		if series > 0 {
			list[i].series = series
		}
	}
}
