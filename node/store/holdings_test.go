package store_test

import (
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

func TestNewestHoldings(t *testing.T) {
	s, schema := storetest.Open(t, t.TempDir()), nodetest.ParseSchema(t, `{"name":"bought",
		"unit":"row","label":"item","columns":[{"name":"user","kind":"id","min":1,"max":9,"owner":true},
		{"name":"at","kind":"time"},{"name":"item","kind":"id","min":1,"max":9},
		{"name":"before","kind":"sequence","of":"item","by":"user","length":1,"max":9}]}`)
	if err := s.SetSchema(schema); err != nil {
		t.Fatal(err)
	}
	storetest.Import(t, s, store.Train, "user,at,item\n1,20,1\n1,40,2\n")
	storetest.Import(t, s, store.Held, "user,at,item\n1,10,3\n1,20,4\n")
	for limit, want := range map[int][]int32{0: {3, 1, 4, 2}, 3: {3, 4, 2}, 9: {3, 1, 4, 2}} {
		h, err := s.NewestHoldings(schema, limit)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := h.Complete(schemas.Row{1, 50, 0, 0}, 0); !slices.Equal(got, want) {
			t.Errorf("by %d rows: items %v, want %v", limit, got, want)
		}
	}
}
