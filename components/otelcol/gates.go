package otelcol

import "go.opentelemetry.io/collector/featuregate"

// featureGates are the upstream feature gates that divvy sets.
var featureGates = map[string]bool{
	"filelog.allowHeaderMetadataParsing": true, // for a documented argument
	"stanza.synchronousLogEmitter":       true, // forwards a line before its position is saved

	// These would change the data of existing configurations.
	"pkg.stanza.addDefaultScopeName":                           false,
	"pkg.translator.jaeger.DontEmitV0HttpConventions":          false,
	"pkg.translator.jaeger.EmitV1HttpConventions":              false,
	"pkg.translator.zipkin.DontEmitV0CloudResourceConventions": false,
	"pkg.translator.zipkin.DontEmitV0HttpConventions":          false,
	"pkg.translator.zipkin.DontEmitV0ScopeConventions":         false,
	"pkg.translator.zipkin.EmitV1CloudResourceConventions":     false,
	"pkg.translator.zipkin.EmitV1HttpConventions":              false,
	"pkg.translator.zipkin.EmitV1ScopeConventions":             false,
	"receiver.kubeletstats.cpuUsageScrapeBased":                false,
}

// setFeatureGates sets featureGates for the whole process.
func setFeatureGates() {
	for gate, isEnabled := range featureGates {
		if err := featuregate.GlobalRegistry().Set(gate, isEnabled); err != nil {
			panic("BUG: " + err.Error())
		}
	}
}
