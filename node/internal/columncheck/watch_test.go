package columncheck

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/schemafit"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// shop has a number of rows whose values are the usual ones multiplied by factor.
type shop struct {
	rows   int
	factor float64
}

// named returns the shops that flag their own column as an outlier, when all shops contributed to
// the statistics.
func named(r *rand.Rand, c source, inputs string, shops []shop) (outlier []int) {
	label := c
	label.Name = "y"
	schema := world{c, label}.schema(inputs)
	var rows [][]schemas.Row
	for _, s := range shops {
		own := world{c, label}.rows(r, s.rows)
		for _, row := range own {
			row[0], row[1] = min(row[0]*s.factor, c.Max), min(row[1]*s.factor, c.Max)
		}
		rows = append(rows, own)
	}
	stats := statisticsOf(schema, slices.Concat(rows...))
	for i, own := range rows {
		usual := typicalMagnitudes(stats, statisticsOf(schema, own), false)
		for k, column := range schema.Columns {
			a := validate.UnitCheck{Typical: usual[column.Name]}
			for _, row := range own {
				a.Number(row[k])
			}
			if a.Check("") != nil {
				outlier = append(outlier, i)
			}
		}
	}
	return outlier
}

func TestWhoIsNamed(t *testing.T) {
	tier.Long.Require(t)
	tail := number("tail", 0, 1e7, logNormal(40, 1))
	tail.LongTail = true
	sound := slices.Repeat([]shop{{200, 1}}, 7)
	for _, tt := range []struct {
		name    string
		shops   []shop
		outlier []int // once for the input, and once for the label
	}{
		{"cents", []shop{{1000, 1}, {400, 1}, {60, 100}}, []int{2, 2}},
		{"cents beside one shop", []shop{{1400, 1}, {60, 100}}, []int{1, 1}},
		{"a third of all rows in cents", append([]shop{{600, 100}}, sound...), []int{0, 0}},
		{"two shops in cents", append([]shop{{60, 100}, {60, 100}}, sound...), []int{0, 0, 1, 1}},
		{"grams", append([]shop{{300, 1000}}, sound...), []int{0, 0}},
		{"0.1 for 10 %", []shop{{1000, 1}, {400, 1}, {60, .01}}, []int{2, 2}},
		{"two equal shops, one ten times as costly", []shop{{1000, 1}, {1000, 10}}, nil},
		{"a costly shop", []shop{{1000, 1}, {400, 1}, {60, 10}}, nil},
		{"a cheap shop", []shop{{1000, 1}, {400, 1}, {60, .1}}, nil},
		{"tenfold in size and price", []shop{{3000, 10}, {300, 1}, {300, 3}, {30, 1}}, nil},
	} {
		for _, c := range []source{tail, number("narrow", 0, 1e5, uniform(8, 80)),
			number("skewed", 0, 1e6, logNormal(40, .7)),
			number("often 0", 0, 1e5, sometimes(.6, 0, uniform(8, 80))),
		} {
			for _, inputs := range allInputs {
				got := named(rand.New(rand.NewPCG(3, 3)), c, inputs, tt.shops)
				if !slices.Equal(got, tt.outlier) {
					t.Errorf("%s, %s, %s: shops %v, want %v", tt.name, c.Name, inputs, got, tt.outlier)
				}
			}
		}
	}
}

// Without a majority, no node can know which unit is right, but the job must not mix both.
func TestAboutHalfOfTheRowsInCents(t *testing.T) {
	tier.Long.Require(t)
	for _, c := range []source{number("narrow", 0, 1e5, uniform(8, 80)),
		number("skewed", 0, 1e6, logNormal(40, .7)), number("wide", 0, 1e7, logNormal(40, 1))} {
		for _, inputs := range allInputs {
			for _, cents := range []int{700, 800, 900, 1000, 1100, 1200, 1300} {
				shops := []shop{{2000 - cents, 1}, {cents, 100}}
				if named(rand.New(rand.NewPCG(3, 3)), c, inputs, shops) == nil {
					t.Errorf("%s, %s, %d rows in cents: no shop is named", c.Name, inputs, cents)
				}
			}
		}
	}
}

func TestAwkwardColumnsNameNobody(t *testing.T) {
	r, w := rand.New(rand.NewPCG(4, 4)), awkward(1)
	w = append(w, number("signed", -1e4, 1e4, sometimes(.05, 0, uniform(-50, 50))),
		number("wide range", 0, 1e9, uniform(1, 9)))
	for _, c := range w {
		for _, inputs := range allInputs {
			// these cannot be labels
			if c.Kind != schemas.Numeric || c.Name == "rare0" || c.Name == "gaps0" {
				continue
			}
			if got := named(r, c, inputs, []shop{{2000, 1}, {300, 1}, {40, 1}, {12, 1}}); got != nil {
				t.Errorf("%s, %s: shops %v", c.Name, inputs, got)
			}
		}
	}
}

