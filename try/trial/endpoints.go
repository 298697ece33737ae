package trial

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/try/querysource"
	"github.com/divvy-collector/divvy/try/rules"
	"github.com/divvy-collector/divvy/try/sandbox"
)

// clientField is the name of the squashed args.HTTPClient in an endpoint block.
const clientField = ""

// An endpoint is an endpoint block of a writer, as it is configured.
type endpoint struct {
	writer   string // the ID of the component
	data     string // live.Metrics or live.Logs
	name     string
	url      url.URL // without credentials and parameters
	tenant   string  // of the items that have none
	account  string  // the part of the credentials that is not secret
	login    querysource.Login
	external labels.Labels
}

func describeEndpoints(writer, data string, arguments any) (list []endpoint) {
	for _, block := range rules.Field(arguments, "endpoint").Seq2() {
		e := describeEndpoint(writer, data, block.Interface())
		e.external = labels.FromMap(getField[map[string]string](arguments, "external_labels"))
		list = append(list, e)
	}
	return list
}

func describeEndpoint(writer, data string, block any) endpoint {
	client := getField[args.HTTPClient](block, clientField)
	header := http.Header{}
	for name, value := range args.TrimHeaders(getField[map[string]string](block, "headers")) {
		header.Set(name, value)
	}
	for name, values := range client.Headers {
		for _, value := range values {
			header.Add(name, strings.TrimSpace(string(value)))
		}
	}
	client.Headers = nil

	tenantHeader := cmp.Or(getField[string](block, "tenant_header"), querysource.TenantHeader)
	e := endpoint{
		writer:  writer,
		data:    data,
		name:    getField[string](block, "name"),
		tenant:  cmp.Or(strings.TrimSpace(getField[string](block, "tenant_id")), header.Get(tenantHeader)),
		account: client.Identity(),
		login:   querysource.Login{HTTP: client.Prometheus(), Header: header, TenantHeader: tenantHeader},
	}
	header.Del(tenantHeader)

	if u, err := url.Parse(getField[string](block, "url")); err == nil {
		e.url = url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}
		e.login.URL = *u
	}
	if hasPlaceholder(block) {
		e.login = querysource.Login{TenantHeader: tenantHeader}
	}
	return e
}

// redirectEndpoints returns a copy of a writer's arguments whose endpoints lead to o, without credentials.
func (o *output) redirectEndpoints(writer, data string, arguments any) any {
	arguments = sandbox.RewriteArguments(arguments, func(_ string, v reflect.Value) reflect.Value { return v })
	for i, pointer := range rules.Field(arguments, "endpoint").Seq2() {
		block := pointer.Interface()
		address := o.addEndpoint(fmt.Sprintf("%s/%d", writer, i.Int()), describeEndpoint(writer, data, block))
		setFields(block, map[string]any{
			"url":            address,
			"headers":        nil,
			clientField:      nil,
			"remote_timeout": time.Hour, // a repeated request would be recorded twice
		})

		if data == live.Logs {
			setFields(block, map[string]any{"batch_wait": pollInterval}) // the recorder notes when a line arrives
			continue
		}
		setFields(block, map[string]any{"sigv4": nil, "azuread": nil, "google_iam": nil, "round_robin_dns": nil})

		// Without a network, more concurrent requests would only need more memory.
		queue := rules.Field(block, "queue_config").Addr().Interface()
		setFields(queue, map[string]any{"min_shards": 1, "max_shards": 2, "batch_send_deadline": time.Second})
	}
	return arguments
}

// An endpointFilter selects endpoints, including those that appear during the trial.
type endpointFilter func(endpoint) bool

var errNoWriter = errors.New("the configuration has no running prometheus.remote_write or loki.write for this signal")

// chooseEndpoints selects the named endpoints, or else those on the receiver's host, or else all. They
// must have one destination, because otherwise the receiver would lack a part of their data.
func chooseEndpoints(all []endpoint, receiver *url.URL, names []string) (isChosen endpointFilter, first endpoint, err error) {
	if len(all) == 0 {
		return nil, first, errNoWriter
	}

	isNamed := func(e endpoint) bool { return slices.ContainsFunc(names, e.hasName) }
	if at := slices.IndexFunc(all, isNamed); at >= 0 {
		return isNamed, all[at], nil
	}

	candidates := slices.DeleteFunc(slices.Clone(all), func(e endpoint) bool { return !querysource.IsSameHost(&e.url, receiver) })
	if len(candidates) == 0 {
		candidates = all
	}

	first = candidates[0]
	isChosen = func(e endpoint) bool { return querysource.IsSameHost(&e.url, &first.url) && e.account == first.account }
	if !slices.ContainsFunc(candidates, func(e endpoint) bool { return !isChosen(e) }) {
		return isChosen, first, nil
	}

	var choices []string
	for _, e := range candidates {
		choices = append(choices, fmt.Sprintf("%s (%s)", cmp.Or(e.name, e.writer), &e.url))
	}
	return nil, first, fmt.Errorf("several endpoints could send to this receiver; choose with --endpoint: %s", strings.Join(choices, ", "))
}

func (e endpoint) hasName(name string) bool {
	return name != "" && slices.Contains([]string{e.name, e.writer, e.url.String()}, name)
}

// checkNames returns an error if one of the names belongs to no endpoint.
func checkNames(all []endpoint, names []string) error {
	for _, name := range names {
		if !slices.ContainsFunc(all, func(e endpoint) bool { return e.hasName(name) }) {
			return fmt.Errorf("--endpoint %q is not the name or URL of an endpoint, nor the ID of a writer", name)
		}
	}
	return nil
}
