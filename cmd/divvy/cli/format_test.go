package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// Formatting is idempotent for any input.
func FuzzFormat(f *testing.F) {
	for _, text := range []string{
		"a \"b\" {\n\tx = [\n\t]\n\tlonger_name = 1\n}\n",
		"a \"b\" {\n\tx = {\n\t}\n\tlonger_name = f(\n1)\n}\n",
		"a \"b\" { // c\n\tx = [ // d\n\t1, /* e */\n2]\n}\n// f\n",
		"a \"b\" {\n\tx = {\"k\" = 1, long = [1,\n2], // c\n\n\"z\" = `\n\n`}\n}",
	} {
		f.Add([]byte(text))
	}
	files, err := filepath.Glob("../../../examples/*.alloy")
	if err != nil {
		f.Fatal(err)
	}
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		once, err := format("a", text)
		if err != nil {
			return
		}
		if twice, err := format("a", once); err != nil || !bytes.Equal(once, twice) {
			t.Errorf("formatting\n%s\nagain gives (%v)\n%s", once, err, twice)
		}
	})
}