func TestPartsOfATable(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 5))
	file := func(n int, factor float64) (values []float64) {
		for range n {
			values = append(values, factor*logNormal(40, .7)(r))
		}
		return values
	}
	grouped := func() []float64 { return slices.Concat(file(300, 1), file(40, 100)) }
	for _, tt := range []struct {
		name, want string
		imports    [][]float64
	}{
		{"the last import", "the newest numbers are about 100 times larger",
			[][]float64{file(5000, 1), file(60, 100)}},
		{"the end of a file", "the newest", [][]float64{grouped()}},
		{"an earlier import", "the numbers of some imports are about 100 times smaller",
			[][]float64{file(900, 1), file(60, .01), file(900, 1)}},
		{"a constant of the shop", "", [][]float64{slices.Repeat([]float64{.4}, 60)}},
		{"files that end with costly goods", "", [][]float64{grouped(), grouped(), grouped()}},
		{"a sorted file", "", [][]float64{slices.Sorted(slices.Values(grouped()))}},
		{"a good week in a costly shop", "", [][]float64{file(900, 10), file(300, 50)}},
		{"a day's rain", "", [][]float64{file(900, 1), slices.Repeat([]float64{4000}, 300)}},
		{"a few large orders", "", [][]float64{file(900, 1), file(5, 100)}},
	} {
		a := validate.UnitCheck{Typical: validate.TypicalRange{Min: 40, Max: 40}}
		for _, values := range tt.imports {
			a.EndImport()
			for _, x := range values {
				a.Number(x)
			}
		}
		if d := cmp.Or(a.Check("others"), &validate.Warning{}); !strings.HasPrefix(d.Message, tt.want) ||
			tt.want == "" && d.Message != "" {
			t.Errorf("%s: %q, want %q", tt.name, d.Message, tt.want)
		}
	}
}

func TestNoiseNamesNobody(t *testing.T) {
	r := rand.New(rand.NewPCG(6, 6))
	w := world{number("x", 0, 1e4, uniform(.1, .3)), number("y", 0, 200, uniform(8, 80))}
	schema, rows := w.schema(""), w.rows(r, 1500)
	for range 100 {
		sums := schemas.CollectBounded(schema, rows, nil).Sums
		for i := range sums {
			sums[i] += int64(25 * r.NormFloat64() * (1 << 16))
		}
		usual := typicalMagnitudes(fedtest.Must(schemas.NoisedStatistics(schema, sums, 1500)), nil, true)
		for k, factor := range []float64{1, 1, 100} {
			a := validate.UnitCheck{Typical: usual[w[min(k, 1)].Name]}
			for _, row := range rows[:100] {
				a.Number(factor * row[min(k, 1)])
			}
			if d := a.Check(""); (d != nil) != (factor > 1) {
				t.Fatalf("column %d times %v: %v by %+v", k, factor, d, usual)
			}
		}
	}
}

const basketsSchema = `{"name":"baskets","unit":"row","label":"total","grow":true,"columns":[
	{"name":"items","kind":"numeric","max":20},
	{"name":"paid","kind":"category","categories":["cash","card"]},
	{"name":"total","kind":"numeric","max":200}]}`

func baskets(n int, unit float64) (csv string, rows []schemas.Row) {
	csv = "items,paid,total\n"
	for i := range n {
		items := float64(1 + i*7%10)
		total := math.Round(100*(8*items+float64(i%7))) / 100 * unit
		csv += fmt.Sprintf("%v,cash,%v\n", items, total)
		rows = append(rows, schemas.Row{items, 0, min(total, 200)})
	}
	return csv, rows
}

