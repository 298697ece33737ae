package condition

// The table in docs/data-flow.md says when each code is reported. The values of accounting.Kind are
// codes too.

// Codes of components and their configuration.
const (
	ComponentUnhealthy Code = "component-unhealthy"
	ComponentExited    Code = "component-exited"
	WriterBlocked      Code = "writer-blocked" // the component is unhealthy only because of its receiver
	NotConnected       Code = "not-connected"
	Remark             Code = "remark"
	ConfigRejected     Code = "config-rejected"
	ConfigDrift        Code = "config-drift"
	ReadingBehind      Code = "reading-behind"
	ReadingPaused      Code = "reading-paused"
	VolumeCollapsed    Code = "volume-collapsed"
	VolumeMultiplied   Code = "volume-multiplied"
)

// Codes of targets.
const (
	TargetsDown          Code = "targets-down"
	TargetsUnowned       Code = "targets-unowned"
	TargetsMultiplyOwned Code = "targets-multiply-owned"
	TargetsDiffer        Code = "targets-differ"
	TargetsDuplicated    Code = "targets-duplicated"
	TargetSetAside       Code = "target-set-aside"
	JobLost              Code = "job-lost"
	JobChanged           Code = "job-changed"
	ScrapesSkipped       Code = "scrapes-skipped"
)

// Codes of delivery.
const (
	ReceiverRejects Code = "receiver-rejects"
	RepeatsRejected Code = "repeats-rejected"
	ReceiverFailing Code = "receiver-failing"
	TenantsFailing  Code = "tenants-failing"
	ItemsFailing    Code = "items-failing"
	QueueBehind     Code = "queue-behind"
	QueueWaiting    Code = "queue-waiting"
	QueueRelayed    Code = "queue-relayed"
	QueueAbandoned  Code = "queue-abandoned"
	DiskFailing     Code = "disk-failing"
	BacklogLost     Code = "backlog-lost"
	BacklogRejected Code = "backlog-rejected"
)

// Codes of the cluster.
const (
	NodeGone           Code = "node-gone"
	CrashLoop          Code = "crash-loop"
	NodeSilent         Code = "node-silent"
	HostWithoutPod     Code = "host-without-pod"
	NodeOutdated       Code = "node-outdated"
	NodeFault          Code = "node-fault"
	NodeWithdrawn      Code = "node-withdrawn"
	CPUShortage        Code = "cpu-shortage"
	NameConflict       Code = "name-conflict"
	ClockSkew          Code = "clock-skew"
	PeersMissing       Code = "peers-missing"
	AddressUnreachable Code = "address-unreachable"
	ClusterTooSmall    Code = "cluster-too-small"
	LocationUnknown    Code = "location-unknown"
	SecretFailing      Code = "secret-failing"
	CertificateFailing Code = "certificate-failing"
	PeerRejected       Code = "peer-rejected"
	PeerRoutesOpen     Code = "peer-routes-open"
)
