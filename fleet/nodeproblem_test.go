package fleet

import "testing"

func TestRejectionIsOneProblemWhateverThePath(t *testing.T) {
	f := func(wantSame bool, a, b string) {
		t.Helper()
		if isSame := newRejectionProblem(a).Key == newRejectionProblem(b).Key; isSame != wantSame {
			t.Errorf("%q and %q are one problem: %t", a, b, isSame)
		}
	}
	f(true, "0.alloy:2:1: x; 0.alloy:5:1: y", "/my files/c:2:1: x; /my files/c:5:1: y")
	f(true, "/a/c:2:1: first declared at /a/c:1:1", "/b/c:2:1: first declared at /b/c:1:1")
	f(true, "open /a/c: permission denied", "open /b/c: permission denied")
	f(false, "0.alloy:2:1: x", "0.alloy:2:1: y")
	f(false, "0.alloy:2:1: x", "0.alloy:3:1: x")
}
