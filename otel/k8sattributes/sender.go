package k8sattributes

import (
	"net/netip"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
)

const (
	// senderRule stands for the index of a rule in the keys by which an Isolation finds a sender.
	senderRule = -1

	// addressDelay is how long the kubelet may need to report the address of a running pod. It is usually
	// below 2 seconds, and SDKs give up after 10.
	addressDelay = 4 * time.Second

	// strangerExpiry is how long an address without a pod is remembered, so that its data does not wait again.
	strangerExpiry = 10 * time.Minute
)

func makeSenderKey(ip string) string { return makeLookupKey(senderRule, []string{ip}) }

// CheckSender reports whether a running pod has the address. If not, the result can still change until deadline,
// because a new pod can send before Kubernetes reports its address.
func (t *Table) CheckSender(sender netip.Addr, now time.Time) (isKnown bool, deadline time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	ip := sender.String()
	if p := t.byKey[makeSenderKey(ip)]; p != nil && p.isRunning() {
		return true, time.Time{}
	}

	if _, isStranger := t.strangers[ip]; !isStranger {
		t.strangers[ip] = now
	}
	return false, t.strangers[ip].Add(addressDelay)
}

// restrictLocked gives a resource the namespace of its sender, unless that is trusted. It returns the pod
// that may describe the resource: claimed, which the rules have found, only if it is in that namespace.
// The caller must hold mu.
func (t *Table) restrictLocked(resource pcommon.Map, sender netip.Addr, claimed *podInfo) *podInfo {
	source := t.byKey[makeSenderKey(sender.String())]
	if source != nil && !t.wanted.Isolation.Restricts(source.namespace) {
		return claimed
	}

	// A request can repeat a key, and Remove would leave the second one.
	resource.RemoveIf(func(name string, _ pcommon.Value) bool { return name == namespaceName })
	if source == nil {
		return nil
	}
	resource.PutStr(namespaceName, source.namespace)

	if claimed == nil || claimed.namespace != source.namespace {
		return nil
	}
	return claimed
}
