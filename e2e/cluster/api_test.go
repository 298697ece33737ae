package cluster

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// requestTimeout limits a request to the API server or to a pod.
const requestTimeout = 20 * time.Second

// An apiProxy is a running kubectl proxy. A request through it costs far less than a run of kubectl.
type apiProxy struct {
	cmd    *exec.Cmd
	client *http.Client
}

// openProxy starts the proxy on a socket in dir, which other users must not be able to enter.
func openProxy(dir string) (*apiProxy, error) {
	socket := filepath.Join(dir, "api")
	cmd := exec.Command("kubectl", "proxy", "--unix-socket", socket)
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}

	var errorOutput bytes.Buffer
	cmd.Stderr = &errorOutput
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start kubectl proxy: %w", err)
	}

	// The proxy prints a line when it listens.
	if _, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		return nil, fmt.Errorf("start kubectl proxy: %v: %s", cmd.Wait(), &errorOutput)
	}

	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	return &apiProxy{cmd: cmd, client: &http.Client{Transport: &http.Transport{DialContext: dial}}}, nil
}

// Close stops the proxy.
func (p *apiProxy) Close() {
	p.cmd.Process.Signal(os.Kill)
	p.cmd.Wait()
}

// open sends a request, and returns the body of a successful response.
func (p *apiProxy) open(ctx context.Context, method, path, body string) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://localhost"+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")

	resp, err := p.client.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode/100 == 2 {
		return resp.Body, nil
	}

	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 500))
	return nil, fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, bytes.TrimSpace(text))
}

// send sends a request, and reads the whole response.
func (p *apiProxy) send(method, path, body string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()

	response, err := p.open(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	defer response.Close()

	return io.ReadAll(response)
}

// get decodes the JSON at path into result.
func (p *apiProxy) get(path string, result any) error {
	text, err := p.send(http.MethodGet, path, "")
	if err != nil {
		return err
	}

	if err := json.Unmarshal(text, result); err != nil {
		return fmt.Errorf("decode %s: %w", path, err)
	}
	return nil
}

// post sends a value as JSON.
func (p *apiProxy) post(path string, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}

	_, err = p.send(http.MethodPost, path, string(body))
	return err
}

// runCommand returns the output of a program. Its error includes that output.
func runCommand(name string, args ...string) (string, error) {
	output, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, output)
	}
	return string(output), nil
}

// runHook runs the shell command of a flag, with one more argument.
func runHook(command, arg string) error {
	if command == "" {
		return fmt.Errorf("run the command for %s: -load, -stop and -start must be set", arg)
	}

	_, err := runCommand("sh", "-c", command+` "$1"`, "sh", arg)
	return err
}
