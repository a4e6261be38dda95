package skew

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// Offsets in a row.
const (
	at = iota
	weekday
	order
	shop
	sale
	late
	gift
	status
	coupon
	km
	refund
	noise
	note
	days
)

const schemaText = `{"name":"deliveries","unit":"row","label":"days","columns":[
	{"name":"at","kind":"time"},
	{"name":"weekday","kind":"category","of":"at","part":"weekday",
		"categories":["monday","tuesday","wednesday","thursday","friday","saturday","sunday"]},
	{"name":"order","kind":"id","min":1,"max":1000000,"owner":true,"group":true},
	{"name":"shop","kind":"category","categories":["a","b","c"]},
	{"name":"sale","kind":"boolean"},{"name":"late","kind":"boolean"},{"name":"gift","kind":"boolean"},
	{"name":"status","kind":"category","categories":["pending","sent","returned"]},
	{"name":"coupon","kind":"numeric","max":10},{"name":"km","kind":"numeric","max":100000},
	{"name":"refund","kind":"numeric","max":100},{"name":"noise","kind":"numeric","max":1000},
	{"name":"note","kind":"text","length":1,"buckets":2,"words":1},
	{"name":"days","kind":"numeric","min":-100,"max":100}]}`

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// deliveries returns one day's rows of one shop. Of the label's variance, late explains 40 %, gift
// and noise nothing, and each other input 4 to 10 %. Most rows have no coupon, and hardly any is
// pending.
func deliveries(rng *rand.Rand, of, day, n int) (rows []schemas.Row) {
	draw := func(n int) float64 { return float64(rng.IntN(n)) }
	for i := range n {
		r := schemas.Row{float64(1_700_006_400 + 86400*day + i), float64(day % 7), draw(1e6),
			float64(of), float64(day % 4 / 3), draw(2), draw(2), min(draw(300), 1) + draw(2), math.NaN(),
			50 + draw(100), 20 * math.Floor(draw(4)/3), draw(100), 1 + draw(2), 0}
		r[days] = r[weekday]/2 + r[shop] + 2*r[sale] + 4*r[late] + 2*r[status] + r[km]/30 +
			r[refund]/10 + 2*r[note]
		if rng.IntN(4) == 0 {
			r[coupon] = 10 * draw(2)
			r[days] += (r[coupon] - 5) / 3
		}
		rows = append(rows, r)
	}
	return rows
}

func history(rng *rand.Rand, of int) (rows []schemas.Row) {
	for day := range 28 {
		rows = append(rows, deliveries(rng, of, day, 15)...)
	}
	return rows
}

func trained(t testing.TB, inputs string) *model.Model {
	s := must(must(schemas.ParseSchema([]byte(schemaText))).WithInputs(inputs))
	rng := rand.New(rand.NewPCG(1, 1))
	rows := slices.Concat(history(rng, 0), history(rng, 1), history(rng, 2))
	spec := must(model.Architecture{Name: model.WideDeepName, Hidden: []int{}}.For(s).
		Spec(s.Input(), 1))
	m := &model.Model{Schema: s, Statistics: must(schemas.NewStatistics(s, schemas.Collect(s, rows))),
		Network: must(spec.Compile())}
	m.Params = m.Network.Initial(1)
	x, y := m.Statistics.Matrix(rows)
	must(must(model.NewTrainer(m.Network, 16)).Train(t.Context(), m.Params, x, y,
		model.TrainConfig{Epochs: 20, Rate: .02}))
	return m
}

func check(m *model.Model, rows, own []schemas.Row) string {
	s := NewSampler(m.Schema)
	s.Add(rows)
	var found []string
	for _, f := range Check(m, m.Predictor(), s.Sample(),
		func() []schemas.Row { return slices.Clone(own) }) {
		found = append(found, f.Column+" "+f.How)
	}
	return strings.Join(found, ", ")
}

func set(column int, value float64) func(int, schemas.Row) {
	return func(_ int, r schemas.Row) { r[column] = value }
}

