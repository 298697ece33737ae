package components

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	corev1 "k8s.io/api/core/v1"

	"github.com/divvy-collector/divvy/base/kafkalogin"
	"github.com/divvy-collector/divvy/kube/watch"
	"github.com/divvy-collector/divvy/logs/kafka/kafkatest"
	"github.com/divvy-collector/divvy/testkit/dockerfake"
	"github.com/divvy-collector/divvy/testkit/kubefake"
	"github.com/divvy-collector/divvy/testkit/testcert"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// inputs starts an input for each source that can read again. A source skips old data if it can.
var inputs = map[string]func(t *testing.T) input{
	"loki.source.file": func(t *testing.T) input {
		return startFiles(t, `targets = [{__path__ = "%s/*.log", version = "VERSION"}]
			tail_from_end = true
			file_match {
				enabled     = true
				sync_period = "100ms"
			}`)
	},
	"otelcol.receiver.filelog": func(t *testing.T) input {
		return startFiles(t, `include = ["%s/*.log"]
			attributes = {version = "VERSION"}`)
	},

	"loki.source.journal": func(t *testing.T) input {
		return startJournal(t, `path = %q
			labels = {version = "VERSION"}`)
	},
	"otelcol.receiver.journald": func(t *testing.T) input {
		return startJournal(t, `directory = %q
			attributes = {version = "VERSION"}`)
	},

	"loki.source.kafka": func(t *testing.T) input {
		return startKafka(t, false, `brokers = [%q]
			topics = ["logs"]
			labels = {version = "VERSION"}`)
	},
	"loki.source.azure_event_hubs": func(t *testing.T) input {
		return startKafka(t, true, `fully_qualified_namespace = %q
			event_hubs = ["logs"]
			labels     = {version = "VERSION"}
			authentication {
				mechanism         = "connection_string"
				connection_string = "secret"
			}`)
	},
	"otelcol.receiver.kafka": func(t *testing.T) input {
		return startKafka(t, false, `brokers = [%q]
			client_id = "VERSION"
			logs {
				topics   = ["logs"]
				encoding = "text"
			}`)
	},

	"loki.source.docker": startDocker,

	"loki.source.kubernetes": func(t *testing.T) input {
		return startPod(t, `client { api_server = %q }
			targets = [{
				__meta_kubernetes_namespace          = "shop",
				__meta_kubernetes_pod_name           = "web",
				__meta_kubernetes_pod_container_name = "app",
				__meta_kubernetes_pod_uid            = "POD_UID",
				version                              = "VERSION",
			}]`)
	},
	"loki.source.podlogs": func(t *testing.T) input {
		return startPod(t, `client { api_server = %q }
			selector {
				match_expression {
					key      = "version"
					operator = "NotIn"
					values   = ["VERSION"]
				}
			}`)
	},

	"loki.source.kubernetes_events": func(t *testing.T) input {
		url, add := startEvents(t)
		return input{fmt.Sprintf("client { api_server = %q }\njob_name = \"VERSION\"", url), add}
	},
	"otelcol.receiver.k8sobjects": func(t *testing.T) input {
		url, add := startEvents(t)
		file := filepath.Join(t.TempDir(), "kubeconfig")
		appendText(t, file, fmt.Sprintf(`{"current-context": "a", "clusters": [{"name": "a", "cluster": {"server": %q}}],
			"contexts": [{"name": "a", "context": {"cluster": "a"}}]}`, url))
		t.Setenv("KUBECONFIG", file)

		return input{`auth_type = "kubeConfig"
			object {
				name     = "events"
				mode     = "watch"
				interval = "VERSIONh"
			}`, add}
	},
}

func appendText(t *testing.T, name, text string) {
	file, err := os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}

	_, err = io.WriteString(file, text)
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
}

// startFiles writes the first item to an old file, and the others to a new one.
func startFiles(t *testing.T, body string) input {
	dir, count := t.TempDir(), 0
	return input{fmt.Sprintf(body, dir), func(t *testing.T, items []string) {
		appendText(t, filepath.Join(dir, "old.log"), items[0]+"\n")
		if len(items) > 1 {
			count++
			appendText(t, filepath.Join(dir, fmt.Sprint(count, ".log")), strings.Join(items[1:], "\n")+"\n")
		}
	}}
}

