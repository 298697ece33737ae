package gitclone

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	gitssh "github.com/go-git/go-git/v5/plumbing/transport/ssh"
	"golang.org/x/crypto/ssh"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// The parts of an SSH server's output. An input selects one by its index.
const (
	sshHandshake      = iota // the unencrypted start; if it is not empty, the other parts are not sent
	sshGlobalRequest         // name, space, payload
	sshChannelRequest        // likewise
	sshStderr
	sshReferences
	sshPack
	sshParts
)

type sshOutput [sshParts][]byte

func newValidSSHOutput() sshOutput {
	s := serveObjects(validObjects...)
	return sshOutput{
		sshGlobalRequest: []byte("keepalive@openssh.com "), sshChannelRequest: []byte("exit-status \x00\x00\x00\x00"), sshStderr: []byte("remote: hello\n"),
		sshReferences: bytes.TrimPrefix(s.references, []byte(encodeLine("# service=git-upload-pack\n")+"0000")), sshPack: s.pack,
	}
}

var hostKey, _ = ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))

// serveSSH sends the output without waiting for Git's requests.
func serveSSH(c *net.TCPConn, output sshOutput) {
	if len(output[sshHandshake]) > 0 {
		_, _ = c.Write(output[sshHandshake])
		_ = c.CloseWrite()
		return
	}
	config := &ssh.ServerConfig{NoClientAuth: true}
	config.AddHostKey(hostKey)
	conn, channels, _, err := ssh.NewServerConn(c, config)
	if err != nil {
		return
	}
	name, payload, _ := bytes.Cut(output[sshGlobalRequest], []byte(" "))
	_, _, _ = conn.SendRequest(string(name), false, payload)
	for request := range channels {
		channel, requests, err := request.Accept()
		if err != nil {
			return
		}
		if exec := <-requests; exec != nil {
			_ = exec.Reply(true, nil)
		}
		name, payload, _ := bytes.Cut(output[sshChannelRequest], []byte(" "))
		_, _ = channel.SendRequest(string(name), false, payload)
		_, _ = channel.Stderr().Write(output[sshStderr])
		_, _ = channel.Write(slices.Concat(output[sshReferences], output[sshPack]))
		_ = channel.CloseWrite()
	}
}

// fetchOverSSH fetches from a server on loopback, and waits until the client has closed all
// of its connections.
func fetchOverSSH(ctx context.Context, t *testing.T, serve func(*net.TCPConn)) (*Copy, error) {
	original := gitssh.DefaultSSHConfig
	defer func() { gitssh.DefaultSSHConfig = original }()
	gitssh.DefaultSSHConfig = nil // the user's configuration could name another host
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	defer running.Wait()
	defer listener.Close()
	running.Go(func() {
		for c, err := listener.AcceptTCP(); err == nil; c, err = listener.AcceptTCP() {
			running.Go(func() {
				defer c.Close()
				_ = c.SetLinger(0) // closed connections would use up the ports
				deadline := time.Now().Add(8 * time.Second)
				_ = c.SetDeadline(deadline)
				serve(c)
				if _, _ = io.Copy(io.Discard, c); time.Now().After(deadline) {
					t.Error("the client has not closed its connection")
				}
			})
		}
	})
	c := newCopy(t, "ssh://git@"+listener.Addr().String()+"/repo.git", "HEAD")
	c.Source.Auth = &gitssh.Password{User: "git", HostKeyCallback: ssh.FixedHostKey(hostKey.PublicKey())}
	return c, c.Fetch(ctx)
}

// encodeHandshake returns a version, a list of algorithms and a key exchange with a false signature.
func encodeHandshake(keyExchange string, publicKey []byte) []byte {
	encodeString := func(s []byte) []byte { return append(binary.BigEndian.AppendUint32(nil, uint32(len(s))), s...) }
	encodePacket := func(payload ...[]byte) []byte { // padding length(1) payload padding
		return encodeString(slices.Concat([]byte{4}, slices.Concat(payload...), make([]byte, 4)))
	}
	algorithms := append([]byte{20}, make([]byte, 16)...)
	for name := range strings.SplitSeq(keyExchange+" ssh-ed25519 aes128-ctr aes128-ctr hmac-sha2-256 hmac-sha2-256 none none  ", " ") {
		algorithms = append(algorithms, encodeString([]byte(name))...)
	}
	signature := ssh.Marshal(ssh.Signature{Format: ssh.KeyAlgoED25519, Blob: make([]byte, ed25519.SignatureSize)})
	return slices.Concat([]byte("banner\r\nSSH-2.0-OpenSSH_9.2p1\r\n"), encodePacket(algorithms, make([]byte, 5)),
		encodePacket([]byte{31}, encodeString(hostKey.PublicKey().Marshal()), encodeString(publicKey), encodeString(signature)))
}

// The SSH client reads packets in goroutines of its own, where a panic ends the process.
func FuzzSSHResponse(f *testing.F) {
	valid := newValidSSHOutput()
	for part, seed := range valid {
		f.Add(uint8(part), seed)
	}
	f.Add(uint8(sshHandshake), encodeHandshake(ssh.KeyExchangeCurve25519, bytes.Repeat([]byte{9}, 32)))
	f.Add(uint8(sshHandshake), encodeHandshake(ssh.KeyExchangeDH14SHA256, []byte{9}))
	f.Add(uint8(sshChannelRequest), []byte("exit-signal \x00\x00\x00\x04KILL\x00\x00\x00\x00\x01m\x00\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, part uint8, input []byte) {
		output := valid
		output[part%sshParts] = input
		fuzztest.CheckAllocation(t, len(input), func() {
			c, err := fetchOverSSH(t.Context(), t, func(c *net.TCPConn) { serveSSH(c, output) })
			if bytes.Equal(input, valid[part%sshParts]) && (err != nil || readContent(t, c) != longBlob.content) {
				t.Errorf("the valid output does not give the file: %v", err)
			}
		})
	})
}

func TestCancellationEndsFetchFromSilentSSHServer(t *testing.T) {
	f := func(validConnections int32) {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var connections atomic.Int32
		_, err := fetchOverSSH(ctx, t, func(c *net.TCPConn) {
			if connections.Add(1) <= validConnections {
				serveSSH(c, newValidSSHOutput())
			} else {
				cancel()
			}
		})
		if err == nil {
			t.Error("the fetch has succeeded")
		}
	}
	f(0) // the list of references
	f(1) // the clone
}
