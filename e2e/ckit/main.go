// Command ckit runs a node of Grafana Alloy's cluster library with Alloy's settings, for tests of
// mixed clusters. It joins, becomes a participant and serves its state over HTTP:
//
//	GET  /peers    one "name state" per line, sorted by name, without viewers
//	POST /owners   body: keys in hex, one per line; response: their owners' names
//	POST /leave    leaves gracefully and exits
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/grafana/ckit"
	"github.com/grafana/ckit/peer"
	"github.com/grafana/ckit/shard"
)

// tokensPerNode is Alloy's setting.
const tokensPerNode = 512

func main() {
	name := flag.String("name", "", "name of the node")
	listen := flag.String("listen", "127.0.0.1:0", "address to listen at, and to advertise")
	join := flag.String("join", "", "addresses of peers, separated by commas")
	label := flag.String("label", "", "name of the cluster")
	flag.Parse()
	if err := run(*name, *listen, *join, *label); err != nil {
		log.Fatal(err)
	}
}

// run serves until it receives POST /leave.
func run(name, listen, join, label string) error {
	l, err := net.Listen("tcp", listen)
	if err != nil {
		return err
	}
	sharder := shard.Ring(tokensPerNode)
	node, err := ckit.NewNode(newClient(), ckit.Config{Name: name, AdvertiseAddr: l.Addr().String(), Sharder: sharder, Label: label})
	if err != nil {
		return err
	}
	left := make(chan struct{})
	mux := http.NewServeMux()
	mux.Handle(node.Handler())
	mux.HandleFunc("GET /peers", func(w http.ResponseWriter, _ *http.Request) {
		for _, p := range sharder.Peers() {
			fmt.Fprintln(w, p.Name, p.State)
		}
	})
	mux.HandleFunc("POST /owners", func(w http.ResponseWriter, r *http.Request) { serveOwners(w, r, sharder) })
	mux.HandleFunc("POST /leave", func(http.ResponseWriter, *http.Request) { close(left) })
	srv := &http.Server{Handler: mux, Protocols: new(http.Protocols)}
	srv.Protocols.SetHTTP1(true)
	srv.Protocols.SetUnencryptedHTTP2(true)
	go srv.Serve(l)

	var peers []string
	if join != "" {
		peers = strings.Split(join, ",")
	}
	if err := node.Start(peers); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := node.ChangeState(ctx, peer.StateParticipant); err != nil {
		return err
	}
	fmt.Fprintln(os.Stdout, l.Addr())
	<-left
	ctx, cancel = context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := node.ChangeState(ctx, peer.StateTerminating); err != nil {
		return err
	}
	return node.Stop()
}

// newClient returns an HTTP/2 client without TLS, like Alloy's.
func newClient() *http.Client {
	transport := &http.Transport{
		Protocols:   new(http.Protocols),
		DialContext: (&net.Dialer{Timeout: 30 * time.Second}).DialContext,
	}
	transport.Protocols.SetUnencryptedHTTP2(true)
	return &http.Client{Transport: transport}
}

// serveOwners responds with the owner of each key in the request body.
func serveOwners(w http.ResponseWriter, r *http.Request, s shard.Sharder) {
	lines := bufio.NewScanner(r.Body)
	for lines.Scan() {
		key, err := strconv.ParseUint(lines.Text(), 16, 64)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		peers, err := s.Lookup(shard.Key(key), 1, shard.OpReadWrite)
		if err != nil {
			fmt.Fprintln(w, "-")
			continue
		}
		fmt.Fprintln(w, peers[0].Name)
	}
}
