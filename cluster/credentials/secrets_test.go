package credentials

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"
)

const (
	first  = "first-secret-of-the-cluster"
	second = "second-secret-of-the-cluster"
)

func TestParse(t *testing.T) {
	f := func(content string, want ...Secret) {
		t.Helper()
		got, err := Parse([]byte(content))
		if !slices.Equal(got, want) || (err == nil) != (want != nil) {
			t.Errorf("%q: got %q, %v; want %q", content, got, err, want)
		}
	}
	f(" "+first+"\n", first)
	f(first+"\n"+second, first+"\n"+second)
	f(first+"\r\naccept: "+second+"\r\n", first, second)
	f("none\naccept: "+first, None, first)
	f(first+"\naccept: none", first, None)
	f("")
	f("none")
	f("accept: " + first)
	f(first + "\naccept:")
	for _, slip := range []string{"accept: ", "\n  accept: ", "\nAccept: ", "\naccept : ", "\naccept "} {
		f(first + slip + second)
	}
}

func TestSlipsAreNamed(t *testing.T) {
	for secret, want := range map[Secret]string{
		first:                 "",
		"#" + first:           "",
		"\ufeff" + first:      "a byte-order mark",
		"\xff\xfe" + first:    "a byte-order mark",
		"# rotated\n" + first: "a comment",
		first + " # rotated":  "a comment",
	} {
		if got := (List{secret}).FindSlip(); got != want {
			t.Errorf("%q has %q; want %q", secret, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(first + "\naccept: " + second))
	f.Fuzz(func(t *testing.T, content []byte) {
		list, _ := Parse(content)
		if list.IsOpen() && !bytes.Contains(content, []byte("none")) {
			t.Errorf("%q opens the cluster", content)
		}
	})
}

func TestRotationWaitsForPeersAndRetiresTheOldSecret(t *testing.T) {
	now := time.Unix(1e9, 0)
	r := NewRotation(List{first})
	f := func(after time.Duration, file List, isAcceptedByAll bool, want ...Secret) {
		t.Helper()
		now = now.Add(after)
		if err := r.SetFile(file, now); err != nil {
			t.Fatal(err)
		}
		if _, isPending := r.Pending(); isPending {
			r.TrySwitch(isAcceptedByAll, now)
		}

		if got := r.InUse(now); !slices.Equal(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
	}
	f(0, List{first}, false, first)
	f(time.Hour, List{second}, false, first, second)
	f(time.Minute, List{second}, true, second, first)
	f(Overlap, List{second}, true, second)

	// A peer that never gets the secret cannot keep the old one in use.
	f(0, List{first}, false, second, first)
	f(MaxWait, List{first}, false, first, second)
	f(Overlap, List{first}, false, first)

	f(0, List{first, second}, false, first, second)
	f(0, List{first}, false, first)

	if err := r.SetFile(List{first, None}, now); !errors.Is(err, ErrNeedsRestart) || r.InUse(now).IsOpen() {
		t.Errorf("opening the cluster gives %v", err)
	}
}
