package mobile_test

import (
	"fmt"
	"testing"

	"choir.example/node/mobile"
)

func TestSetSchemaReadsYAMLAndJSONAlike(t *testing.T) {
	n, err := mobile.Open(fmt.Sprintf(`{"device": true, "dir": %q}`, t.TempDir()+"/node"))
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	const draft = "# draft\nname: s\nunit: row\nlabel: b\ncolumns:\n" +
		"  - {name: a, kind: id, hashed: true, max: 99}\n  - {name: b, kind: boolean}\n"
	const object = `{"name": "s", "unit": "row", "label": "b", "ignore": null, "columns": [
		{"name": "a", "kind": "id", "hashed": true, %s"max": 99}, {"name": "b", "kind": "boolean"}]}`
	for _, text := range []string{draft, fmt.Sprintf(object, ""), fmt.Sprintf(object, `"min": 1, `)} {
		if err := n.SetSchema(text); err != nil {
			t.Fatal(err)
		}
		if _, err := n.AddRows("s", `{"a": "tea", "b": true}`, ""); err != nil {
			t.Fatal(err)
		}
	}
	for _, text := range []string{"", "{", draft + "typo: 1", fmt.Sprintf(object, `"min": 2, `)} {
		if err := n.SetSchema(text); mobile.ErrorCode(err) != mobile.CodeInvalid {
			t.Errorf("%q: %v", text, err)
		}
	}
}
