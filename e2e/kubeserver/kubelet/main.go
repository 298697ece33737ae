// Command kubelet serves container logs for tests. It reads the log files with the same code as a
// real kubelet.
//
//	kubelet -listen 127.0.0.1:0 -root DIR
//
// It prints its listen address. DIR has the layout of /var/log/pods, and a file N.ended beside
// N.log marks instance N of the container as exited:
//
//	NAMESPACE_POD_UID/CONTAINER/N.log
package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	runtimeapi "k8s.io/cri-api/pkg/apis"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/cri-client/pkg/logs"
)

func main() {
	listen := flag.String("listen", "127.0.0.1:0", "`address` to listen at")
	root := flag.String("root", "", "`directory` of the logs")
	flag.Parse()
	l, err := net.Listen("tcp", *listen)
	if err != nil {
		log.Fatal(err)
	}
	certificate, err := newCertificate()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(l.Addr())
	server := &http.Server{
		Handler:   kubelet{root: *root},
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{certificate}},
	}
	log.Fatal(server.ServeTLS(l, "", ""))
}

// newCertificate returns a self-signed certificate, which API servers accept by default.
func newCertificate() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	t := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(24 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}

// A kubelet serves /containerLogs/NAMESPACE/POD/CONTAINER.
type kubelet struct{ root string }

func (k kubelet) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	if len(parts) != 4 || parts[0] != "containerLogs" {
		http.NotFound(w, r)
		return
	}
	q := r.URL.Query()
	file, err := k.findLogFile(parts[1], parts[2], parts[3], q.Get("previous") == "true")
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	o := &logs.LogOptions{Follow: q.Get("follow") == "true", Timestamp: q.Get("timestamps") == "true"}
	o.Since, _ = time.Parse(time.RFC3339, q.Get("sinceTime"))
	if n, err := strconv.ParseInt(q.Get("tailLines"), 10, 64); err == nil {
		o.TailLines = &n
	}
	out := &flushWriter{w: w}
	if err := logs.ReadLogs(r.Context(), file, file, o, fakeRuntime{}, out, out); err != nil {
		if !out.started {
			w.WriteHeader(http.StatusBadRequest)
		}
		_, _ = io.WriteString(w, err.Error()) // as kubelets do, even after sending lines
	}
}

// findLogFile returns the file of the latest or the previous instance of a container.
func (k kubelet) findLogFile(namespace, pod, container string, previous bool) (string, error) {
	list, err := filepath.Glob(filepath.Join(k.root, namespace+"_"+pod+"_*", container, "*.log"))
	if err != nil {
		return "", err
	}
	last, dir := -1, ""
	for _, name := range list {
		if n, err := strconv.Atoi(strings.TrimSuffix(filepath.Base(name), ".log")); err == nil && n > last {
			last, dir = n, filepath.Dir(name)
		}
	}
	if previous {
		last--
	}
	file := filepath.Join(dir, fmt.Sprint(last)+".log")
	if _, err := os.Stat(file); last < 0 || (err != nil && previous) {
		return "", fmt.Errorf("container %q in pod %q has no such instance", container, pod)
	}
	return file, nil
}

// A flushWriter flushes the response after each write.
type flushWriter struct {
	w       http.ResponseWriter
	started bool
}

func (f *flushWriter) Write(b []byte) (int, error) {
	f.started = true
	n, err := f.w.Write(b)
	return n, errors.Join(err, http.NewResponseController(f.w).Flush())
}

// A fakeRuntime reports whether a container is running. A container's ID is the path of its log.
type fakeRuntime struct{ runtimeapi.RuntimeService }

func (fakeRuntime) ContainerStatus(_ context.Context, id string, _ bool) (*cri.ContainerStatusResponse, error) {
	state := cri.ContainerState_CONTAINER_RUNNING
	if _, err := os.Stat(strings.TrimSuffix(id, ".log") + ".ended"); err == nil {
		state = cri.ContainerState_CONTAINER_EXITED
	}
	return &cri.ContainerStatusResponse{Status: &cri.ContainerStatus{Id: id, State: state}}, nil
}