// startJournal lets systemd write the entries.
func startJournal(t *testing.T, body string) input {
	const writer = "/usr/lib/systemd/systemd-journal-remote"
	dir, booted := t.TempDir(), time.Now().Add(-time.Hour)

	return input{fmt.Sprintf(body, dir), func(t *testing.T, items []string) {
		testenv.RequireIntegration(t, writer)
		if _, err := os.Stat(writer); err != nil {
			t.Skipf("there is no %s: install systemd-journal-remote", writer)
		}

		var export bytes.Buffer
		for _, item := range items {
			fmt.Fprintf(&export, "__REALTIME_TIMESTAMP=%d\n__MONOTONIC_TIMESTAMP=%d\n_BOOT_ID=%032d\nPRIORITY=6\nMESSAGE=%s\n\n",
				time.Now().UnixMicro(), time.Since(booted).Microseconds(), 1, item)
		}

		cmd := exec.CommandContext(t.Context(), writer, "-o", filepath.Join(dir, "system.journal"), "-")
		cmd.Stdin = &export
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}}
}

// publicCert is the system's authority during the tests, because Event Hubs have no setting for one.
var publicCert = testcert.New("hub")

func startKafka(t *testing.T, isEventHub bool, body string) input {
	options := []kfake.Opt{kfake.SeedTopics(2, "logs")}
	var clientOptions []kgo.Opt
	if isEventHub {
		const user = "$ConnectionString"
		login, _ := kafkalogin.NewPassword("PLAIN", user, "secret") // the mechanism is known
		options = append(options, kfake.TLS(publicCert.NewServerConfig()), kfake.EnableSASL(), kfake.Superuser("PLAIN", user, "secret"))
		clientOptions = []kgo.Opt{kgo.SASL(login), kgo.DialTLSConfig(publicCert.NewClientConfig())}
	}

	broker := kafkatest.StartBroker(t, options...)
	client := broker.Connect(clientOptions...)
	return input{fmt.Sprintf(body, broker.Address), func(_ *testing.T, items []string) { client.ProduceValues("logs", items...) }}
}

func startDocker(t *testing.T) input {
	daemon := dockerfake.Start(t)
	daemon.Create("abc", false, nil)
	daemon.Run("abc")

	body := fmt.Sprintf(`host = %q
		targets = [{__meta_docker_container_id = "abc"}]
		labels  = {version = "VERSION"}`, daemon.Host)
	return input{body, func(_ *testing.T, items []string) {
		for _, item := range items {
			daemon.Write("abc", dockerfake.Stdout, time.Now().UnixNano(), item+"\n")
		}
	}}
}

// startPod serves one container, which a PodLogs object selects.
func startPod(t *testing.T, body string) input {
	kubelet, api := kubefake.NewKubelet(), kubefake.Start(t)
	routes := http.NewServeMux()
	routes.Handle("/api/v1/namespaces/shop/pods/web", kubelet)
	routes.Handle("/api/v1/namespaces/shop/pods/web/", kubelet)
	routes.Handle("/", api)
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)

	container := kubelet.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
	container.Start()
	api.Set("pods", container.Pod())
	api.Set("namespaces", &corev1.Namespace{Name: "shop"})
	api.Set("podlogs", &watch.PodLogs{Namespace: "shop", Name: "all"})

	body = strings.ReplaceAll(fmt.Sprintf(body, server.URL), "POD_UID", string(container.Pod().UID))
	return input{body, func(_ *testing.T, items []string) {
		for _, item := range items {
			container.Write("%s", item)
		}
	}}
}

// startEvents returns the URL of an API server, and a function that adds events to it.
func startEvents(t *testing.T) (url string, add func(*testing.T, []string)) {
	api := kubefake.Start(t)
	routes := http.NewServeMux()
	routes.Handle("/", api)
	for path, response := range map[string]string{
		"/api":    `{"kind": "APIVersions", "versions": ["v1"]}`,
		"/apis":   `{"kind": "APIGroupList", "apiVersion": "v1"}`,
		"/api/v1": `{"kind": "APIResourceList", "groupVersion": "v1", "resources": [{"name": "events", "kind": "Event", "namespaced": true, "verbs": ["list", "watch"]}]}`,
	} {
		routes.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			io.WriteString(w, response)
		})
	}
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)

	count := 0
	return server.URL, func(_ *testing.T, items []string) {
		for _, item := range items {
			count++
			api.Set("events", &corev1.Event{
				Namespace: "shop", Name: fmt.Sprint("event-", count), Message: item,
				InvolvedObject: corev1.ObjectReference{Namespace: "shop", Name: "web"},
			})
		}
	}
}
