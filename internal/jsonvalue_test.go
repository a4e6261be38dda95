package internal_test

import (
	"encoding/json"
	"testing"

	"choir.example/internal/encoding/jsonvalue"
)

func TestTextsComeBack(t *testing.T) {
	for _, text := range []string{"", "a<b", `"`, `\`, "\n", "退款"} {
		var got string
		b := jsonvalue.AppendString([]byte("x"), text)
		if err := json.Unmarshal(b[1:], &got); err != nil || got != text || b[0] != 'x' {
			t.Errorf("%q became %s (%v)", text, b, err)
		}
	}
}
