package component

// This file lists the properties that a component type declares besides its role: see
// component.Kind. Code that treats some types differently tests a trait instead of their names.

// Traits is a set of traits. Each constant has one element.
type Traits uint32

// The uses of a component's ID, which are the effects of renaming it. The ID names the component's
// directory in the storage path, and is the default of some labels.
const (
	StoresQueue     Traits = 1 << iota // keeps undelivered items on disk
	StoresPositions                    // keeps its reading progress on disk, in files with any names
	StoresState                        // keeps its counters on disk, in the file "state"

	NamesScrapeJob      // the ID is the default of the argument job_name
	NamesLogJob         // the ID is the default of the job label of its lines
	NamesInstance       // the ID is the instance label of its targets
	NamesSharedInstance // like NamesInstance, but only if it has several data sources
)

// The behaviour of a component.
const (
	Discovers   Traits = 1 << (iota + 16) // finds targets with a service discovery
	Scrapes                               // scrapes targets
	Defers                                // may forward its items later, or as part of other items
	IsIrregular                           // has items only when something happens, so their absence is no loss

	ConvertsSamples // accepts the samples of Prometheus, and forwards OTLP
	ConvertsLines   // accepts the lines of Loki, and forwards OTLP

	RunsOffline    // transforms data without the network, so divvy try may run it
	ExportsOnBuild // has its final exports as soon as it is built, without the network

	HasRules      // its steps are relabeling rules
	HasStages     // its steps are stages for lines
	HasStatements // its steps are OTTL statements or conditions

	// OnlyReads says that it opens no port, and changes nothing outside its directory, so divvy compare
	// may run it beside another collector. RunsOffline implies that. Package trial lists the arguments
	// that are exceptions.
	OnlyReads
)

// Has reports whether s contains the trait t.
func (s Traits) Has(t Traits) bool { return s&t != 0 }
