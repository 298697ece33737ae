package fuzztest

import (
	"errors"
	"runtime"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// StartNetworkNamespace returns a function that calls its argument in a new network namespace.
// That has only a loopback interface, so its packets reach no other socket of the machine.
func StartNetworkNamespace(t testing.TB) (run func(func())) {
	testenv.RequireIntegration(t, "root and a network namespace")
	calls, results := make(chan func()), make(chan error)
	var running sync.WaitGroup
	running.Go(func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		results <- unix.Unshare(unix.CLONE_NEWNET)
		for call := range calls {
			call()
			results <- nil
		}
	})
	t.Cleanup(func() { close(calls); running.Wait() })
	if err := <-results; errors.Is(err, unix.EPERM) {
		t.Skip("needs the right to create a network namespace")
	} else if err != nil {
		t.Fatal(err)
	}
	return func(call func()) { calls <- call; <-results }
}
