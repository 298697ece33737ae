package lsp

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/editors/assist"
	"github.com/divvy-collector/divvy/pipeline"
)

// A testClient is connected to a server whose language has no components.
type testClient struct {
	t  *testing.T
	in *io.PipeWriter

	mu       sync.Mutex
	received []string
}

func startServer(t *testing.T, format func(string, []byte) ([]byte, error)) *testClient {
	reader, writer := io.Pipe()
	c := &testClient{t: t, in: writer}

	done := make(chan error)
	cfg := Config{Language: assist.NewLanguage(pipeline.Config{}), Format: format}
	go func() { done <- Serve(cfg, reader, c) }()

	t.Cleanup(func() {
		writer.Close()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})

	c.send(`"id":1,"method":"initialize","params":{"capabilities":` +
		`{"workspace":{"didChangeWatchedFiles":{"dynamicRegistration":true}}}}`)
	c.expect(`"id":1,"result"`)
	return c
}

func (c *testClient) Write(frame []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.received = append(c.received, string(frame))
	return len(frame), nil
}

func (c *testClient) send(members string) {
	body := `{"jsonrpc":"2.0",` + members + `}`
	fmt.Fprintf(c.in, "Content-Length: %d\r\n\r\n%s", len(body), body)
}

func (c *testClient) change(version int, text string) {
	quoted, _ := json.Marshal(text)
	c.send(fmt.Sprintf(`"method":"textDocument/didChange","params":{"textDocument":{"uri":"untitled:1","version":%d},`+
		`"contentChanges":[{"text":%s}]}`, version, quoted))
}

// expect checks that one message has arrived for each pattern since the last call.
func (c *testClient) expect(patterns ...string) {
	c.t.Helper()
	synctest.Wait()

	c.mu.Lock()
	defer c.mu.Unlock()

	matches := len(c.received) == len(patterns)
	for i := 0; matches && i < len(patterns); i++ {
		matches = regexp.MustCompile(patterns[i]).MatchString(c.received[i])
	}
	if !matches {
		c.t.Fatalf("received\n%s\nwant %q", strings.Join(c.received, "\n"), patterns)
	}
	c.received = nil
}

const openDocument = `"method":"textDocument/didOpen","params":{"textDocument":` +
	`{"uri":"untitled:1","languageId":"alloy","version":1,"text":""}}`

func TestDiagnosticsFollowTheLastChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startServer(t, nil)
		c.send(openDocument)

		for version := 2; version <= 9; version++ {
			time.Sleep(checkDelay - time.Millisecond)
			c.change(version, fmt.Sprintf("block%d { }", version))
		}
		c.expect()

		time.Sleep(checkDelay)
		c.expect(`"version":9,"diagnostics":\[.*block9`)

		c.change(10, "")
		time.Sleep(time.Hour)
		c.expect(`"version":10,"diagnostics":\[\]`)
	})
}

func TestClosingAFileClearsItsDiagnostics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startServer(t, nil)
		c.send(openDocument)
		c.change(2, "{")
		time.Sleep(checkDelay)
		c.expect(`is not closed`)

		c.send(`"method":"textDocument/didSave","params":{"textDocument":{"uri":"untitled:1"}}`)
		time.Sleep(checkDelay)
		c.expect(`is not closed`)

		c.send(`"method":"textDocument/didClose","params":{"textDocument":{"uri":"untitled:1"}}`)
		time.Sleep(checkDelay)
		c.expect(`"uri":"untitled:1","diagnostics":\[\]`)
	})
}

func TestServerSurvivesAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startServer(t, func(string, []byte) ([]byte, error) { panic("test") })
		c.send(openDocument)

		c.send(`"id":2,"method":"textDocument/formatting","params":{"textDocument":{"uri":"untitled:1"},"options":{}}`)
		c.send(`"id":3,"method":"shutdown"`)
		c.expect(`"id":2,"error".*please report it: test`, `"id":3,"result":null`)
	})
}

func TestChangeOnTheDiskStartsACheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startServer(t, nil)
		c.send(`"method":"initialized","params":{}`)
		c.expect(`"client/registerCapability".*\*\.alloy`)

		c.send(`"id":1,"result":null`)
		c.send(openDocument)
		time.Sleep(checkDelay)
		c.expect(`"diagnostics":\[\]`)

		c.send(`"method":"workspace/didChangeWatchedFiles","params":{"changes":[]}`)
		time.Sleep(checkDelay)
		c.expect(`"diagnostics":\[\]`)
	})
}
