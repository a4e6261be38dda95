package internal_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/drift"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
)

const (
	amount = iota
	paid
	weather
	sale
	returned
)

func shopSchema(t *testing.T) *schemas.Schema {
	return nodetest.ParseSchema(t, `{"name":"orders","unit":"row","label":"returned","columns":[
		{"name":"amount","kind":"numeric","max":100000},
		{"name":"paid","kind":"category","categories":["card","cash","wallet","voucher"]},
		{"name":"weather","kind":"numeric","min":-30,"max":50},
		{"name":"sale","kind":"boolean"},{"name":"returned","kind":"boolean"}]}`)
}

// driftOrders returns one day's rows. The weather is seasonal, and every sixth day has a sale.
func driftOrders(rng *rand.Rand, day, n int) (rows []schemas.Row) {
	degrees := math.Round(10 + 10*math.Sin(float64(day)/58) + 3*rng.NormFloat64())
	for range n {
		rows = append(rows, schemas.Row{math.Round(math.Exp(3.5 + rng.NormFloat64())),
			float64(rng.IntN(3)),
			degrees, float64(day % 6 / 5), float64(rng.IntN(5) / 4)})
	}
	return rows
}

// referenceOf returns the drift reference of a node that holds all[:own] of a federation's rows.
func referenceOf(t *testing.T, s *schemas.Schema, all []schemas.Row, own int) *drift.Reference {
	stats, err := schemas.NewStatistics(s, schemas.Collect(s, all))
	if err != nil {
		t.Fatal(err)
	}
	b := drift.NewBuilder(stats, own)
	for _, row := range all[:own] {
		if b.Wants() {
			b.Add(row)
		}
	}
	return b.Reference()
}

func compare(r *drift.Reference, rows []schemas.Row, odd ...float64) []drift.Column {
	s := drift.Sample{Invalid: append(odd, make([]float64, 5)...), Enough: true}
	for _, row := range rows {
		s.Values = append(s.Values, row...)
	}
	return r.Compare(&s, false)
}

func TestSeasonsAndSalesAreNoDrift(t *testing.T) {
	tier.Long.Require(t)
	rng := rand.New(rand.NewPCG(1, 1))
	var past []schemas.Row
	for day := range 300 {
		today := driftOrders(rng, day, 50+day%3*40)
		if day >= 30 {
			for _, c := range compare(referenceOf(t, shopSchema(t), past, len(past)), today) {
				if c.How != "" {
					t.Errorf("day %d: %+v", day, c)
				}
			}
		}
		past = append(past, today...)
	}
}

func TestTheDaysOwnValuesAreNoDriftInAShuffledTable(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	var past []schemas.Row
	for day := range 365 {
		past = append(past, driftOrders(rng, day, 20)...)
	}
	rng.Shuffle(len(past), func(i, k int) { past[i], past[k] = past[k], past[i] })
	r := referenceOf(t, shopSchema(t), past, len(past))
	for day := range 12 {
		for _, c := range compare(r, driftOrders(rng, day, 80)) {
			if c.How != "" {
				t.Errorf("day %d: %+v", day, c)
			}
		}
	}
}

func TestFaultsOfAColumnAreNamed(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var past []schemas.Row
	for day := range 100 {
		past = append(past, driftOrders(rng, day, 100)...)
	}
	for _, c := range []struct {
		column  int
		change  func(float64) float64
		odd     float64
		how     string
		foreign bool // the federation's statistics reveal the change too
	}{
		{amount, func(x float64) float64 { return 100 * x }, 0, "higher", true},
		{amount, func(x float64) float64 { return 7 * x }, 0, "higher", false},
		{amount, func(x float64) float64 { return x / 100 }, 0, "lower", false},
		{amount, func(float64) float64 { return math.NaN() }, 0, "missing", true},
		{paid, func(float64) float64 { return math.NaN() }, 1, "unknown", true},
		{paid, func(float64) float64 { return 3 }, 0, "shares", true},
		{weather, func(float64) float64 { return math.NaN() }, 0, "missing", true},
		{returned, func(float64) float64 { return 0 }, 0, "shares", false},
		{returned, func(float64) float64 { return 1 }, 0, "shares", false},
	} {
		today := driftOrders(rng, 50, 60)
		for _, row := range today {
			row[c.column] = c.change(row[c.column])
		}
		for _, own := range []int{len(past), 0} {
			r := referenceOf(t, shopSchema(t), past, own)
			got := compare(r, today, 0, c.odd)[c.column]
			if got.How != c.how && (own > 0 || c.foreign) || got.Unknown != c.odd {
				t.Errorf("%d own rows: %+v, want %s", own, got, c.how)
			}
		}
	}
}

// Of the values 0 to 99, only those from 30 up remain, so 30% of the distribution would have to
// move.
func TestDriftIsTheShareThatWouldHaveToMove(t *testing.T) {
	var past, today []schemas.Row
	for i := range 1000 {
		row := schemas.Row{float64(i * 37 % 100), float64(i % 2), 0, 0, 0}
		past = append(past, row)
		if row[amount] >= 30 {
			today = append(today, schemas.Row{row[amount], 0, 0, 0, 0})
		}
	}
	got := compare(referenceOf(t, shopSchema(t), past, len(past)), today)
	if math.Abs(got[amount].Drift-.3) > .02 || got[paid].Drift != .5 || got[weather].Drift != 0 {
		t.Errorf("%+v", got)
	}
}
