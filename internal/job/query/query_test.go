package query

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/testutil/tier"
)

// orders returns a schema with the columns kind, paid, amount and at, followed by the given
// columns.
func orders(more ...schemas.Column) *schemas.Schema {
	return &schemas.Schema{Name: "orders", Unit: "order", Label: "paid", Grow: true,
		Columns: append([]schemas.Column{
			{Name: "kind", Kind: schemas.Category, Categories: []string{"books", "toys"}},
			{Name: "paid", Kind: schemas.Boolean},
			{Name: "amount", Kind: schemas.Numeric, Max: 100},
			{Name: "at", Kind: schemas.Time},
		}, more...)}
}

var customer = schemas.Column{Name: "customer", Kind: schemas.ID, Owner: true, Max: 1000}

func must[T any](x T, err error) T {
	if err != nil {
		panic(err)
	}
	return x
}

// vector returns the vector that a node with the given rows sends.
func vector(p *Plan, table *schemas.Schema, rows []schemas.Row) []int64 {
	tally := must(p.NewAccumulator(table))
	for _, row := range rows {
		tally.Add(row)
	}
	return tally.Scalars()
}

// answer sums the nodes' vectors as a round does, within the round's bounds.
func answer(q *Question, schema, table *schemas.Schema, nodes ...[]schemas.Row) *Answer {
	p := must(Parse(q.Encode(), schema))
	sum := fedavg.NewSum(p.Shape())
	for _, rows := range nodes {
		u := &fedavg.Update{Scalars: vector(p, table, rows), Weight: Weight}
		payload := must(updatecodec.Of(p.Shape()).Encode(fedavg.Header{}, u))
		must(0, sum.Add(&must(p.Shape().Decode(payload)).Update))
	}
	return p.Answer(sum.Scalars)
}

func repeat(n int, row ...float64) []schemas.Row { return slices.Repeat([]schemas.Row{row}, n) }

func amounts(values []float64) (rows []schemas.Row) {
	for _, x := range values {
		rows = append(rows, schemas.Row{0, 0, x, 0})
	}
	return rows
}

func text(a *Answer) string {
	var cells []string
	for _, table := range a.Tables {
		for _, c := range table.Cells {
			cell := fmt.Sprintf("%s %d/%d", strings.Join(c.Group, ","), c.Rows, c.Nodes)
			for _, m := range c.Measures {
				cell += fmt.Sprintf(" %d/%d=%s", m.Values, m.Nodes, m.Sum)
			}
			cells = append(cells, strings.TrimSpace(cell))
		}
	}
	return strings.Join(cells, "; ")
}

func TestGroupsAndFilters(t *testing.T) {
	table, nan := orders(), math.NaN()
	// the table's vocabulary has grown differently
	table.Columns[0].Categories = []string{"garden", "TOYS", "books"}
	table = table.WithZone("+09:00")
	const march1 = 20513 // 2026-03-01
	const evening = march1*daySeconds + 16*3600
	a := slices.Concat(repeat(10, 2, 1, 0.1, evening), repeat(11, 1, 1, 500, 20260301235900),
		repeat(12, 0, 1, 1, 1e3*(evening-9*daySeconds)), repeat(13, nan, 0, nan, nan))
	b := repeat(10, 2, 1, 0.2, evening)
	sum := []Measure{{Column: "amount", Sum: true}}
	for want, q := range map[string]*Question{
		"books 20/2 20/2=3; toys 11/1 11/1=5500; (other) 12/1 12/1=12; (missing) 13/1 0/0=": {
			Parts: []Part{{By: []string{"kind"}, Measures: sum}}},
		"2026-03-01,true 11/1; 2026-03-02,true 20/2; (other),true 12/1; (missing),false 13/1": {
			Parts: []Part{{By: []string{"at", "paid"}}}, Days: &Days{march1, march1 + 1}},
		"31/2": {Parts: []Part{{}},
			Where: []Filter{{"kind", []string{"books", "toys"}}, {"paid", []string{"true"}}}},
		"23/1": {Parts: []Part{{}}, Within: &Days{AllDays().First, march1}},
	} {
		if got := text(answer(q, orders(), table, a, b)); got != want {
			t.Errorf("%s\n got %s\nwant %s", q.Encode(), got, want)
		}
	}
}

