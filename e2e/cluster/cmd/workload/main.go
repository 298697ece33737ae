// Command workload is the program of all pods that the cluster tests run beside divvy.
//
//	workload targets [FLAG…]   serves targets that record each scrape, and writes numbered lines
//	workload receiver          counts remote write and Loki push requests
//	workload job NAME LINES    writes numbered lines for a second
//	workload kill ID           sends SIGKILL to a container of the node, and prints the time
//	workload clear DIR         removes the content of a directory
package main

import (
	"fmt"
	"net"
	"net/http"
	"os"

	"github.com/divvy-collector/divvy/e2e/cluster/counts"
)

func main() {
	commands := map[string]func(args []string) error{
		"targets":  serveTargets,
		"receiver": serveReceiver,
		"job":      runJob,
		"kill":     killContainer,
		"clear":    clearDirectory,
	}
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		fmt.Fprintln(os.Stderr, "usage: workload targets|receiver|job|kill|clear ARG…")
		os.Exit(2)
	}

	if err := commands[os.Args[1]](os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, "workload:", err)
		os.Exit(1)
	}
}

// serve serves h on the pod's address until the process is killed.
func serve(h http.Handler) error {
	return http.ListenAndServe(fmt.Sprintf(":%d", counts.Port), h)
}

// clientAddress returns the IP address from which a request came.
func clientAddress(r *http.Request) string {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	return host
}
