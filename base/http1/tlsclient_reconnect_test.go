package http1

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestANewGenerationLeavesABusyConnection(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Client", r.RemoteAddr)
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)

	var generation uint64
	template := server.Client().Transport.(*http.Transport)
	client := &http.Client{Transport: Reconnecting(template, func() uint64 { return generation })}
	connect := func() string {
		resp, err := client.Get(server.URL)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { resp.Body.Close() })
		return resp.Header.Get("Client")
	}

	first, second := connect(), connect()
	generation++
	third, fourth := connect(), connect()
	if first != second || second == third || third != fourth {
		t.Errorf("the requests came from %s, %s, %s and %s", first, second, third, fourth)
	}
}
