package tableoffers

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

func TestOffersOfEventLogs(t *testing.T) {
	log := func(columns, by string) *schemas.Schema {
		s := &schemas.Schema{}
		err := json.Unmarshal([]byte(`{"name":"log","unit":"row","label":"i","baskets":true,
			"grow":true,"columns":[{"name":"t","kind":"time"},
			{"name":"u","owner":true},{"name":"i","kind":"id","categories":["a","b"]},`+columns+`
			{"name":"h","kind":"sequence","length":2,"max":2,"of":"i","by":"`+by+`"}]}`), s)
		if err != nil {
			t.Fatal(err)
		}
		s.Complete()
		return s
	}
	const event = `{"name":"e","event":true,"categories":["view"],"purchase":["buy"]},`
	purchases, events := log("", "u"), log(event, "u")
	full := log(event+`{"name":"s","session":true},{"name":"q","search":true},`, "s")
	for _, c := range []struct {
		own, offered *schemas.Schema
		want         []string
	}{
		{nil, full, []string{"session: stores", "category, event", "search: stores"}},
		{events, log(strings.Replace(event, "buy", "order", 1), "u"), nil},
		{purchases, events, []string{"the job expects an event log"}},
		{events, purchases, []string{"it is an event log"}},
	} {
		tables := storetest.Tables(t, t.TempDir())
		if c.own != nil {
			if _, err := tables.SetSchema("", c.own); err != nil {
				t.Fatal(err)
			}
			if c.offered.Covers(c.own) != (c.want == nil) {
				t.Errorf("%q: wrong about the extension", c.want)
			}
		}
		changes := Changes([]*choirv1.TableOffer{offerOf(c.offered)}, tables,
			func(*store.Store, *schemas.Schema) error { return nil })
		if c.want == nil && len(changes) > 0 {
			t.Errorf("got %+v, want no change", changes)
		}
		for _, want := range c.want {
			if !strings.Contains(fmt.Sprint(changes), want) {
				t.Errorf("got %+v, want %q", changes, want)
			}
		}
	}
}