// Every file is from one shop and one day, so shop, sale and weekday are always constant.
func TestFindings(t *testing.T) {
	nan := math.NaN()
	for _, inputs := range []string{schemas.InputsStandard, schemas.InputsPiecewise} {
		m := trained(t, inputs)
		for name, c := range map[string]struct {
			rows         int
			change       func(i int, r schemas.Row)
			file, onNode string
		}{
			"ordinary":       {3000, func(int, schemas.Row) {}, "", ""},
			"another shop":   {200, set(shop, 2), "", ""},
			"empty number":   {200, set(km, nan), "km missing", "km missing"},
			"empty category": {200, set(status, nan), "status missing", "status missing"},
			"empty boolean":  {200, set(late, nan), "late missing", "late missing"},
			"empty text":     {200, set(note, 0), "note missing", "note missing"},
			"empty shop":     {200, set(shop, nan), "shop missing", "shop missing"},
			"false":          {200, set(late, 0), "late constant", "late constant"},
			"pending":        {200, set(status, 0), "status constant", "status constant"},
			"unseen zero":    {200, set(km, 0), "km constant", "km constant"},
			// Only the node knows that refunds vary within a day.
			"usual zero": {200, set(refund, 0), "", "refund constant"},
			"metres": {200, func(_ int, r schemas.Row) { r[km] *= 500 },
				"km higher", "km higher"},
			"a few are closed": {200, func(i int, r schemas.Row) { r[late] = float64(i / 197) },
				"late constant", "late constant"},
			"half are empty": {200, func(i int, r schemas.Row) { r[late] = []float64{nan, r[late]}[i%2] },
				"", ""},
			"alternating":       {4096, func(i int, r schemas.Row) { r[late] = float64(i % 2) }, "", ""},
			"sorted":            {9000, func(i int, r schemas.Row) { r[late] = float64(i / 4500) }, "", ""},
			"unimportant empty": {200, set(noise, nan), "", ""},
			"unimportant false": {200, set(gift, 0), "", ""},
			"unimportant far":   {200, set(noise, 900), "", ""},
			"usually empty":     {200, set(coupon, nan), "", ""},
			"small file":        {12, set(late, 0), "", ""},
			"chance":            {25, set(refund, 0), "", ""},
			"few orders": {200, func(i int, r schemas.Row) { r[order], r[late] = float64(i%5), 0 },
				"", ""},
			"no rows": {0, nil, "", ""},
		} {
			rng := rand.New(rand.NewPCG(1, 2))
			rows := deliveries(rng, 0, 31, c.rows)
			for i, r := range rows {
				c.change(i, r)
			}
			if got := check(m, rows, nil); got != c.file {
				t.Errorf("%s, %s, model file: %q, want %q", inputs, name, got, c.file)
			}
			// A table need not be sorted by time.
			own := history(rng, 0)
			rng.Shuffle(len(own), func(i, k int) { own[i], own[k] = own[k], own[i] })
			if got := check(m, rows, own); got != c.onNode {
				t.Errorf("%s, %s, on a node: %q, want %q", inputs, name, got, c.onNode)
			}
		}
	}
}

func TestOrdinaryDaysAreQuiet(t *testing.T) {
	tier.Long.Require(t)
	m, rng := trained(t, schemas.InputsPiecewise), rand.New(rand.NewPCG(1, 3))
	own := history(rng, 1)
	for day := range 200 {
		rows := deliveries(rng, 1, day, 1+day)
		if got := check(m, rows, own) + check(m, rows, nil); got != "" {
			t.Errorf("day %d: %s", day, got)
		}
	}
}

func TestOwnRowsExplainADecisiveColumn(t *testing.T) {
	m := trained(t, schemas.InputsPiecewise)
	for name, value := range map[string]float64{"constant": 0, "empty": math.NaN()} {
		rng := rand.New(rand.NewPCG(1, 4))
		own, rows := history(rng, 0), deliveries(rng, 0, 30, 100)
		for _, r := range slices.Concat(own, rows) {
			r[late] = value
		}
		if file, node := check(m, rows, nil), check(m, rows, own); file == "" || node != "" {
			t.Errorf("%s: %q from the file, %q on the node", name, file, node)
		}
	}
}

func TestARepeatedRowIsNoSkew(t *testing.T) {
	m := trained(t, schemas.InputsPiecewise)
	row := deliveries(rand.New(rand.NewPCG(1, 5)), 0, 30, 1)[0]
	row[order] = math.NaN()
	if got := check(m, slices.Repeat([]schemas.Row{row}, 100), nil); got != "" {
		t.Error(got)
	}
}

func TestAnyNumbersAreSafe(t *testing.T) {
	m := trained(t, schemas.InputsPiecewise)
	width, own := len(Places(m.Schema)), history(rand.New(rand.NewPCG(1, 6)), 0)
	for _, x := range []float64{math.Inf(1), math.Inf(-1), -1, 1e300, .5} {
		values := slices.Repeat([]float64{x}, 50*width)
		for i := range 50 {
			values[i*width], values[(i+1)*width-1] = float64(i), float64(i)
		}
		s := must(DecodeSample(must(binary.Append(nil, binary.LittleEndian, values)), m.Schema))
		Check(m, m.Predictor(), s, func() []schemas.Row { return own })
	}
	for _, size := range []int{8*width + 8, 8 * width * (maxRows + 1)} {
		if _, err := DecodeSample(make([]byte, size), m.Schema); err == nil {
			t.Errorf("accepted %d bytes", size)
		}
	}
}

func BenchmarkCheck(b *testing.B) {
	m := trained(b, schemas.InputsPiecewise)
	for _, n := range []int{1000, 1_000_000} {
		rows := deliveries(rand.New(rand.NewPCG(1, 7)), 0, 30, n)
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				check(m, rows, nil)
			}
		})
	}
}
