package component

// Optional interfaces of arguments, for lists of which each node of a cluster has only a part.
// The pipeline rejects a configuration in which any other component reads such a partial list.
type (
	// A DiscoverySharer is the arguments of a component that can divide discovery among the nodes.
	// If SharesDiscovery returns true, its export "targets", if there is one, is a partial list.
	DiscoverySharer interface{ SharesDiscovery() bool }

	// A TargetSharer is the arguments of a component that can divide its targets among the nodes.
	// If SharesTargets returns true, its argument "targets" may be a partial list. The result
	// depends only on the block "clustering".
	TargetSharer interface{ SharesTargets() bool }

	// A TargetMapper is the arguments of a component that transforms each target independently.
	// Its argument "targets" may be a partial list. Then the export that MappedExport names is
	// partial too. The name does not depend on the arguments.
	TargetMapper interface{ MappedExport() string }
)