// A node sends nothing for a statistic unless at least ten row owners contribute to it.
func TestFewOwnersStayOnTheNode(t *testing.T) {
	table, nan := orders(customer), math.NaN()
	by := func(owners int, row ...float64) (rows []schemas.Row) {
		for i := range 40 {
			rows = append(rows, append(slices.Clone(row), float64(i%owners)))
		}
		return rows
	}
	measured := []Measure{{Column: "amount", Sum: true, Percents: []float64{50}}}
	grouped := &Question{Parts: []Part{{By: []string{"kind"}, Measures: measured}},
		Zooms: []Zoom{{0, 1, 9}}}
	ownerless := repeat(50, 0, 1, 5, 0, nan)
	described := &Question{Parts: Describe(table), Days: &Days{0, 1}}
	for _, q := range []*Question{grouped, described} {
		p := must(q.Plan(orders())) // the query's schema need not declare the owner column
		for name, v := range map[string][]int64{
			"nine owners":            vector(p, table, by(9, 0, 1, 5, 0)),
			"nine and unknown ones":  vector(p, table, append(by(9, 0, 1, 5, 0), ownerless...)),
			"nine rows of no owners": vector(p, orders(), repeat(9, 0, 1, 5, 0)),
		} {
			if slices.ContainsFunc(v, func(n int64) bool { return n != 0 }) {
				t.Errorf("%s: something left for %v", name, p)
			}
		}
		withValues := vector(p, table, append(by(10, 0, 1, nan, 0), by(9, 0, 1, 5, 0)...))
		without := vector(p, table, append(by(10, 0, 1, nan, 0), by(9, 0, 1, nan, 0)...))
		if !slices.Equal(withValues, without) {
			t.Errorf("the values of nine owners left with their cell for %v", p)
		}
	}
	rows := append(by(10, 0, 1, 5, 0), by(9, 1, 1, 5, 0)...)
	if got := text(answer(grouped, table, table, rows)); got != "books 40/1 40/1=200" {
		t.Error(got)
	}
	want := "80/1 80/1=400; books 40/1; true 80/1; 1970-01-01 80/1"
	if got := text(answer(described, table, table, rows)); got != want {
		t.Error(got)
	}
}

// Both the query's schema and the table's own schema must allow each column.
func TestNoQuestionReadsWhatSinglesOut(t *testing.T) {
	listed := schemas.Column{Name: "x", Kind: schemas.Category, Categories: []string{"a"}}
	number := schemas.Column{Name: "x", Kind: schemas.Numeric, Max: 1}
	questions := map[*Question]schemas.Column{
		{Parts: []Part{{By: []string{"x"}}}}:                       listed,
		{Parts: []Part{{}}, Where: []Filter{{"x", []string{"a"}}}}: listed,
		{Parts: []Part{{Measures: []Measure{{Column: "x"}}}}}:      number,
	}
	for q, harmless := range questions {
		key := harmless
		key.Key = true
		other := map[schemas.Kind]schemas.Column{schemas.Category: number,
			schemas.Numeric: listed}[harmless.Kind]
		for _, c := range []schemas.Column{key, other, {Kind: schemas.Key, Key: true},
			{Kind: schemas.Text},
			{Kind: schemas.ID, Categories: []string{"a"}}, {Kind: schemas.ID, Owner: true},
			{Kind: schemas.Sequence}, {Kind: schemas.Image}} {
			c.Name = "x"
			if _, err := q.Plan(orders(c)); err == nil {
				t.Errorf("%s is taken for %+v", q.Encode(), c)
			}
			if _, err := must(q.Plan(orders(harmless))).NewAccumulator(orders(c)); err == nil {
				t.Errorf("%s is answered from %+v", q.Encode(), c)
			}
			described := must((&Question{Parts: Describe(orders(c)), Days: &Days{}}).Plan(orders(c)))
			if slices.Contains(described.Columns(), "x") && (c.Key || c.Kind != other.Kind) {
				t.Errorf("%+v is described", c)
			}
		}
	}
}

