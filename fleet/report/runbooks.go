package report

// Values of Problem.Runbook. A test checks each string of this file that begins with "runbooks#".
const (
	runbookAbandoned        = "runbooks#a-queue-is-abandoned"
	runbookDataFails        = "runbooks#divvydatafails"
	runbookDeadNode         = "runbooks#a-node-has-died"
	runbookDrift            = "runbooks#divvyclusterconfigurationdrift"
	runbookDuplicated       = "runbooks#several-nodes-send-the-same-series"
	runbookInputInvalid     = "runbooks#an-input-is-invalid"
	runbookInputLost        = "runbooks#input-was-lost"
	runbookInputUnreadable  = "runbooks#an-input-cannot-be-read"
	runbookLoadFailed       = "runbooks#divvyconfigloadfailed"
	runbookMembership       = "runbooks#a-node-cannot-take-part"
	runbookMultiplyOwned    = "runbooks#divvytargetsmultiplyowned"
	runbookNodeFault        = "runbooks#divvyclusternodefault"
	runbookNodesDisagree    = "runbooks#divvynodesdisagree"
	runbookPeerRejected     = "runbooks#a-peer-is-rejected"
	runbookReadLag          = "runbooks#reading-logs-is-behind"
	runbookRemark           = "runbooks#a-component-has-a-remark"
	runbookRoutesOpen       = "runbooks#the-routes-for-peers-are-open"
	runbookSeriesRejected   = "runbooks#divvyseriesrejected"
	runbookSilent           = "runbooks#divvynodessilent"
	runbookSlotsMissed      = "runbooks#divvyslotsmissed"
	runbookStopped          = "runbooks#a-reload-has-stopped-a-pipeline"
	runbookStorageDamaged   = "runbooks#stored-data-is-damaged"
	runbookStorageFailing   = "runbooks#state-cannot-be-saved"
	runbookTargetsDown      = "runbooks#targets-are-down"
	runbookTenantsFail      = "runbooks#some-tenants-fail"
	runbookTooSmall         = "runbooks#divvyclustertoosmall"
	runbookUnhealthy        = "runbooks#divvycomponentunhealthy"
	runbookUnowned          = "runbooks#divvytargetsunowned"
	runbookVolumeCollapsed  = "runbooks#the-volume-has-collapsed"
	runbookVolumeMultiplied = "runbooks#the-volume-has-multiplied"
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
