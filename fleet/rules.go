package fleet

import (
	"cmp"
	"slices"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
)

// A rule says how the verdict treats the problems with one code.
type rule struct {
	severity Severity // the usual one; docs/data-flow.md lists the exceptions
	about    string
	runbook  string

	// explainedBy has the codes of the possible causes. If one of them has the same subject, only the
	// cause is listed.
	explainedBy codes
}

type codes = []condition.Code

// bySignal stands for the runbook about the signal of a writer.
const bySignal = ""

// The codes of the findings that other rules refer to.
const (
	codeDiscards = condition.Code(accounting.Discards)
	codeDropsAll = condition.Code(accounting.DropsAll)
	codeIsCutOff = condition.Code(accounting.IsCutOff)
	codeIsSilent = condition.Code(accounting.IsSilent)
)

// Common values of rule.explainedBy.
var (
	healthFaults   = codes{condition.ComponentUnhealthy, condition.ComponentExited}
	stops          = codes{codeDropsAll, codeIsCutOff, codeIsSilent}
	receiverFaults = codes{condition.ReceiverRejects, condition.ReceiverFailing}
	sendingFaults  = slices.Concat(receiverFaults, codes{condition.ItemsFailing, condition.QueueBehind})
	peerFaults     = slices.Concat(sendingFaults, codes{condition.NodeGone, condition.NodeSilent, condition.NodeFault})
	queueFaults    = slices.Concat(sendingFaults, codes{condition.TenantsFailing, condition.QueueWaiting, condition.QueueRelayed})
)

