package member

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/credentials"
)

func TestASecretThatCannotBeAppliedIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := credentials.List{"first-secret-of-this-cluster"}
		next := credentials.List{"second-secret-of-this-cluster"}
		client, server := newTestPair()
		client.keys = newKeyring(old, false)
		server.keys.install(old)
		if err := client.syncEntries(t.Context(), server.cfg.Advertise.String()); err != nil {
			t.Fatal(err)
		}

		file := cell.New[credentials.List](nil)
		client.cfg.ReadSecrets = func() (credentials.List, error) {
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
		f(credentials.Propagation, "<nil>")
		f(time.Minute, "node node-1 does not accept the new secret")
		f(credentials.MaxWait, "node node-1 runs with another secret")

		server.keys.install(next)
		f(secretInterval, "<nil>")
	})
}
