package internal_test

import (
	"encoding/json"
	"slices"
	"testing"

	"choir.example/internal/predict/scoring"
)

func FuzzTextsDecodeAsStrings(f *testing.F) {
	for _, list := range []string{`["a","","b c"]`, `[""]`, `[]`, `null`, `[",",""]`,
		`["a", ",", "b"]`,
		`["a\",\"b"]`, `["\u00e9"]`, "[\"\xff\"]", `["a",1,"b"]`, `["a",null,"b"]`, `["a",["b"],"c"]`} {
		f.Add([]byte(list))
	}
	f.Fuzz(func(t *testing.T, list []byte) {
		var got scoring.Texts
		var want []string
		err, wantErr := json.Unmarshal(list, &got), json.Unmarshal(list, &want)
		if (err == nil) != (wantErr == nil) || err == nil && !slices.Equal(got, want) {
			t.Errorf("%s gave %q, %v; want %q, %v", list, got, err, want, wantErr)
		}
	})
}
