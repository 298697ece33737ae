package report

// Values of Problem.Runbook. A test checks each string of this file that begins with "runbooks#".
const (
	runbookAbandoned      = "runbooks#a-queue-is-abandoned"
	runbookDataFails      = "runbooks#divvydatafails"
	runbookDeadNode       = "runbooks#a-node-has-died"
	runbookDrift          = "runbooks#divvyclusterconfigurationdrift"
	runbookLoadFailed     = "runbooks#divvyconfigloadfailed"
	runbookMembership     = "runbooks#a-node-cannot-take-part"
	runbookMultiplyOwned  = "runbooks#divvytargetsmultiplyowned"
	runbookNodeFault      = "runbooks#divvyclusternodefault"
	runbookNodesDisagree  = "runbooks#divvynodesdisagree"
	runbookReadLag        = "runbooks#reading-logs-is-behind"
	runbookSeriesRejected = "runbooks#divvyseriesrejected"
	runbookSilent         = "runbooks#divvynodessilent"
	runbookSlotsMissed    = "runbooks#divvyslotsmissed"
	runbookStopped        = "runbooks#a-reload-has-stopped-a-pipeline"
	runbookTargetsDown    = "runbooks#targets-are-down"
	runbookTenantsFail    = "runbooks#some-tenants-fail"
	runbookTooSmall       = "runbooks#divvyclustertoosmall"
	runbookUnhealthy      = "runbooks#divvycomponentunhealthy"
	runbookUnowned        = "runbooks#divvytargetsunowned"
)

// deliveryRunbooks are the runbooks for the writers of one signal.
type deliveryRunbooks struct{ delayed, lost string }

// findDeliveryRunbooks returns the runbooks for the writer with the given ID.
func findDeliveryRunbooks(id string) deliveryRunbooks {
	switch p := (Problem{Component: id}); {
	case p.IsOfLogs():
		return deliveryRunbooks{"runbooks#divvylogsbehind", "runbooks#divvyloglinesdropped"}
	case p.hasComponentPrefix("otelcol."):
		return deliveryRunbooks{"runbooks#divvyotlpbehind", "runbooks#divvyotlpdropped"}
	case p.hasComponentPrefix("pyroscope."):
		return deliveryRunbooks{"runbooks#divvyprofilesbehind", "runbooks#divvyprofilesdropped"}
	}
	return deliveryRunbooks{"runbooks#divvybackloggrowing", "runbooks#divvydatadropped"}
}
