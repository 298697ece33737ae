package k8sattributes

import (
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/divvy-collector/divvy/kube"
)

func newIsolatedTable() *Table {
	return NewTable(Wanted{
		Metadata:  []string{namespaceName, podName},
		Rules:     []Rule{{{Name: podUID}}, {{Name: podIP}}, {{Connection: true}}},
		Isolation: kube.Isolation{Enabled: true, Trusted: []string{"monitoring"}},
	})
}

func newPodIn(namespace, uid, ip string) *corev1.Pod {
	p := newWebPod(uid, ip)
	p.Namespace = namespace
	p.Name = uid
	return p
}

func TestSenderCannotChooseItsNamespace(t *testing.T) {
	table := newIsolatedTable()
	web := newPodIn("shop", "web", "10.0.0.1")
	web.Annotations[ignoreAnnotation] = "true"
	ended := newPodIn("shop", "ended", "10.0.0.3")
	ended.Status.Phase = corev1.PodSucceeded

	table.Put(web)
	table.Put(newPodIn("shop", "cart", "10.0.0.2"))
	table.Put(newPodIn("bank", "ledger", "10.0.0.3"))
	table.Put(newPodIn("monitoring", "gateway", "10.0.0.4"))
	table.Put(ended)

	f := func(sender, want string, pairs ...string) {
		t.Helper()
		m := newResource(pairs...)
		table.Annotate(m, netip.MustParseAddr(sender))
		if got := getAttribute(m, namespaceName) + "/" + getAttribute(m, podName); got != want {
			t.Errorf("%v from %s belongs to %s; want %s", pairs, sender, got, want)
		}
	}
	f("10.0.0.1", "shop/web")
	f("10.0.0.1", "shop/web", namespaceName, "bank")
	f("10.0.0.1", "shop/", podUID, "ledger")
	f("10.0.0.1", "shop/", podIP, "10.0.0.3")
	f("10.0.0.1", "shop/cart", podUID, "cart")
	f("10.0.0.3", "bank/ledger")
	f("10.0.0.4", "bank/ledger", podUID, "ledger")
	f("10.0.0.9", "/", namespaceName, "bank", podUID, "ledger")
}

func TestOnlyTheFirstDataOfAnUnknownAddressWaits(t *testing.T) {
	table := newIsolatedTable()
	start := time.Unix(1000, 0)
	f := func(now time.Time, wantKnown bool, wantDeadline time.Time) {
		t.Helper()
		isKnown, deadline := table.CheckSender(netip.MustParseAddr("10.0.0.1"), now)
		if isKnown != wantKnown || !deadline.Equal(wantDeadline) {
			t.Errorf("got %t, %s; want %t, %s", isKnown, deadline, wantKnown, wantDeadline)
		}
	}
	f(start, false, start.Add(addressDelay))
	f(start.Add(time.Minute), false, start.Add(addressDelay))

	table.Put(newPodIn("shop", "web", "10.0.0.1"))
	f(start.Add(time.Minute), true, time.Time{})

	// The address may already belong to a pod of another namespace.
	later := start.Add(2 * time.Minute)
	table.Remove("web", later)
	f(later, false, later.Add(addressDelay))
}
