package skew

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
)

// misread returns the kind of a file's first finding that shows wrong inputs.
func misread(findings []Finding) string {
	if at := slices.IndexFunc(findings, Finding.Misread); at >= 0 {
		return findings[at].How
	}
	return ""
}

// setEvery changes a column in every nth row.
func setEvery(n, column int, value float64) func(int, schemas.Row) {
	return func(i int, r schemas.Row) {
		if i%n == 0 {
			r[column] = value
		}
	}
}

func TestWrongInputsDifferFromSegments(t *testing.T) {
	nan := math.NaN()
	scale := func(by float64) func(int, schemas.Row) {
		return func(_ int, r schemas.Row) { r[km] *= by }
	}
	for _, inputs := range []string{schemas.InputsStandard, schemas.InputsPiecewise} {
		m := trained(t, inputs)
		for name, c := range map[string]struct {
			rows     int
			change   func(int, schemas.Row)
			replaced Replaced
			want     string
		}{
			"half clipped":        {200, setEvery(2, km, 1e5), Replaced{"km": .5}, Clipped},
			"few clipped":         {200, setEvery(20, km, 1e5), Replaced{"km": .05}, ""},
			"small file, clipped": {8, set(km, 1e5), Replaced{"km": 1}, Clipped},
			"at the maximum":      {200, set(refund, 100), nil, ""},
			"unimportant clipped": {200, set(noise, 1000), Replaced{"noise": 1}, ""},
			"half unknown":        {200, setEvery(2, status, nan), Replaced{"status": .5}, Unknown},
			"half empty":          {200, setEvery(2, status, nan), nil, ""},
			"absent":              {8, set(km, nan), Replaced{"km": 1}, Missing},
			"usually absent":      {200, set(coupon, nan), Replaced{"coupon": 1}, ""},
			"larger unit":         {200, scale(.01), nil, Unit},
			"smaller unit":        {200, scale(100), nil, Unit},
			"never zero":          {200, set(km, 0), nil, Unseen},
			"only late":           {200, set(late, 1), nil, ""},
			"only far":            {200, func(i int, r schemas.Row) { r[km] = float64(147 + i%3) }, nil, ""},
			"only near":           {200, func(i int, r schemas.Row) { r[km] = float64(50 + i%3) }, nil, ""},
			"only refunds": {200, func(i int, r schemas.Row) { r[refund] = float64(50 + i%50) },
				nil, ""},
			"no rows": {0, nil, Replaced{"km": 1}, ""},
		} {
			rng := rand.New(rand.NewPCG(1, 8))
			rows := deliveries(rng, 0, 31, c.rows)
			for i, r := range rows {
				c.change(i, r)
			}
			s := NewSampler(m.Schema)
			s.Add(rows)
			for _, own := range [][]schemas.Row{nil, history(rng, 0)} {
				found := CheckFile(m, m.Predictor(), s.Sample(), c.replaced,
					func() []schemas.Row { return own })
				if got := misread(found); got != c.want {
					t.Errorf("%s, %s, %d own rows: %q, want %q", inputs, name, len(own), got, c.want)
				}
			}
		}
	}
}

func TestOwnRowsExplainClippedValues(t *testing.T) {
	m := trained(t, schemas.InputsPiecewise)
	own := history(rand.New(rand.NewPCG(1, 9)), 0)
	for i, r := range own {
		setEvery(2, km, 1e5)(i, r)
	}
	s := NewSampler(m.Schema)
	s.Add(own)
	found := CheckFile(m, m.Predictor(), s.Sample(), Replaced{"km": .5},
		func() []schemas.Row { return own })
	if found != nil {
		t.Error(found)
	}
}
