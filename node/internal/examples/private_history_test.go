package examples

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// The extra user's row is the file's newest, so it makes the labels of all other users final. That
// changes their served features, but must not change what a private job reads.
func TestOneUserChangesNoOtherUsersHistory(t *testing.T) {
	const rows = 600
	own := nodetest.Payments(t, nodetest.PaymentHistory, `"labelDelay":"2d","history":{"by":["customer"]},`)
	inputs := func(extra string, batchRows int) (private, served [rows]string) {
		table, csv := storetest.Open(t, t.TempDir()), "n,customer,at,y\n"
		check(t, table.SetSchema(own))
		for n := range rows {
			csv += fmt.Sprintf("%d,c%d,2024-01-%02d,%t\n", n, n%50, 1+n/50, n%3 == 0)
			if n == rows/2 {
				storetest.Import(t, table, store.Train, csv+extra)
				csv = "n,customer,at,y\n"
			}
		}
		storetest.Import(t, table, store.Train, csv)
		r, err := poolOf(plenty).Round(table, own.WithoutKeys())
		check(t, err)
		defer r.Close()
		p, err := r.Private(fedavg.Privacy{User: "customer"}, nil)
		check(t, err)
		p.maxPerUser = batchRows
		check(t, eachUserWindow(p.users(1), func(batch []schemas.Row) {
			for _, row := range batch {
				if n := int(row[0]); n < rows {
					private[n] = fmt.Sprint(row)
					check(t, r.history.With(func(x *history.Index) { r.history.Fill(x, row) }))
					served[n] = fmt.Sprint(row)
				}
			}
		}))
		return private, served
	}
	alone, servedAlone := inputs("", 2*rows)
	for _, batchRows := range []int{2 * rows, 40} {
		private, served := inputs(strings.Repeat("999,other,2024-02-01,true\n", 60), batchRows)
		if private != alone || served == servedAlone {
			t.Errorf("batches of %d: the user must change served inputs only", batchRows)
		}
		if private != served || strings.Contains(private[rows-1], "NaN") {
			t.Errorf("batches of %d: trained on %s, served %s", batchRows, private[rows-1], served[rows-1])
		}
	}
}
