// Package suite has tests that go wrong in every way that ci must notice.
package suite

import (
	"fmt"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	code := m.Run()
	if os.Getenv("SUITE_LEAKS") != "" {
		fmt.Println("found unexpected goroutines")
		code = 1
	}
	os.Exit(code)
}

// firstAttempt reports whether the test runs for the first time.
func firstAttempt(t *testing.T) bool {
	return os.Mkdir(os.Getenv("SUITE_STATE")+"/"+t.Name(), 0o755) == nil
}

// stallMachine stops the process that measures stalls for a second.
func stallMachine(t *testing.T) {
	text, _ := os.ReadFile(os.Getenv("SUITE_STATE") + "/pid")
	pid, err := strconv.Atoi(string(text))
	if err != nil {
		t.Fatal(err)
	}
	syscall.Kill(pid, syscall.SIGSTOP)
	<-time.After(time.Second)
	syscall.Kill(pid, syscall.SIGCONT)
}

func TestPasses(t *testing.T) {}

func TestSkips(t *testing.T) { t.Skip("there is no server") }

func TestFailsOnceInStall(t *testing.T) {
	if firstAttempt(t) {
		stallMachine(t)
		t.Error("a slot is missed")
	}
}

func TestFailsInStallThenSkips(t *testing.T) {
	if !firstAttempt(t) {
		t.Skip("there is no server")
	}
	stallMachine(t)
	t.Error("a slot is missed")
}

func TestDoublesOnceInStall(t *testing.T) {
	if firstAttempt(t) {
		stallMachine(t)
		t.Attr("repeat", "never")
		t.Error("a slot is doubled")
	}
}

func TestPanicsOnceInStall(t *testing.T) {
	if firstAttempt(t) {
		stallMachine(t)
		panic("boom")
	}
}

func TestHangsOnceInStall(t *testing.T) {
	if firstAttempt(t) {
		stallMachine(t)
		<-time.After(time.Hour)
	}
}

func TestAlwaysFailsInStall(t *testing.T) {
	stallMachine(t)
	t.Error("a slot is missed")
}

func TestIsShortened(t *testing.T) {
	if testing.Short() {
		t.Attr("size", "short")
	}
}

func TestHasSlowPart(t *testing.T) {
	t.Run("quick part", func(*testing.T) {})
	t.Run("slow (part|2)", func(t *testing.T) {
		if testing.Short() {
			t.Skip("takes long")
		}
	})
}
