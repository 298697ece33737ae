package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"testing"
)

// A standaloneTB implements the methods of testing.TB that kubetest calls, for use outside a test.
// Only the main goroutine may call Cleanup, TempDir and Fatal.
type standaloneTB struct {
	testing.TB
	ctx      context.Context
	cleanups []func()
}

func newStandaloneTB() *standaloneTB {
	// kubetest calls testing.Short, which panics until the test flags are registered and parsed.
	testing.Init()
	_ = flag.CommandLine.Parse(nil)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	return &standaloneTB{ctx: ctx, cleanups: []func(){stop}}
}

func (*standaloneTB) Helper() {}

func (tb *standaloneTB) Context() context.Context { return tb.ctx }

func (tb *standaloneTB) Cleanup(f func()) { tb.cleanups = append(tb.cleanups, f) }

func (tb *standaloneTB) TempDir() string {
	dir, err := os.MkdirTemp("", "sharding")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func (tb *standaloneTB) Fatalf(format string, args ...any) { tb.Fatal(fmt.Sprintf(format, args...)) }

func (tb *standaloneTB) Fatal(args ...any) {
	log.Println(args...)
	tb.exit(1)
}

// exit runs the cleanup functions and ends the process.
func (tb *standaloneTB) exit(status int) {
	for _, f := range slices.Backward(tb.cleanups) {
		f()
	}
	os.Exit(status)
}
