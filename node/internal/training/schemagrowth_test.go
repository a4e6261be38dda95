package training

import (
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/protect"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/policy"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// A shop with its own draft schema sends bit-identical updates to a shop that uses the job's
// schema.
func TestNodesThatHaveGrownApartSendTheSame(t *testing.T) {
	t.Parallel()
	usual, apart := newPrivateTrainer(t, 0, .5), newPrivateTrainer(t, 0, .5)
	for _, b := range []*privateTrainer{usual, apart} {
		_, err := b.store.Delete(b.store.List()[0].ID)
		b.ok(err)
	}
	apart.ok(apart.store.SetSchema(nodetest.ParseSchema(t, `{"name":"toy","unit":"row","label":"y",
		"grow":true,"columns":[{"name":"y","kind":"boolean"},{"name":"member","kind":"boolean"},
		{"name":"colour","kind":"category","categories":["Blue"]},{"name":"rain","kind":"boolean"},
		{"name":"income","kind":"numeric","max":10},{"name":"age","kind":"numeric","max":20}]}`)))
	storetest.Import(t, usual.store, store.Train, nodetest.CSV(300)+"120,1000000,,1,1\n")
	storetest.Import(t, apart.store, store.Train,
		strings.ReplaceAll(nodetest.CSV(300), "red", "RED")+"500,3000000,pink,1,1\n")
	var sent [2]string
	for i, b := range []*privateTrainer{usual, apart} {
		b.Rand = protect.Seeded(1, "node")
		sent[i] = bytesOf(b.do(b.round(0, 0))) + bytesOf(b.do(b.round(1, 0))) +
			bytesOf(b.do(b.task(nil)))
	}
	if sent[0] != sent[1] {
		t.Error("the updates differ")
	}
}

// Schema growth does not exclude a node with pinned peers from any job, and gives a coordinator no
// new way to count its rows.
func TestPinsAndGrowth(t *testing.T) {
	t.Parallel()
	job := func(edit func(colour *schemas.Column)) *schemas.Schema {
		s := nodetest.Schema(t)
		s.Label = "colour"
		edit(&s.Columns[2])
		return s
	}
	first := job(func(*schemas.Column) {})
	own := *first
	own.Grow = true
	table, pins := storetest.Open(t, t.TempDir()), policy.Rules{Peers: "peers.txt"}
	if err := table.SetSchema(&own); err != nil {
		t.Fatal(err)
	}
	storetest.Import(t, table, store.Train, nodetest.Header+"500,1,pink,1,1\n")
	others := job(func(c *schemas.Column) { c.Categories = append(c.Categories, "teal") })
	others.Columns[0].Max = 50
	for _, s := range []*schemas.Schema{first, others} {
		if err := pins.AllowsSchema(table, s); err != nil {
			t.Error(err)
		}
	}
	fewer := job(func(c *schemas.Column) { c.Categories = []string{"red", "a", "b", "c", "d"} })
	required := job(func(*schemas.Column) {})
	required.Columns[0].Required = true
	for _, s := range []*schemas.Schema{fewer, required} {
		nodetest.WantError(t, pins.AllowsSchema(table, s), "narrower")
	}
}
