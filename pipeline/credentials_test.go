package pipeline

import (
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/testcert"
)

type credentialArguments struct {
	CA     string `alloy:"ca_file,attr"`
	Cert   string `alloy:"cert_file,attr"`
	Key    string `alloy:"key_file,attr"`
	Config string `alloy:"config_file,attr"`
}

type updateCounter struct {
	component.Inactive[credentialArguments]
	updates atomic.Int32
}

func (c *updateCounter) Update(credentialArguments) error {
	c.updates.Add(1)
	return nil
}

func (c *updateCounter) newKind(name string) component.Kind {
	return component.Of[credentialArguments, component.None](name,
		func(component.Env, credentialArguments) (component.Instance[credentialArguments], error) {
			return c, nil
		})
}

func TestOnlyCompleteNewCredentialsUpdateAComponent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		write := func(name string, content []byte) string {
			path := filepath.Join(dir, name)
			if err := os.WriteFile(path, content, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := os.Chtimes(path, time.Now(), time.Now()); err != nil {
				t.Fatal(err)
			}
			return path
		}

		old, next := testcert.New("old"), testcert.New("new")
		body := fmt.Sprintf("{\nca_file = %q\ncert_file = %q\nkey_file = %q\nconfig_file = %q\n}\n",
			write("ca", old.CertPEM), write("cert", old.CertPEM), write("key", old.KeyPEM), write("config", nil))

		var caching, following updateCounter
		cfg := Config{Kinds: []component.Kind{caching.newKind("test.caching").WatchCredentials(), following.newKind("test.following")}}
		_, stop := startPipeline(t, cfg, `test.caching "a" `+body+`test.following "a" `+body)
		time.Sleep(time.Millisecond) // no write coincides with a check

		f := func(event, name string, content []byte, want int32) {
			t.Helper()
			write(name, content)
			time.Sleep(5 * time.Second)
			if got := caching.updates.Swap(0); got != want {
				t.Errorf("%s: got %d updates, want %d", event, got, want)
			}
		}
		f("same content", "ca", old.CertPEM, 0)
		f("certificate without its key", "cert", next.CertPEM, 0)
		f("matching key", "key", next.KeyPEM, 1)
		f("empty CA", "ca", nil, 0)
		f("half a CA", "ca", next.CertPEM[:100], 0)
		f("whole CA", "ca", next.CertPEM, 1)
		f("not a credential", "config", []byte("a"), 0)

		for i := range 10 {
			write("ca", fmt.Append(nil, i))
			time.Sleep(time.Second)
		}
		f("slow writer", "ca", old.CertPEM, 1)

		if got := following.updates.Load(); got != 0 {
			t.Errorf("got %d updates of a component that caches nothing", got)
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}
