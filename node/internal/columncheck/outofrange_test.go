package columncheck

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/review"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/fedtest"
)

var allInputs = []string{schemas.InputsStandard, schemas.InputsPiecewise, schemas.InputsBins}

// source generates random values for a column.
type source struct {
	schemas.Column
	draw func(*rand.Rand) float64
}

func number(name string, minimum, limit float64, draw func(*rand.Rand) float64) source {
	return source{schemas.Column{Name: name, Kind: schemas.Numeric, Min: minimum, Max: limit},
		func(r *rand.Rand) float64 { return min(max(draw(r), minimum), limit) }}
}

func category(name string, n int, draw func(*rand.Rand) float64) source {
	c := schemas.Column{Name: name, Kind: schemas.Category}
	for i := range n {
		c.Categories = append(c.Categories, strconv.Itoa(i))
	}
	return source{c, draw}
}

func logNormal(median, sigma float64) func(*rand.Rand) float64 {
	return func(r *rand.Rand) float64 { return median * math.Exp(sigma*r.NormFloat64()) }
}

func uniform(from, to float64) func(*rand.Rand) float64 {
	return func(r *rand.Rand) float64 { return from + (to-from)*r.Float64() }
}

func oneOf(values ...float64) func(*rand.Rand) float64 {
	return func(r *rand.Rand) float64 { return values[r.IntN(len(values))] }
}

// sometimes returns a generator that calls draw with probability share, and otherwise returns rest.
func sometimes(share, rest float64, draw func(*rand.Rand) float64) func(*rand.Rand) float64 {
	return func(r *rand.Rand) float64 {
		if r.Float64() < share {
			return draw(r)
		}
		return rest
	}
}

// world is a list of columns, the last of which is the label.
type world []source

func (w world) schema(inputs string) *schemas.Schema {
	s := &schemas.Schema{Name: "t", Unit: "row", Label: w[len(w)-1].Name}
	for _, c := range w {
		s.Columns = append(s.Columns, c.Column)
	}
	return fedtest.Must(s.WithInputs(inputs))
}

func (w world) rows(r *rand.Rand, n int) (rows []schemas.Row) {
	for range n {
		row := make(schemas.Row, len(w))
		for i, c := range w {
			row[i] = c.draw(r)
		}
		rows = append(rows, row)
	}
	return rows
}

func statisticsOf(s *schemas.Schema, rows []schemas.Row) *schemas.Statistics {
	stats := fedtest.Must(schemas.NewStatistics(s, schemas.Collect(s, rows)))
	return fedtest.Must(schemas.DecodeStatistics(s, stats.Encode()))
}

// reviewOf distributes rows among nodes, and returns the review that a coordinator derives from the
// sum of their counts.
func reviewOf(stats *schemas.Statistics, rows []schemas.Row, nodes int) *review.Review {
	layout := review.Layout{Schema: stats.Schema(), Models: 1}
	sum := make([]int64, layout.Len())
	for node := range nodes {
		counts := &review.ColumnCounts{Columns: make([]review.ColumnCount, len(layout.Schema.Columns))}
		NewRangeCounter(stats, counts).Add(rows[node*len(rows)/nodes : (node+1)*len(rows)/nodes])
		own := review.NodeReview{Ages: make([][review.Bands]eval.Sample, 1),
			Columns: counts.Integers()}
		own.Ages[0][0].Add(1)
		for i, x := range own.Scalars(false) {
			sum[i] += x
		}
	}
	return fedtest.Must(layout.Read(sum, int64(nodes), 1))
}

// awkward returns columns whose distributions could be mistaken for drift.
func awkward(copies int) (w world) {
	zipf := func(r *rand.Rand) float64 { return math.Floor(math.Pow(300, r.Float64())) - 1 }
	for i := range copies {
		tail := number("logged", 0, 1e9, logNormal(40, 2))
		tail.LongTail = true
		for _, c := range []source{tail, number("tail", 0, 1e6, logNormal(40, 2)),
			number("prices", 0, 100, oneOf(4.99, 9.99, 19.99)),
			number("spike", 0, 100, sometimes(.035, 0, oneOf(50))),
			number("rare", 0, 100, sometimes(.004, math.NaN(), uniform(0, 100))),
			number("gaps", 0, 100, sometimes(.996, math.NaN(), uniform(0, 100))),
			number("latitude", -90, 90, oneOf(48.1371, 48.1372, 48.1377)),
			number("second", 1.7e9, 1.7e9+86400, uniform(1.7e9, 1.7e9+86400)),
			number("loss", -1e4, 0, func(r *rand.Rand) float64 { return -logNormal(9, 1.5)(r) }),
			number("constant", 0, 10, oneOf(.19)), category("product", 300, zipf),
		} {
			c.Name += strconv.Itoa(i)
			w = append(w, c)
		}
	}
	return append(w, number("y", 0, 1e5, logNormal(40, 1.5)))
}

