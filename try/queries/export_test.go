package queries

import "testing"

func TestErrorsInPlaceOfAnExportAreRecognised(t *testing.T) {
	f := func(name, text string, want bool) {
		t.Helper()
		documents, _ := decodeDocuments(text)
		if got := (part{name: name}).isFailedExport(text, documents); got != want {
			t.Errorf("%s with %q: got %t", name, text, got)
		}
	}

	f("a.json", "", true)
	f("a.json", `{"panels": [`, true)
	f("a.json", "RBAC: access denied", true)
	f("a.json", `{"error": {"code": 403}}`, true)
	f("a.json", `{"dashboard": null}`, true)
	f("a.yaml", "Error from server (Forbidden): no", true)
	f("a.yaml", "kind: Service", false)
}
