package samples

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

// These are the two splits on which the other recommenders in docs/explanation/measurements.md were
// evaluated. Each digest is computed over one line per customer, with ids starting at 0.
func TestSplitsOfPurchases(t *testing.T) {
	tier.Long.Require(t)
	p, err := ReadPurchases()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, digest string
		h            *datasets.Histories
	}{{"item", "1fc7096bd16d0ef9", p.NextItem()}, {"visit", "b5640bcc379f0d1c", p.NextVisit()}} {
		var b []byte
		for u, items := range c.h.Train {
			b = append(b, c.name...)
			for _, id := range append([]int32{c.h.User[u], c.h.Test[u], c.h.Validation[u]}, items...) {
				b = fmt.Append(b, " ", id-1)
			}
			b = append(b, '\n')
		}
		if got := fmt.Sprintf("%.8x", sha256.Sum256(b)); got != c.digest {
			t.Errorf("next %s: digest %s, want %s", c.name, got, c.digest)
		}
	}
}

// Holdings go further back than a history, and rows with the same time keep their order.
func TestHoldingsBeforeRows(t *testing.T) {
	schema := (&Purchases{Items: make([]string, 9)}).Schema(1)
	rows := []schemas.Row{{1, 20, 7, 0}, {1, 20, 5, 0}, {2, 5, 9, 0}, {1, 10, 3, 0}, {1, 30, 7, 0}}
	got := fmt.Sprint(schemas.NewHoldings(schema, rows).Before(rows))
	if want := "[[3] [3 7] [] [] [3 7 5]]"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
