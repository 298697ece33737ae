// Package loki implements the loki.* components by adapting the log engines to the pipeline. See
// package components. The adapters that need no large library are in internal/components/loki.
package loki

import (
	core "github.com/divvy-collector/divvy/internal/components/loki"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// A Receiver is the capsule that holds a log sink. It is the type of the `receiver` export and of
// the elements of forward_to.
type Receiver = core.Receiver

// Sinks returns the sinks of the receivers in list, without those that are null in the configuration.
func Sinks(list []Receiver) []logs.Sink { return core.Sinks(list) }

// Echo returns the component type loki.echo.
func Echo() component.Kind { return core.Echo() }

// Enrich returns the component type loki.enrich.
func Enrich() component.Kind { return core.Enrich() }

// Process returns the component type loki.process.
func Process() component.Kind { return core.Process() }

// Relabel returns the component type loki.relabel.
func Relabel() component.Kind { return core.Relabel() }

// SourceAPI returns the component type loki.source.api.
func SourceAPI() component.Kind { return core.SourceAPI() }

// SourceFirehose returns the component type loki.source.awsfirehose.
func SourceFirehose() component.Kind { return core.SourceFirehose() }

// SourceFile returns the component type loki.source.file.
func SourceFile() component.Kind { return core.SourceFile() }

// SourceGELF returns the component type loki.source.gelf.
func SourceGELF() component.Kind { return core.SourceGELF() }

// SourceHeroku returns the component type loki.source.heroku.
func SourceHeroku() component.Kind { return core.SourceHeroku() }

// SourceJournal returns the component type loki.source.journal.
func SourceJournal() component.Kind { return core.SourceJournal() }

// SourceSyslog returns the component type loki.source.syslog.
func SourceSyslog() component.Kind { return core.SourceSyslog() }

// SourceWindowsEvent returns the component type loki.source.windowsevent.
func SourceWindowsEvent() component.Kind { return core.SourceWindowsEvent() }

// Write returns the component type loki.write.
func Write() component.Kind { return core.Write() }
