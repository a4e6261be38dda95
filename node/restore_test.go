package node

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

func TestRestoredRowsAreNotLive(t *testing.T) {
	withGrocer(t, nil, func(t *testing.T, old *grocer) {
		s := nodetest.Payments(t, `"kind":"boolean"`, `"kind":"numeric","max":999`)
		start := time.Now().AddDate(0, 0, -400)
		addDays := func(g *grocer, from, to int) *store.Store {
			table := fedtest.Must(g.Tables().SetSchema("", s))
			g.addLines(table, "n,customer,at,y,terminal", from, to, func(i int) string {
				return fmt.Sprintf("%d,c,%s,%d,t", i, start.AddDate(0, 0, i).Format(time.DateOnly), i%7)
			})
			return table
		}
		baskets := old.trained(100)
		rows := fedtest.Must(addDays(old, 0, 100).RowsAs(s.WithoutKeys(), store.Train))
		var backup bytes.Buffer
		err := old.Tables().Backup(t.Context(), "", &backup, seal.Lock{Passphrase: "p", Work: 1})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)

		g := &grocer{t: t, Node: newTestFederation(t, "test").node(t.TempDir(),
			func(c *Config, _ *Deps) { c.InProcess = true }, "c1")}
		fedtest.Must(g.Tables().SetSchema("", old.schema(200)))
		fedtest.Must(g.Tables().SetSchema("", s))
		g.serve(baskets, 1)
		g.serveConstant(s.WithoutKeys(), rows, 1)
		// Only the store sees this restore, as on a stopped node.
		fedtest.Must(g.Tables().Restore(t.Context(), "", &backup, seal.Unlock{Passphrase: "p"}))
		g.live.Refresh(t.Context())
		for _, name := range []string{"item", "y"} {
			if later := g.live.Later(name); later != nil {
				t.Errorf("%s: %v", name, later)
			}
		}
		addDays(g, 100, 160)
		if h, test := g.compareSample(); h.Live.Headline.Rows != 60 || len(test.Rows) != 60 {
			t.Errorf("%v, and %d test rows; want the 60 new rows", h.Live.Headline, len(test.Rows))
		}
	})
}
