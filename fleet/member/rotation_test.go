package member

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/internal/fleet/secrets"
)

func TestASecretThatCannotBeAppliedIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := secrets.List{"first-secret-of-this-cluster"}
		next := secrets.List{"second-secret-of-this-cluster"}
		client, server := newTestPair()
		client.keys = newKeyring(old)
		server.keys.install(old)
		if err := client.syncEntries(t.Context(), server.cfg.Advertise.String()); err != nil {
			t.Fatal(err)
		}

		file := cell.New[secrets.List](nil)
		client.cfg.ReadSecrets = func() (secrets.List, error) {
			if list := file.Load(); list != nil {
				return list, nil
			}
			return nil, fs.ErrNotExist
		}
		go newRotator(client).run(t.Context())

		f := func(after time.Duration, want string) {
			t.Helper()
			synctest.Sleep(after)
			if got := fmt.Sprint(errors.Join(client.state.listFaults()...)); !strings.HasPrefix(got, want) {
				t.Errorf("got %q; want %q", got, want)
			}
		}
		f(secretInterval, "the previous secret stays in use")

		file.Set(next)
		f(secrets.Propagation, "<nil>")
		f(time.Minute, "node node-1 does not accept the new secret")
		f(secrets.MaxWait, "node node-1 runs with another secret")

		server.keys.install(next)
		f(secretInterval, "<nil>")
	})
}