// One shop records amounts in cents. The job's range clamps them, so to the job they look like
// large baskets.
func TestAShopInCents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, schema := t.TempDir(), nodetest.ParseSchema(t, basketsSchema)
		tables, box := storetest.Tables(t, dir), fedtest.Box(t, dir)
		table := fedtest.Must(tables.SetSchema("", schema))
		csv, own := baskets(60, 100)
		storetest.Import(t, table, store.Train, csv)
		_, others := baskets(1400, 1)
		stats := statisticsOf(schema, slices.Concat(own, others))

		var log bytes.Buffer
		rowsProtected := false
		open := func() *Watch {
			return Open(dir, box, tables, func(*schemas.Schema) bool { return rowsProtected },
				slog.New(slog.NewTextHandler(&log, nil)))
		}
		w, job := open(), Job{Name: "daily", Model: "m", Schema: schema}
		w.RecordSums(job.Name, schemas.Collect(schema, own))
		w.Follow(t.Context(), job, stats)
		w.Follow(t.Context(), job, stats)
		const how = "the numbers are about 100 times larger than in most of the federation's rows"
		want := []Findings{{Job: "daily", Table: "baskets", Rows: 60, Told: true,
			LeftOut: []schemafit.Column{{Name: "total", Values: 60}},
			Odd:     []schemafit.Outlier{{Column: "total", How: how}}}}
		told := w.Reportable()
		if len(told) != 1 || told[0].How != how || strings.Count(log.String(), how) != 1 {
			t.Errorf("it tells %v, and logs %s", told, &log)
		}
		w = open()
		if got := w.Findings(t.Context()); !reflect.DeepEqual(got, want) {
			t.Errorf("after a restart: %+v, want %+v", got, want)
		}

		for _, protected := range []Job{{Masked: true}, {Private: true}, {}} {
			job.Masked, job.Private, rowsProtected = protected.Masked, protected.Private, protected == Job{}
			w.Follow(t.Context(), job, stats)
			if got := w.Findings(t.Context()); len(got) != 1 || len(got[0].Odd) != 1 || w.Reportable() != nil {
				t.Errorf("%+v: the owner sees %+v, and coordinators %v", protected, got, w.Reportable())
			}
		}

		rowsProtected = false
		go w.Run(t.Context(), func() bool { return false })
		fedtest.Must(table.Delete(table.List()[0].ID))
		csv, _ = baskets(60, 1)
		storetest.Import(t, table, store.Train, csv)
		time.Sleep(2 * checkInterval)
		if told := w.Reportable(); told != nil || w.Findings(t.Context()) != nil {
			t.Errorf("after the correction it tells %v", told)
		}
	})
}

func TestLeftOut(t *testing.T) {
	const text = `{"name":"sales","unit":"day","label":"sold","columns":[
		{"name":"offer","kind":"category","categories":["none"%s]},
		{"name":"shop","kind":"category","categories":["a"%s],"required":true},
		{"name":"seen","kind":"sequence","length":3,"max":%d},
		{"name":"sold","kind":"numeric","max":%d}]}`
	job := nodetest.ParseSchema(t, fmt.Sprintf(text, "", "", 5, 350))
	tables := storetest.Tables(t, t.TempDir())
	table := fedtest.Must(tables.SetSchema("",
		nodetest.ParseSchema(t, fmt.Sprintf(text, `,"Ann Lee"`, `,"b"`, 9, 1000))))
	const head = "offer,shop,seen,sold\n"
	storetest.Import(t, table, store.Train, head+"none,a,1 2,100\nAnn Lee,a,,100\nAnn Lee,a,,420\n")
	storetest.Import(t, table, store.Validation, head+",a,1 9,100\nnone,b,,420\n")
	storetest.Import(t, table, store.Held, head+"none,b,,999\n")
	w := Open(t.TempDir(), fedtest.Box(t, t.TempDir()), tables, nil, slog.New(slog.DiscardHandler))
	w.Follow(t.Context(), Job{Name: "sold", Schema: job}, nil)
	want := []Findings{{Job: "sold", Table: "sales", Rows: 5, LeftOutRows: 2,
		LeftOut: []schemafit.Column{
			{Name: "offer", Values: 1}, {Name: "shop", Rows: 1}, {Name: "seen", Values: 1},
			{Name: "sold", Rows: 2}}}}
	if got := w.Findings(t.Context()); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
	rows := table.Snapshot()
	defer rows.Close()
	if got, err := CountExcluded(rows, job); err != nil || got.LeftOutRows != 2 ||
		got.Columns[3].LeftOutRows != 2 || got.Columns[0].LeftOutValues != 1 {
		t.Errorf("for the review: %+v, %v", got, err)
	}
}

func TestOnlyTheBackgroundReadsALargeTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, schema := t.TempDir(), nodetest.ParseSchema(t, basketsSchema)
		tables := storetest.Tables(t, dir)
		table := fedtest.Must(tables.SetSchema("", schema))
		csv, _ := baskets(100, 100)
		head, lines, _ := strings.Cut(csv, "\n")
		storetest.Import(t, table, store.Train, head+"\n"+strings.Repeat(lines, 700))
		_, others := baskets(1400, 1)
		open := func() *Watch {
			return Open(dir, fedtest.Box(t, dir), tables,
				func(*schemas.Schema) bool { return false },
				slog.New(slog.DiscardHandler))
		}
		w := open()
		go w.Run(t.Context(), func() bool { return true })
		time.Sleep(time.Second)
		w.Follow(t.Context(), Job{Name: "daily", Schema: schema}, statisticsOf(schema, others))
		if w.Reportable() != nil {
			t.Error("a round has read the table")
		}
		if w.Findings(t.Context()) != nil {
			t.Error("the status has read the table")
		}
		time.Sleep(checkInterval)
		if w.Findings(t.Context()) == nil {
			t.Error("a resting node does not look when it is asked")
		}
		if open().Findings(t.Context()) == nil {
			t.Error("a stopped node does not look")
		}
	})
}
