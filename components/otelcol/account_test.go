package otelcol

import (
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/vm"

	"github.com/divvy-collector/divvy/deliver/account"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// decodeArguments returns a component type and its arguments, whose text may use the variables.
func decodeArguments(t *testing.T, name, text string, variables map[string]any) (*kind, any) {
	t.Helper()
	all := listCollectorKinds()
	k := all[slices.IndexFunc(all, func(k *kind) bool { return k.name == "otelcol."+name })]
	k.schema = sync.OnceValue(k.buildSchema)

	file, err := parser.ParseFile("test", []byte(strings.ReplaceAll(text, ";", "\n")))
	if err != nil {
		t.Fatal(err)
	}
	args := reflect.New(k.schema().typ)
	if err := vm.New(file).Evaluate(vm.NewScope(variables), args.Interface()); err != nil {
		t.Fatal(err)
	}
	return k, args.Elem().Interface()
}

// buildOffer returns the offer of a node's exporter. The arguments may use the variable node, and the
// variable handler if there is an authenticator.
func buildOffer(t *testing.T, node, exporter, arguments, auth, authArguments string) *account.Offer {
	t.Helper()
	variables := map[string]any{"node": node}
	if auth != "" {
		export := func(e any) { variables["handler"] = e.(handlerExports).Handler }
		k, args := decodeArguments(t, "auth."+auth, authArguments, variables)
		if _, err := k.newExtension(kinds.Env{ID: "x", Log: slog.New(slog.DiscardHandler), Export: export}, args); err != nil {
			t.Fatal(err)
		}
	}

	k, args := decodeArguments(t, "exporter."+exporter, arguments, variables)
	_, spec, _, err := k.buildSpec(args)
	if err != nil {
		t.Fatal(err)
	}

	settings := spec.buildStoreSettings()
	if k.isBalancer {
		otlp := ensureSection(spec.values, []string{"protocol", "otlp"})
		settings = buildBalancerStoreSettings(spec.values, otlp, spec.extensions)
	}
	return settings.Account.BuildOffer(node, "salt")
}

func TestAccountOfAnExporterHasItsAddressHeadersAndLogin(t *testing.T) {
	check := func(exporter, arguments, auth, authArguments, want string) {
		t.Helper()
		shop := buildOffer(t, "shop", exporter, arguments, auth, authArguments)
		bank := buildOffer(t, "bank", exporter, arguments, auth, authArguments)
		if got := strings.Join(shop.ListConflicts(bank), ", "); got != want {
			t.Errorf("%s %s: got the conflicts %q; want %q", arguments, authArguments, got, want)
		}
	}

	f := func(exporter, arguments, want string) {
		t.Helper()
		check(exporter, arguments, "", "", want)
	}
	f("otlphttp", `client { endpoint = "http://r/" + node }`, "the path of endpoint")
	f("otlphttp", `client { endpoint = "http://r" }; logs_endpoint = "http://r?db=" + node`, "the query of logs_endpoint")
	f("otlp", `client { endpoint = "r:1"; headers = {"X-Dataset" = node} }`, "the header X-Dataset")
	f("otlp", `client { endpoint = "r:1"; headers = {"X-Collector" = node} }`, "")
	f("otlp", `client { endpoint = "r:1"; authority = node }`, "authority")
	f("otlp", `client { endpoint = "r:1"; tls { cert_pem = node; key_pem = "k" } }`, "the certificate of tls")
	f("zipkin", `client { endpoint = "http://" + node + ":x@r" }`, "the user of endpoint")
	f("loadbalancing", `resolver { static { hostnames = ["r"] } }; protocol { otlp { client { authority = node } } }`, "authority")
	f("syslog", `endpoint = node`, "the host of endpoint")

	const kafka = `protocol_version = "2.0.0"; `
	f("kafka", kafka+`logs { topic = node }`, "logs > topic")
	f("kafka", kafka+`brokers = [node + ":9092"]`, "brokers")
	f("kafka", kafka+`authentication { sasl { mechanism = "PLAIN"; username = node; password = "p" } }`, "auth > sasl > username")
	f("kafka", kafka+`client_id = node; authentication { sasl { mechanism = "PLAIN"; username = "u"; password = node } }`, "")

	withAuth := func(auth, arguments, want string) {
		t.Helper()
		check("otlphttp", `client { endpoint = "http://r"; auth = handler }`, auth, arguments, want)
	}
	withAuth("basic", `username = node; password = "p"`, "otelcol.auth.basic > client_auth > username")
	withAuth("basic", `username = "u"; password = node`, "")
	withAuth("bearer", `token = node`, "otelcol.auth.bearer > token")
	withAuth("headers", `header { key = "X-Scope-OrgID"; value = node }`, "the header X-Scope-OrgID")
	withAuth("headers", `header { key = "X-Collector"; value = node }`, "")
	withAuth("headers", `header { key = "A"; from_context = "A"; default_value = "of " + node }`, "default_value of the header A")
	withAuth("oauth2", `client_id = node; client_secret = "s"; token_url = "http://r"`, "otelcol.auth.oauth2 > client_id")
	withAuth("oauth2", `client_id = "c"; client_secret = node; token_url = "http://r"`, "")
	withAuth("sigv4", `assume_role { arn = node; session_name = node }`, "otelcol.auth.sigv4 > assume_role > arn")
}

// A rollout that tunes an exporter during an outage must not strand its backlog.
func TestTuningDoesNotChangeTheAccount(t *testing.T) {
	f := func(exporter, plain, tuned string) {
		t.Helper()
		tuned += `; sending_queue { num_consumers = 3 }; retry_on_failure { max_interval = "9s" }`
		got := buildOffer(t, "a", exporter, plain, "", "").ListConflicts(buildOffer(t, "b", exporter, tuned, "", ""))
		if len(got) > 0 {
			t.Errorf("%s: got the conflicts %q", exporter, got)
		}
	}

	f("otlp", `client { endpoint = "r:1" }`, `timeout = "1s"; client { endpoint = "r:1"; compression = "zstd";
		write_buffer_size = "1MiB"; balancer_name = "pick_first"; keepalive { ping_wait = "1m" }; tls { insecure_skip_verify = true } }`)
	f("otlphttp", `client { endpoint = "http://r" }`, `encoding = "json"; client { endpoint = "http://r"; proxy_url = "http://p";
		timeout = "1s"; max_idle_conns_per_host = 3; max_conns_per_host = 3; idle_conn_timeout = "1s"; disable_keep_alives = true }`)
	f("kafka", `protocol_version = "2.0.0"`, `protocol_version = "3.0.0"; partition_traces_by_id = true; producer { required_acks = -1 }`)
	f("syslog", `endpoint = "r"`, `endpoint = "r"; enable_octet_counting = true`)
}
