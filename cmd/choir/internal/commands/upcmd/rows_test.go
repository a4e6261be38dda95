package upcmd

import (
	"testing"

	"choir.example/model/data"
)

func TestAsIsVouchesForOneFile(t *testing.T) {
	asIs := data.Options{AsIs: true}
	for name, c := range map[string]struct {
		had  loaded
		want bool
	}{
		"the first file":        {loaded{}, true},
		"the same file":         {loaded{Rows: "this", Read: asIs}, true},
		"a later file":          {loaded{Rows: "earlier", Read: asIs}, false},
		"written for this file": {loaded{Rows: "earlier"}, true},
	} {
		if got := c.had.optionsFor("this", asIs).AsIs; got != c.want {
			t.Errorf("%s: as_is is %t", name, got)
		}
	}
}
