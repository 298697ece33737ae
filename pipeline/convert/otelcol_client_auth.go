package convert

import (
	"cmp"
	"reflect"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

// readAuth applies an extension to a client, either as headers or for writeAuth. in may be nil.
func (c *otelcolConverter) readAuth(h *httpClient, in *instance) {
	switch {
	case in == nil:
	case in.kind == "otelcol.auth.headers":
		c.readHeaderSetter(h, in.settings)
	case in.kind == "otelcol.auth.bearer" && !isAuthorization(in.settings):
		c.readTokenHeader(h, in)
	default:
		h.removeHeader("Authorization") // the extension overrides it
		h.auth = in
	}
}

// readHeaderSetter applies the constant headers of the extension headers_setter to a client.
func (c *otelcolConverter) readHeaderSetter(h *httpClient, n *yaml.Node) {
	c.checkSettings(n, "auth.headers", "headers")
	for _, item := range listOf(getSet(n, "headers")) {
		c.checkSettings(item, "auth.headers headers", "action", "key", "value", "value_file")

		name := getText(item, "key", "")
		value := c.readValueOrFile(item, "value")
		previous := h.removeHeader(name)
		switch action := getText(item, "action", "upsert"); action {
		case "upsert":
		case "insert":
			value = cmp.Or(previous, value)
		case "update":
			if previous == nil {
				value = nil
			}
		case "delete":
			value = nil
		default:
			c.addError(get(item, "action"), "unknown action %q; use insert, update, upsert or delete", action)
		}

		if value != nil {
			h.setHeader(name, value)
		}
	}
}

// readValueOrFile returns a setting, or a reference to the file that the setting name_file has, or nil.
func (c *otelcolConverter) readValueOrFile(n *yaml.Node, name string) *yaml.Node {
	if file := getSet(n, name+"_file"); file != nil {
		return c.referToFile(file)
	}
	return getSet(n, name)
}

// referToFile returns a value that expands to the content of a file.
func (c *otelcolConverter) referToFile(path *yaml.Node) *yaml.Node {
	if strings.ContainsAny(path.Value, "$}") {
		c.addError(path, "this path cannot contain a variable; write it out")
	}
	return newScalar("${file:"+path.Value+"}", path)
}

// isAuthorization reports whether the block authorization can express an extension bearertokenauth.
func isAuthorization(n *yaml.Node) bool {
	scheme := getText(n, "scheme", "Bearer")
	isStandardHeader := strings.EqualFold(getText(n, "header", "Authorization"), "Authorization")
	return isStandardHeader && scheme != "" && !strings.EqualFold(scheme, "Basic")
}

// readToken returns either the token or the file name of an extension bearertokenauth.
func (c *otelcolConverter) readToken(in *instance) (token, file *yaml.Node) {
	n := in.settings
	c.checkSettings(n, "auth.bearer", "header", "scheme", "token", "tokens", "filename")

	if tokens := listOf(getSet(n, "tokens")); len(tokens) > 0 {
		return tokens[0], nil // a client sends the first
	}
	if file := getSet(n, "filename"); file != nil {
		return nil, file
	}

	if getSet(n, "token") == nil {
		c.addError(in.id, "the extension %s needs token, tokens or filename", in.id.Value)
	}
	return cmp.Or(getSet(n, "token"), newScalar("", in.id)), nil
}

// readTokenHeader adds the header of an extension bearertokenauth to a client.
func (c *otelcolConverter) readTokenHeader(h *httpClient, in *instance) {
	token, file := c.readToken(in)
	if file != nil {
		token = c.referToFile(file)
	}

	value := strings.TrimPrefix(getText(in.settings, "scheme", "Bearer")+" "+token.Value, " ")
	h.setHeader(getText(in.settings, "header", "Authorization"), newScalar(value, token))
}

// authBlocks maps extensions to the blocks of an endpoint.
var authBlocks = map[string]string{
	"otelcol.auth.basic":  "basic_auth",
	"otelcol.auth.bearer": "authorization",
	"otelcol.auth.oauth2": "oauth2",
	"otelcol.auth.sigv4":  "sigv4",
}

// writeAuth writes the extension of a client as a block of an endpoint of type t.
func (c *otelcolConverter) writeAuth(h *httpClient, t reflect.Type) {
	in := h.auth
	block, ok := fieldsOf(t)[authBlocks[in.kind]]
	if !ok {
		c.addError(getKey(h.settings, "auth"), "this exporter cannot use the extension %s; send the data with otlphttp",
			in.id.Value)
		return
	}

	c.out.WriteString(c.markOrigin(in.id) + block.name + " {\n")
	switch block.name {
	case "basic_auth":
		c.writeBasicAuth(in, block.t)
	case "authorization":
		token, file := c.readToken(in)
		c.writeAttribute(block.t, "type", getSet(in.settings, "scheme"))
		c.writeAttribute(block.t, "credentials", token)
		c.writeAttribute(block.t, "credentials_file", file)
	case "oauth2":
		c.writeOAuth2(in.settings, block.t)
	case "sigv4":
		c.writeSigV4(in.settings, block.t, getText(h.settings, "endpoint", ""))
	}
	c.out.WriteString("}\n")
}

func (c *otelcolConverter) writeBasicAuth(in *instance, t reflect.Type) {
	c.checkSettings(in.settings, "auth.basic", "client_auth", "htpasswd")
	user := getSet(in.settings, "client_auth")
	if user == nil {
		c.addError(in.id, "the extension %s needs client_auth to be used by an exporter", in.id.Value)
		return
	}

	c.checkSettings(user, "auth.basic client_auth", "username", "username_file", "password", "password_file")
	c.writeAttribute(t, "username", c.readValueOrFile(user, "username"))
	c.writeSecret(user, t, "password")
}

// writeSecret writes the setting name_file, or else name.
func (c *otelcolConverter) writeSecret(n *yaml.Node, t reflect.Type, name string) {
	if getSet(n, name+"_file") != nil {
		name += "_file"
	}
	c.writeAttribute(t, name, getSet(n, name))
}

func (c *otelcolConverter) writeOAuth2(n *yaml.Node, t reflect.Type) {
	const path = "auth.oauth2"
	c.checkSettings(n, path, "client_id", "client_id_file", "client_secret", "client_secret_file",
		"token_url", "scopes", "endpoint_params", "tls")

	c.writeAttribute(t, "client_id", c.readValueOrFile(n, "client_id"))
	c.writeSecret(n, t, "client_secret")
	c.writeAttribute(t, "token_url", getSet(n, "token_url"))
	c.writeAttribute(t, "scopes", getSet(n, "scopes"))
	c.writeAttribute(t, "endpoint_params", c.flattenParameters(getSet(n, "endpoint_params")))
	c.out.WriteString("proxy_from_environment = true\n")
	c.writeTLS(getSet(n, "tls"), t, path)
}

// flattenParameters replaces each list in a mapping with its only item.
func (c *otelcolConverter) flattenParameters(n *yaml.Node) *yaml.Node {
	out := n
	for name, value := range mappingPairs(n) {
		items := listOf(value)
		if len(items) != 1 {
			c.addError(name, "divvy sends exactly one value for %q here; keep one, or send the data with otlphttp", name.Value)
			continue
		}
		out = withSetting(out, name.Value, items[0])
	}
	return out
}

// workspaceRegion matches the region in a URL of Amazon Managed Service for Prometheus.
var workspaceRegion = regexp.MustCompile(`^https?://aps-workspaces[^.]*\.([^./]+)\.`)

func (c *otelcolConverter) writeSigV4(n *yaml.Node, t reflect.Type, url string) {
	role := getSet(n, "assume_role")
	c.checkSettings(n, "auth.sigv4", "region", "service", "assume_role")
	c.checkSettings(role, "auth.sigv4 assume_role", "arn", "external_id")

	region := getSet(n, "region")
	if m := workspaceRegion.FindStringSubmatch(url); region == nil && m != nil {
		region = newScalar(m[1], n)
	}

	c.writeAttribute(t, "region", region)
	c.writeAttribute(t, "service_name", getSet(n, "service"))
	c.writeAttribute(t, "role_arn", getSet(role, "arn"))
	c.writeAttribute(t, "external_id", getSet(role, "external_id"))
}