func TestNoQuestionDividesDays(t *testing.T) {
	listed := schemas.Column{Name: "x", Kind: schemas.Category, Categories: []string{"a"}}
	for part, allowed := range map[string]bool{
		schemas.PartHour: false, schemas.PartWeekday: true, schemas.PartMonth: true,
	} {
		c := listed
		c.Part, c.Of = part, "at"
		for _, q := range []*Question{{Parts: []Part{{By: []string{"x"}}}},
			{Parts: []Part{{}}, Where: []Filter{{"x", []string{"a"}}}}} {
			if _, err := Parse(q.Encode(), orders(c)); (err == nil) != allowed {
				t.Errorf("%s of the %s: %v", q.Encode(), part, err)
			}
			if must(q.Plan(orders(listed))).Check(orders(c)) == nil {
				t.Errorf("%s passes the %s off as a category", q.Encode(), part)
			}
		}
		described := must((&Question{Parts: Describe(orders(c)), Days: &Days{}}).Plan(orders(c)))
		if slices.Contains(described.Columns(), "x") != allowed {
			t.Errorf("with the %s, a description reads %v", part, described.Columns())
		}
	}
}

func TestSumsAreExact(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	q := &Question{Parts: []Part{{Measures: []Measure{{Column: "amount", Sum: true}}}}}
	for name, draw := range map[string]func() float64{
		"cents":       func() float64 { return float64(r.IntN(200_000)-50_000) / 100 },
		"trillions":   func() float64 { return float64(r.Int64N(1e15)) / 100 },
		"beyond 2^63": func() float64 { return 9e29 * r.Float64() },
		"all digits":  func() float64 { return r.NormFloat64() * math.Pow10(r.IntN(20)-4) },
	} {
		var values []float64
		want := new(big.Rat)
		for range 3000 {
			values = append(values, draw())
			x, _ := new(big.Rat).SetString(strconv.FormatFloat(values[len(values)-1], 'g', -1, 64))
			want.Add(want, x)
		}
		a := answer(q, orders(), orders(), amounts(values[:1000]), amounts(values[1000:]))
		got, _ := new(big.Rat).SetString(string(a.Tables[0].Cells[0].Measures[0].Sum))
		if got == nil || got.Cmp(want) != 0 {
			t.Errorf("%s: %s, want %s", name, text(a), want.FloatString(27))
		}
	}
	a := answer(q, orders(), orders(), repeat(10, 0, 0, -1e300, 0), repeat(10, 0, 0, 1e-300, 0))
	if m := a.Tables[0].Cells[0].Measures[0]; !m.TooLarge || m.Sum != "" || m.Mean != nil {
		t.Errorf("a sum without its largest values is told: %+v", m)
	}
}

func TestQuantilesHoldTheirRank(t *testing.T) {
	tier.Long.Require(t)
	r := rand.New(rand.NewPCG(3, 4))
	oneOf := func(values ...float64) func() float64 {
		return func() float64 { return values[r.IntN(len(values))] }
	}
	skewed := func() float64 { return math.Exp(3 + 2*r.NormFloat64()) }
	for _, c := range []struct {
		name   string
		max    float64
		draw   func() float64
		rounds int // maximum rounds for one cell
	}{
		{"skewed", 1000, skewed, 1},
		{"a loose max", 1e12, skewed, 1},
		{"prices", 1000, oneOf(0, 0, 9.99, 19.95, 19.99, 20, 149.9), 1},
		{"years", 9999, oneOf(2023, 2024, 2025, 2026), 1},
		{"long prices", 1e4, oneOf(1299.95, 1299.99, 1300.01), 2},
		{"latitudes", 90, func() float64 { return 40.75 + .03*r.NormFloat64() }, 2},
		{"far beyond max", 10, func() float64 { return 1e9 * skewed() }, 2},
		{"below min", 10, func() float64 { return -skewed() }, 2},
		{"tiny", 1e6, func() float64 { return 1e-12 * skewed() }, 2},
		{"long ties", 1, oneOf(1.0/3, math.Nextafter(1.0/3, 1), -math.Pi, math.MaxFloat64), 6},
	} {
		values := make([]float64, 3001)
		for i := range values {
			values[i] = c.draw()
		}
		slices.Sort(values) // so that the nodes differ as much as possible
		schema := orders()
		schema.Columns[2].Max = c.max
		one := Part{Measures: []Measure{{Column: "amount", Percents: []float64{1, 25, 50, 90, 99}}}}
		many := Part{By: []string{"at"}, Measures: one.Measures} // the maximum number of cells
		for _, part := range []Part{one, many} {
			maxN := map[int]int{0: c.rounds, 1: 1 + MaxRefinements}[len(part.By)]
			var a *Answer
			for q := (&Question{Parts: []Part{part}, Days: &Days{0, 197}}); q != nil; q = q.Refined(a) {
				if maxN--; maxN < 0 {
					t.Fatalf("%s by %v: too many rounds", c.name, part.By)
				}
				a = answer(q, schema, schema, amounts(values[:100]), amounts(values[100:]))
			}
			for _, x := range a.Tables[0].Cells[0].Measures[0].Quantiles {
				below, _ := slices.BinarySearch(values, x.Value)
				upTo, _ := slices.BinarySearch(values, math.Nextafter(x.Value, math.Inf(1)))
				n := float64(len(values))
				off := max(float64(below)/n-x.Percent/100, x.Percent/100-float64(upTo)/n, 0)
				if off > Tolerance || math.Abs(off-x.RankError) > 1e-9 {
					t.Errorf("%s by %v: %+v is off by %v", c.name, part.By, x, off)
				}
			}
		}
	}
}

