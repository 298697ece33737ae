package redact

import "testing"

func TestArgumentsWithSettingsAreMasked(t *testing.T) {
	f := func(arg, want string) {
		t.Helper()
		if got := maskArgument(arg); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}

	f("--storage.path=/var/lib/divvy", "--storage.path=/var/lib/divvy")
	f("--set", "--set")
	f("exporters.otlp.headers.x=jam", "(redacted)")
	f("--set=exporters.otlp.headers.x=jam", "--set=(redacted)")
	f("--config=yaml:exporters::otlp::headers::x: jam", "--config=(redacted)")
	f("--config=https://shop:jam@example.org/", "--config=(redacted)")
	f("--cluster.discover-peers=provider=aws secret_access_key=jam", "--cluster.discover-peers=(redacted)")
}
