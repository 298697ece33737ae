package kubeevents

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// parseClock returns a time of day on a fixed date.
func parseClock(clock string) time.Time {
	t, err := time.Parse(time.RFC3339Nano, "2026-12-22T"+clock+"Z")
	if err != nil {
		panic(err)
	}
	return t
}

// The lines match Alloy's byte for byte.
func TestLinesMatchAlloy(t *testing.T) {
	f := func(e *corev1.Event, logfmt, json string) {
		t.Helper()
		if got := string(appendLogfmt(nil, e)); got != logfmt {
			t.Errorf("got  %s\nwant %s", got, logfmt)
		}
		if got := string(appendJSON(nil, e)); got != json {
			t.Errorf("got  %s\nwant %s", got, json)
		}
	}
	f(&corev1.Event{
		Namespace: "shop", Name: "web-1.17", ResourceVersion: "161706",
		InvolvedObject:      corev1.ObjectReference{Kind: "Pod", Namespace: "shop", Name: "web-1", APIVersion: "v1", ResourceVersion: "161557"},
		ReportingController: "kubelet", ReportingInstance: "worker-2", Source: corev1.EventSource{Component: "kubelet", Host: "worker-2"},
		Reason: "Failed", Type: "Warning", Count: 3, Message: "Failed to pull image \"shop/web:<none>\":\tnot found",
	},
		`name=web-1 kind=Pod objectAPIversion=v1 objectRV=161557 eventRV=161706 reportinginstance=worker-2 reportingcontroller=kubelet sourcecomponent=kubelet sourcehost=worker-2 reason=Failed type=Warning count=3 msg="Failed to pull image \"shop/web:<none>\":\tnot found" `,
		`{"count":3,"eventRV":"161706","kind":"Pod","msg":"Failed to pull image \"shop/web:\u003cnone\u003e\":\tnot found","name":"web-1","objectAPIversion":"v1","objectRV":"161557","reason":"Failed","reportingcontroller":"kubelet","reportinginstance":"worker-2","sourcecomponent":"kubelet","sourcehost":"worker-2","type":"Warning"}`)
	f(&corev1.Event{Action: "Resource Passed"}, `name= action=Resource Passed msg="" `, `{"action":"Resource Passed","msg":"","name":""}`)
}

func TestTimestampIsLastOccurrence(t *testing.T) {
	f := func(want string, e corev1.Event) {
		t.Helper()
		if got := timeOf(&e); !got.Equal(parseClock(want)) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	second, micro := func(s string) metav1.Time { return metav1.NewTime(parseClock(s)) }, func(s string) metav1.MicroTime { return metav1.NewMicroTime(parseClock(s)) }
	f("10:00:05", corev1.Event{FirstTimestamp: second("10:00:01"), LastTimestamp: second("10:00:05"), EventTime: micro("10:00:05.5")})
	f("10:00:01.5", corev1.Event{EventTime: micro("10:00:01.5"), CreationTimestamp: second("10:00:02")})
	f("10:40:00.25", corev1.Event{EventTime: micro("10:00:01.5"), Series: &corev1.EventSeries{Count: 9, LastObservedTime: micro("10:40:00.25")}})
	f("10:00:02", corev1.Event{CreationTimestamp: second("10:00:02")})
}

func TestCursorDetectsNewEvents(t *testing.T) {
	f := func(c cursor, version uint64, clock string, want bool) {
		t.Helper()
		if got := c.isNew(event{version: version, time: parseClock(clock)}); got != want {
			t.Errorf("%s: isNew(version %d at %s) = %t", c.encode(), version, clock, got)
		}
	}
	f(cursor{}, 1, "00:00:00", true)
	f(cursor{Version: 7, Time: parseClock("10:00:00")}, 7, "11:00:00", false)
	f(cursor{Version: 7, Time: parseClock("10:00:00")}, 8, "09:00:00", true)
	f(cursor{Time: parseClock("10:00:00.7")}, 8, "10:00:00", true)
	f(cursor{Time: parseClock("10:00:00.7")}, 8, "09:59:59", false)
}

func TestCursorRoundTrip(t *testing.T) {
	f := func(c cursor, text string) {
		t.Helper()
		if got := string(c.encode()); got != text || decodeCursor([]byte(text)) != c {
			t.Errorf("%s is read as %+v; want %s", got, decodeCursor([]byte(text)), text)
		}
	}
	f(cursor{Version: 1<<64 - 1, Time: parseClock("10:00:00.5")}, `{"resourceVersion":"18446744073709551615","time":"2026-12-22T10:00:00.5Z"}`)
	f(cursor{}, `{}`)
	for _, text := range []string{"", "{", `{"resourceVersion":7}`, `{"resourceVersion":"x"}`} {
		if c := decodeCursor([]byte(text)); c != (cursor{}) {
			t.Errorf("%q is read as %+v", text, c)
		}
	}
	if c := decodeCursor([]byte(`{"resourceVersion":"7","more":[1]}`)); c.Version != 7 {
		t.Errorf("a newer version is read as %+v", c)
	}
}

func TestEventCannotNameAnotherNamespace(t *testing.T) {
	f := func(ofObject, want string) {
		t.Helper()
		e := &corev1.Event{Namespace: "shop", ResourceVersion: "1", InvolvedObject: corev1.ObjectReference{Namespace: ofObject}}
		if got, err := convertEvent(e, false); err != nil || got.namespace != want {
			t.Errorf("an object in %q gives %q, %v; want %q", ofObject, got.namespace, err, want)
		}
	}
	f("bank", "shop")
	f("", "")
}