// The median of eleven prices is one of them.
func TestQuantileOfFewValues(t *testing.T) {
	rows := amounts([]float64{1, 2, 3, 4, 5, 123.45, 200, 300, 400, 500, 600})
	q := &Question{Parts: []Part{{Measures: []Measure{{Column: "amount", Percents: []float64{50}}}}}}
	a := answer(q.Refined(answer(q, orders(), orders(), rows)), orders(), orders(), rows)
	if got := a.Tables[0].Cells[0].Measures[0].Quantiles[0]; got.Value != 123.45 {
		t.Errorf("%+v", got)
	}
}

// No quantile is one of the most extreme values of its cell, and none is refined towards them.
func TestQuantilesKeepAwayFromTheEnds(t *testing.T) {
	q := &Question{Parts: []Part{{Measures: []Measure{
		{Column: "amount", Percents: []float64{1, 25, 50, 75, 99}}}}}}
	for n, want := range map[int]string{10: "[1 25 75 99]", 19: "[1 25 75 99]", 20: "[1 99]",
		499: "[1 99]", 500: "[]"} {
		values := slices.Repeat([]float64{5}, n)
		values[0], values[1] = 0.00123456, 98765.43
		a := answer(q, orders(), orders(), amounts(values))
		m := a.Tables[0].Cells[0].Measures[0]
		if fmt.Sprint(m.Withheld) != want || len(m.Quantiles)+len(m.Withheld) != 5 ||
			slices.ContainsFunc(m.Quantiles, func(x Quantile) bool { return x.Value != 5 }) ||
			q.Refined(a) != nil {
			t.Errorf("%d values: %+v, want %s withheld", n, m, want)
		}
	}
}

// The command relies on this structure to print a description, even one that another client
// requested.
func TestDescriptionHasItsShape(t *testing.T) {
	for _, parts := range [][]Part{{{}, {}}, {{By: []string{"kind"}}}} {
		if _, err := (&Question{Parts: parts, Describes: true}).Plan(orders()); err == nil {
			t.Errorf("%+v passes for a description", parts)
		}
	}
}

func TestLimits(t *testing.T) {
	days := AllDays()
	q := &Question{Parts: []Part{{By: []string{"at", "kind"}}}, Days: &days}
	if _, err := q.Plan(orders()); !errors.Is(err, ErrTooLarge) {
		t.Errorf("all days: %v", err)
	}
	q.Parts[0].Measures = []Measure{{Column: "amount", Sum: true, Percents: []float64{50}}}
	q.FitDays(orders(), 20_000)
	q.Zooms = slices.Repeat([]Zoom{{0, 1, 2}}, 100)
	if p := must(q.Plan(orders())); q.Days.Last-q.Days.First < 200 || p.Memory() > 9<<20 {
		t.Errorf("%v take %d bytes", q.Days, p.Memory())
	}
}

// Neither a coordinator's query nor a node's numbers can cause a panic.
func FuzzQuestion(f *testing.F) {
	f.Add((&Question{Parts: Describe(orders()), Days: &Days{0, 3}, Zooms: []Zoom{{0, -1, 1e308}},
		Where: []Filter{{"paid", []string{"true"}}}}).Encode(), int64(-3))
	f.Fuzz(func(t *testing.T, question []byte, lie int64) {
		p, err := Parse(question, orders())
		if err != nil {
			return
		}
		v := vector(p, orders(), repeat(10, 1, 1, 2.5, 0))
		for i := 2; i < len(v); i += 3 {
			v[i] += lie % (1 << 43)
		}
		if finer := p.Refined(p.Answer(v)); finer != nil {
			must(finer.Plan(orders()))
		}
	})
}
