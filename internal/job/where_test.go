package job

import (
	"strings"
	"testing"
)

func TestParseWhere(t *testing.T) {
	for text, want := range map[string]string{
		"":                                   "",
		"region in [1, 2]":                   "region:1|2",
		"region in[north]":                   "region:north",
		"tier = gold":                        "tier:gold",
		"region in [1,2] and tier=gold":      "region:1|2 tier:gold",
		"region is 1":                        "error",
		"region in []":                       "error",
		"region in [1,]":                     "error",
		"region in [1] or tier = gold":       "error",
		"region in [1] and":                  "error",
		"region in [[1]]":                    "error",
		"in [1]":                             "error",
		"region = a b":                       "error",
		"region in [1] and region in [2, 3]": "region:1 region:2|3",
	} {
		got, err := parseWhere(text)
		var parts []string
		for _, m := range got {
			parts = append(parts, m.Label+":"+strings.Join(m.Values, "|"))
		}
		if said := strings.Join(parts, " "); (want == "error") != (err != nil) || err == nil &&
			said != want {
			t.Errorf("%q: %q, %v, want %q", text, said, err, want)
		}
	}
}
