package upcmd

import (
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/localnode"
)

func TestTermsAndExampleOfAnEventLog(t *testing.T) {
	j := invitedJob{Schema: `name: t
unit: row
label: sku
baskets: true
columns:
- {name: at, kind: time, required: true}
- {name: visit, session: true}
- {name: who, owner: true}
- {name: did, event: true, categories: [buy, cart, view, wish], purchase: [buy]}
- {name: sku, kind: id, categories: [a, b]}
- {name: words, search: true}
- {name: past, kind: sequence, length: 5, max: 2, of: sku, by: visit}`}
	s, err := invitation{invitedJob: j}.statement()
	if err != nil {
		t.Fatal(err)
	}
	table, _ := j.table()
	text := s.String() + postEventCommand(localnode.File{}, table)
	for _, want := range []string{"actions (from at, visit, who, did, sku)",
		"stay on the node (from sku, words)", "no search term",
		`-d '{"did":"view","sku":"a","visit":"example"}'`, "/v2/tables/t/rows"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in\n%s", want, text)
		}
	}
}