// rules has the rule for each code. A test compares it with the table in docs/data-flow.md.
var rules = map[condition.Code]rule{
	condition.TargetsDown:          {SeverityWarning, AboutTargets, runbookTargetsDown, nil},
	condition.TargetSetAside:       {SeverityWarning, AboutComponent, runbookSetAside, nil},
	condition.JobLost:              {SeverityWarning, AboutTargets, runbookJobLost, nil},
	condition.JobChanged:           {SeverityNote, AboutComponent, runbookJobChanged, nil},
	condition.TargetsUnowned:       {SeverityLost, AboutCluster, runbookUnowned, nil},
	condition.TargetsMultiplyOwned: {SeverityWarning, AboutCluster, runbookMultiplyOwned, nil},
	condition.TargetsDiffer:        {SeverityWarning, AboutCluster, runbookNodesDisagree, nil},
	condition.TargetsDuplicated:    {SeverityWarning, AboutComponent, runbookDuplicated, nil},
	condition.ScrapesSkipped:       {SeverityLost, AboutCluster, runbookSlotsMissed, nil},

	condition.InputUnreadable: {SeverityWarning, AboutComponent, runbookInputUnreadable, nil},
	condition.InputInvalid:    {SeverityNote, AboutComponent, runbookInputInvalid, nil},
	condition.InputLost:       {SeverityLost, AboutComponent, runbookInputLost, nil},
	condition.ReadingBehind:   {SeverityDelayed, AboutDelivery, runbookReadLag, nil},
	condition.ReadingPaused:   {SeverityDelayed, AboutComponent, runbookReadLag, nil},
	condition.StorageDamaged:  {SeverityLost, AboutComponent, runbookStorageDamaged, nil},
	condition.StorageFailing:  {SeverityWarning, AboutComponent, runbookStorageFailing, nil},

	condition.ComponentUnhealthy: {SeverityWarning, AboutComponent, runbookUnhealthy, nil},
	condition.ComponentExited:    {SeverityWarning, AboutComponent, runbookUnhealthy, nil},
	condition.NotConnected:       {SeverityNote, AboutComponent, runbookStopped, nil},
	condition.Remark:             {SeverityNote, AboutComponent, runbookRemark, nil},
	condition.VolumeCollapsed:    {SeverityNote, AboutComponent, runbookVolumeCollapsed, stops},
	condition.VolumeMultiplied:   {SeverityNote, AboutComponent, runbookVolumeMultiplied, nil},

	codeDropsAll: {SeverityLost, AboutComponent, runbookStopped, nil},
	codeIsCutOff: {SeverityLost, AboutComponent, runbookStopped, nil},
	codeIsSilent: {SeverityLost, AboutComponent, runbookStopped, healthFaults},

	condition.Code(accounting.IsDeadEnd): {SeverityWarning, AboutComponent, runbookStopped, nil},
	condition.Code(accounting.Fails):     {SeverityLost, AboutComponent, runbookDataFails, nil},
	condition.Code(accounting.Returns):   {SeverityDelayed, AboutComponent, runbookDataFails, nil},
	condition.Code(accounting.HasErrors): {SeverityWarning, AboutComponent, runbookDataFails, nil},
	condition.Code(accounting.Grows):     {SeverityWarning, AboutComponent, runbookDataFails, nil},
	condition.Code(accounting.IsDown):    {SeverityLost, AboutComponent, runbookDataFails, nil},
	condition.Code(accounting.IsLate):    {SeverityDelayed, AboutComponent, runbookDataFails, nil},
	condition.Code(accounting.Resets):    {SeverityWarning, AboutComponent, runbookDataFails, nil},

	condition.ReceiverRejects: {SeverityLost, AboutDelivery, bySignal, nil},
	condition.RepeatsRejected: {SeverityNote, AboutComponent, runbookRepeatsRejected, nil},
	condition.ReceiverFailing: {SeverityDelayed, AboutDelivery, bySignal, codes{condition.ReceiverRejects}},
	condition.TenantsFailing:  {SeverityDelayed, AboutDelivery, runbookTenantsFail, nil},
	condition.ItemsFailing:    {SeverityDelayed, AboutDelivery, bySignal, receiverFaults},
	condition.QueueBehind:     {SeverityDelayed, AboutDelivery, bySignal, sendingFaults},
	condition.QueueWaiting:    {SeverityDelayed, AboutDelivery, bySignal, peerFaults},
	condition.QueueRelayed:    {SeverityWarning, AboutDelivery, bySignal, nil},
	condition.QueueAbandoned:  {SeverityDelayed, AboutDelivery, runbookAbandoned, nil},
	condition.WriterBlocked:   {SeverityWarning, AboutComponent, runbookUnhealthy, queueFaults},
	condition.BacklogLost:     {SeverityLost, AboutDelivery, runbookStranded, nil},
	condition.BacklogRejected: {SeverityWarning, AboutComponent, runbookBacklogRejected, nil},
	codeDiscards:              {SeverityLost, AboutDelivery, bySignal, queueFaults},

	condition.ConfigRejected:     {SeverityWarning, AboutCluster, runbookLoadFailed, nil},
	condition.ConfigDrift:        {SeverityWarning, AboutCluster, runbookDrift, nil},
	condition.NodeGone:           {SeverityWarning, AboutCluster, runbookDeadNode, nil},
	condition.CrashLoop:          {SeverityWarning, AboutCluster, runbookCrashLoop, nil},
	condition.NodeSilent:         {SeverityWarning, AboutCluster, runbookSilent, nil},
	condition.HostWithoutPod:     {SeverityWarning, AboutCluster, runbookHostWithoutPod, nil},
	condition.NodeOutdated:       {SeverityWarning, AboutCluster, runbookOutdated, nil},
	condition.NodeFault:          {SeverityWarning, AboutCluster, runbookNodeFault, nil},
	condition.DiskFailing:        {SeverityWarning, AboutCluster, runbookDisk, nil},
	condition.NodeWithdrawn:      {SeverityWarning, AboutCluster, runbookMembership, nil},
	condition.CPUShortage:        {SeverityWarning, AboutCluster, runbookCPUShortage, nil},
	condition.NameConflict:       {SeverityWarning, AboutCluster, runbookMembership, nil},
	condition.ClockSkew:          {SeverityWarning, AboutCluster, runbookMembership, nil},
	condition.PeersMissing:       {SeverityWarning, AboutCluster, runbookMembership, codes{condition.NodeGone}},
	condition.AddressUnreachable: {SeverityWarning, AboutCluster, runbookMembership, nil},
	condition.ClusterTooSmall:    {SeverityWarning, AboutCluster, runbookTooSmall, nil},
	condition.LocationUnknown:    {SeverityWarning, AboutCluster, runbookMembership, nil},
	condition.SecretFailing:      {SeverityWarning, AboutCluster, runbookMembership, nil},
	condition.CertificateFailing: {SeverityWarning, AboutCluster, runbookMembership, nil},
	condition.PeerRejected:       {SeverityNote, AboutCluster, runbookPeerRejected, nil},
	condition.PeerRoutesOpen:     {SeverityNote, AboutCluster, runbookRoutesOpen, nil},
}

// ApplyRule returns p with the category and the runbook of its code, and with that code's severity
// unless p has one.
func ApplyRule(p Problem) Problem {
	r, isKnown := rules[p.Code]
	if !isKnown { // a newer peer has reported it
		r = rule{SeverityWarning, AboutComponent, runbookDataFails, nil}
	}

	p.Severity = cmp.Or(p.Severity, r.severity)
	p.About = r.about
	switch {
	case r.runbook != bySignal:
		p.Runbook = r.runbook
	case r.severity == SeverityLost:
		p.Runbook = findDeliveryRunbooks(p.Component).lost
	default:
		p.Runbook = findDeliveryRunbooks(p.Component).delayed
	}
	return p
}

// explains reports whether a fault with the code cause can lead to one with the code effect.
func explains(cause, effect condition.Code) bool {
	return cause != effect && slices.Contains(rules[effect].explainedBy, cause)
}

func (p Problem) isNote() bool { return p.Severity == SeverityNote }