// Statistics may be used for a whole year, so the test varies how many sets of statistics are drawn
// and how many rows each is compared with.
func TestASteadyWorldFits(t *testing.T) {
	tier.Long.Require(t)
	r := rand.New(rand.NewPCG(1, 1))
	for _, tt := range []struct{ copies, past, draws, checked, nodes int }{
		{1, 300, 10, 4000, 2}, {1, 300, 3, 100, 50}, {20, 300, 1, 2000, 3}, {1, 40, 10, 2000, 1},
		{1, 30_000, 1, 10_000, 200}, {1, 30_000, 1, 60, 2},
	} {
		w := awkward(tt.copies)
		for range tt.draws {
			past, now := w.rows(r, tt.past), w.rows(r, tt.checked)
			for _, inputs := range allInputs {
				got := reviewOf(statisticsOf(w.schema(inputs), past), now, tt.nodes)
				if column, misfit := got.Misfit(); misfit || got.CheckedRows != int64(tt.checked) {
					t.Errorf("%+v, %s: %q of %d rows: %+v", tt, inputs, column, got.CheckedRows, got.Columns)
				}
			}
		}
	}
}

func TestChangesMisfit(t *testing.T) {
	tier.Long.Require(t)
	missing, cut := oneOf(math.NaN()), allInputs[1:]
	x := func(draw func(*rand.Rand) float64) source { return number("x", 0, 1000, draw) }
	for _, tt := range []struct {
		name        string
		before, now source
		label       bool
		inputs      []string
	}{
		{"longer trips", x(uniform(1, 10)), x(uniform(1, 40)), false, allInputs},
		{"a longer label", x(uniform(1, 10)), x(uniform(1, 40)), true, allInputs},
		{"prices up by a fifth", x(uniform(5, 50)), x(uniform(6, 60)), false, cut},
		{"skewed prices, doubled", x(logNormal(20, .5)), x(logNormal(40, .5)), false, cut[1:]},
		{"lower prices", x(uniform(5, 50)), x(uniform(1, 30)), false, cut},
		{"a constant that varies", x(oneOf(19)), x(oneOf(19, 7)), false, allInputs},
		{"a column that begins", x(missing), x(uniform(1, 9)), false, allInputs},
		{"a column that ends", x(uniform(1, 9)), x(missing), false, allInputs[1:2]},
		{"a category", category("x", 3, oneOf(0, 1)), category("x", 3, oneOf(0, 1, 2)), false,
			allInputs},
		{"a class", category("x", 3, oneOf(0, 1)), category("x", 3, oneOf(0, 1, 2)), true, cut},
	} {
		for _, inputs := range tt.inputs {
			for _, past := range []int{300, 20_000} {
				r, other := rand.New(rand.NewPCG(2, 2)), number("other", 0, 1, uniform(0, 1))
				before, now := world{tt.before, other}, world{tt.now, other}
				if tt.label {
					before, now = world{other, tt.before}, world{other, tt.now}
				}
				stats := statisticsOf(before.schema(inputs), before.rows(r, past))
				got := reviewOf(stats, now.rows(r, 2000), 5)
				if column, _ := got.Misfit(); column != "x" {
					t.Errorf("%s, %s, statistics of %d rows: %+v", tt.name, inputs, past, got.Columns)
				}
			}
		}
	}
}

func TestTheMisfitStaysAmongManyColumns(t *testing.T) {
	var w world
	for i := range 2 * review.MaxColumns {
		w = append(w, number(fmt.Sprint("c", i), 0, 1, uniform(0, 1)))
	}
	layout := review.Layout{Schema: w.schema(""), Models: 1}
	counts := review.ColumnCounts{CheckedRows: 1000, PastRows: 1000}
	for range w {
		counts.Columns = append(counts.Columns, review.ColumnCount{LeftOutValues: 900})
	}
	counts.Columns[20] = review.ColumnCount{Beyond: 500}
	own := review.NodeReview{Ages: make([][review.Bands]eval.Sample, 1),
		Columns: counts.Integers()}
	own.Ages[0][0].Add(1)
	got := fedtest.Must(layout.Read(own.Scalars(false), 1, 1))
	if column, _ := got.Misfit(); column != "c20" || len(got.Columns) != review.MaxColumns {
		t.Errorf("%q in %+v", column, got.Columns)
	}
}
