package examples

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/fedavg"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// poolOf returns a pool that gives rounds room bytes of memory.
func poolOf(room int64) *Pool {
	return NewPool(Budget{Memory: programMemory + room*32/15, Explicit: true, MaxRows: DefaultMaxRows})
}

const plenty = 1 << 28

const salesSchema = `{"name":"sales","unit":"row","label":"y","columns":[
	{"name":"n","kind":"numeric","min":0,"max":1e6},
	{"name":"price","kind":"numeric","min":-9,"max":9},
	{"name":"shelf","kind":"id","min":1,"max":500},
	{"name":"user","kind":"id","min":1,"max":1000,"owner":true,"required":true},
	{"name":"y","kind":"category","categories":["a","b","c"]}]}`

// sales returns a table whose training rows are numbered and sorted by label. The rows use two
// thirds of the possible shelves.
func sales(t testing.TB, train, validation int) *store.Store {
	s, rng := storetest.Open(t, t.TempDir()), rand.New(rand.NewPCG(1, 1))
	if err := s.SetSchema(nodetest.ParseSchema(t, salesSchema)); err != nil {
		t.Fatal(err)
	}
	for i, n := range []int{train, validation} {
		csv := []byte("n,price,shelf,user,y\n")
		for row := range n {
			class := 3 * row / n
			csv = fmt.Appendf(csv, "%d,%.2f,%d,%d,%c\n", row, float64(class)+rng.NormFloat64()/2,
				1+rng.IntN(333), 1+rng.IntN(1000), 'a'+class)
		}
		if n > 0 {
			storetest.Import(t, s, store.Parts()[i], string(csv))
		}
	}
	return s
}

// lesson is a job on a table, with its first model.
type lesson struct {
	jobspec.Job
	t      testing.TB
	table  *store.Store
	stats  *schemas.Statistics
	params []float32
}

func lessonOf(t testing.TB, table *store.Store, settings fedavg.Settings) *lesson {
	t.Helper()
	algorithm, err := jobspec.Encode(&settings)
	check(t, err)
	job, err := jobspec.Parse(&choirv1.JobSpec{Name: "job", Schema: table.Schema().Encode(),
		Algorithm: algorithm, WeightCap: fedavg.MaxWeight}, nil)
	check(t, err)
	l := &lesson{Job: job, t: t, table: table}
	l.stats, err = schemas.NewStatistics(job.Schema, schemas.Collect(job.Schema, l.rows(store.Train)))
	check(t, err)
	l.params = job.Initial(l.stats, 1)
	return l
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (l *lesson) rows(part store.Part) []schemas.Row {
	rows, err := l.table.Rows(part)
	check(l.t, err)
	return rows
}

func (l *lesson) reader(p *Pool) *Reader {
	r, err := p.Round(l.table, l.Schema)
	check(l.t, err)
	l.t.Cleanup(r.Close)
	return r
}

// work returns the work of a round. If p is nil, the work holds the matrix of all rows.
func (l *lesson) work(p *Pool, round uint64) fedavg.Work {
	w := fedavg.Work{Global: l.params, Shared: l.Shared(l.FirstState()), Seed: 5, Round: round}
	if p == nil {
		w.X, w.Y = l.stats.Matrix(l.rows(store.Train))
	} else {
		check(l.t, l.reader(p).Train(l.stats, &w, l.Counts(round)))
	}
	return w
}

func (l *lesson) update(w fedavg.Work) *fedavg.Update {
	c, err := fedavg.NewClient(l.Algorithm)
	check(l.t, err)
	u, err := c.Update(l.t.Context(), w)
	check(l.t, err)
	return u
}

// advance computes the next model from one update.
func (l *lesson) advance(u *fedavg.Update, round uint64) {
	sum := fedavg.NewSum(l.ShapeIn(round))
	err := sum.Add(u)
	check(l.t, err)
	l.params, err = l.Combine(l.params, l.FirstState(),
		fedavg.Counted{Sum: sum, Fleet: 1, Round: round})
	check(l.t, err)
}

// evaluate evaluates the model on the validation rows. If p is nil, it loads them all at once.
func (l *lesson) evaluate(p *Pool) model.Evaluation {
	m := &model.Model{Network: l.Network, Params: l.params, Schema: l.Schema, Statistics: l.stats}
	if p == nil {
		all := slices.Concat(l.rows(store.Train), l.rows(store.Validation))
		e, err := task.EvaluateRows(m, l.rows(store.Validation), schemas.NewHoldings(l.Schema, all))
		check(l.t, err)
		return e
	}
	judge, err := task.OfModel(m)
	check(l.t, err)
	e, err := l.reader(p).Evaluate(l.stats, judge, m.Predictor(), l.Network.Outputs())
	check(l.t, err)
	return e
}

func network(strategy string) fedavg.Settings {
	return fedavg.Settings{Inputs: schemas.InputsPiecewise,
		Strategy:     fedavg.StrategySettings{Name: strategy},
		Architecture: model.Architecture{Name: model.WideDeepName, Hidden: []int{8}},
		Local:        fedavg.LocalSettings{Epochs: 2, Batch: 32, LearningRate: .05}}
}

// If the rows fit in memory, results are bit-identical to those from the whole matrix, even if the
// encoded features do not fit.
func TestRowsThatFitKeepTheirBits(t *testing.T) {
	table, all := sales(t, 700, 100), map[string]fedavg.Settings{}
	for _, name := range []string{"fedavg", "scaffold", "fednova", "q-fedavg", "fedsgd"} {
		all[name] = network(name)
	}
	adjusted, full := all["fedavg"], all["fedsgd"]
	adjusted.Local.LogitAdjustment, full.Local.Epochs = true, 1
	fair := all["q-fedavg"]
	fair.Strategy.Q = 1
	all["fedavg"], all["fedsgd"], all["q-fedavg"] = adjusted, full, fair
	for name, settings := range all {
		l := lessonOf(t, table, settings)
		want := l.update(l.work(nil, 1))
		for room, bySource := range map[int64]bool{plenty: false, 100_000: true} {
			w := l.work(poolOf(room), 1)
			if _, rows := w.Source.(*datasets.Source); rows != bySource {
				t.Fatalf("%s in %d bytes: the source is %T", name, room, w.Source)
			}
			if !reflect.DeepEqual(l.update(w), want) {
				t.Errorf("%s in %d bytes: another update", name, room)
			}
		}
	}
}

func TestStreamedSumsAreExact(t *testing.T) {
	l := lessonOf(t, sales(t, 3000, 1000), network("fedavg"))
	for _, maxRows := range []int64{1234, 5000} {
		sums, n, err := l.reader(poolOf(50_000)).Statistics(maxRows)
		check(t, err)
		if n != min(maxRows, 3000) ||
			!slices.Equal(sums, schemas.Collect(l.Schema, l.rows(store.Train)[:n])) {
			t.Errorf("other statistics of %d rows, at most %d", n, maxRows)
		}
	}
	for _, room := range []int64{plenty, 50_000} {
		if got, want := l.evaluate(poolOf(room)), l.evaluate(nil); !reflect.DeepEqual(got, want) {
			t.Errorf("in %d bytes: %+v, want %+v", room, got, want)
		}
	}
}

// pass makes one pass over a source and returns the first feature of each example.
func pass(t *testing.T, s model.Source, width int, rng *rand.Rand) (first []float32) {
	s.Begin(rng)
	x, y := make([]float32, s.Len()*width), make([]float32, s.Len())
	check(t, s.Read(x, y))
	if s.Read(x[:width], y[:1]) == nil {
		t.Error("a pass has more examples than Len")
	}
	for i := range y {
		first = append(first, x[i*width])
	}
	return first
}

// A table that is sorted by label and eight times as large as the streaming window trains as well
// as it does in memory.
func TestStreamOfASortedTable(t *testing.T) {
	tier.Long.Require(t)
	settings := network("fedavg")
	settings.Inputs, settings.Local.Epochs = "", 1
	l := lessonOf(t, sales(t, 48_000, 1000), settings)
	p, width := poolOf(800_000), l.Network.Inputs()
	p.budget.MaxRows = 47_500
	s := l.work(p, 1).Source.(*stream)
	x, _ := l.stats.Matrix(l.rows(store.Train)[500:])
	ordered, seeded := pass(t, s, width, nil), func(seed uint64) []float32 {
		return pass(t, s, width, rand.New(rand.NewPCG(seed, 0)))
	}
	for i, v := range ordered {
		if v != x[i*width] {
			t.Fatalf("example %d is not that of the newest rows", i)
		}
	}
	one := seeded(1)
	if !slices.Equal(one, seeded(1)) || slices.Equal(one, seeded(2)) ||
		!slices.Equal(slices.Sorted(slices.Values(one)), ordered) {
		t.Error("a pass is no permutation that follows from its seed")
	}
	first, loss := l.params, map[*Pool]float64{}
	for _, p := range []*Pool{nil, p} {
		l.params = first
		l.advance(l.update(l.work(p, 1)), 1)
		e := l.evaluate(nil)
		loss[p] = e.MeanLoss()
	}
	if loss[p] > loss[nil]+.03 {
		t.Errorf("loss %.3f, and %.3f in memory", loss[p], loss[nil])
	}
}

// Trees get the same sums from streamed chunks, regardless of what is cached and how the table
// grows.
func TestTreesStream(t *testing.T) {
	l := lessonOf(t, sales(t, 17_000, 0),
		fedavg.Settings{Architecture: model.Architecture{Name: "trees", Depth: 2}})
	p := poolOf(250_000) // enough memory for the scores of one chunk
	for round := uint64(1); round <= 7; round++ {
		if round%3 == 0 {
			storetest.Import(t, l.table, store.Train,
				fmt.Sprintf("n,price,shelf,user,y\n%d,1,1,1,a\n", round))
		}
		w := l.work(p, round)
		u := l.update(w)
		if w.Source == nil || !reflect.DeepEqual(u, l.update(l.work(nil, round))) {
			t.Fatalf("round %d: another update, from %T", round, w.Source)
		}
		l.advance(u, round)
	}
}

// Validation outputs are cached only within the memory limit, and never change an evaluation.
func TestTreesEvaluateIncrementally(t *testing.T) {
	for room, cached := range map[int64]bool{plenty: true, 60_000: true, 20_000: false} {
		l := lessonOf(t, sales(t, 300, 600),
			fedavg.Settings{Architecture: model.Architecture{Name: "trees", Depth: 2, Trees: 20}})
		measured, err := task.OfModel(
			&model.Model{Network: l.Network, Schema: l.Schema, Statistics: l.stats})
		check(t, err)
		p, initial := poolOf(room), l.params
		for round := uint64(1); round <= 10; round++ {
			switch round {
			case 4:
				storetest.Import(t, l.table, store.Validation, "n,price,shelf,user,y\n1,1,1,1,a\n")
			case 6:
				_, err := l.table.Delete(l.table.List()[2].ID)
				check(t, err)
			case 8:
				l.params = initial
			}
			l.advance(l.update(l.work(nil, round)), round)
			r, predictor := l.reader(p), family.Of(l.Network.Family()).Predictor(l.params)
			got, err := r.Evaluate(l.stats, measured, predictor, l.Network.Outputs())
			check(t, err)
			if want := l.evaluate(nil); !reflect.DeepEqual(got, want) {
				t.Fatalf("round %d in %d bytes: got %v, want %v", round, room, got, want)
			}
			used := family.LoadCache(&r.cache.predictions) != nil
			if used != cached || p.Bytes() > room/4 || cached && p.Bytes() < 600*3*4 {
				t.Fatalf("round %d: cached is %v, with %d of %d bytes", round, used, p.Bytes(), room)
			}
			r.Close()
		}
	}
}

// New rows invalidate the cached matrix, so trees stream their rows only while new rows are
// arriving.
func TestTreesStreamWhileRowsArrive(t *testing.T) {
	l := lessonOf(t, sales(t, 100, 0),
		fedavg.Settings{Architecture: model.Architecture{Name: "trees"}})
	p := poolOf(plenty)
	for round, arrive := range []bool{false, true, true, false} {
		if arrive {
			storetest.Import(t, l.table, store.Train,
				fmt.Sprintf("n,price,shelf,user,y\n%d,1,1,1,a\n", round))
		}
		if w := l.work(p, 1); (w.Source != nil) != arrive {
			t.Errorf("round %d: the source is %T", round, w.Source)
		}
	}
}

// purchases returns a recommender's table whose rows are not in time order. Customer 1 has ofFirst
// rows.
func purchases(t testing.TB, rows, ofFirst int) *store.Store {
	s, rng := storetest.Open(t, t.TempDir()), rand.New(rand.NewPCG(2, 2))
	check(t, s.SetSchema(nodetest.ParseSchema(t, `{"name":"bought","unit":"row","label":"item",
		"columns":[{"name":"user","kind":"id","min":1,"max":1000,"owner":true,"required":true},
		{"name":"at","kind":"time","required":true},
		{"name":"before","kind":"sequence","of":"item","by":"user","length":3,"max":40},
		{"name":"item","kind":"id","min":1,"max":40}]}`)))
	for i, part := range []store.Part{store.Train, store.Validation, store.Train} {
		csv := []byte("user,at,item\n")
		for row := range rows / 3 {
			user := 2 + rng.IntN(200)
			if i == 0 && row < ofFirst {
				user = 1
			}
			csv = fmt.Appendf(csv, "%d,%d,%d\n", user, 1_700_000_000+rng.IntN(5000), 1+rng.IntN(40))
		}
		storetest.Import(t, s, part, string(csv))
	}
	return s
}

func TestHistoriesAreGatheredByOwner(t *testing.T) {
	table := purchases(t, 1500, 60)
	settings := fedavg.Settings{Architecture: model.DefaultArchitecture(table.Schema())}
	settings.Recommend = "both"
	settings.Architecture = settings.Architecture.For(table.Schema())
	l := lessonOf(t, table, settings)
	want := l.update(l.work(nil, 1))
	l.advance(want, 1)
	for _, room := range []int64{plenty, 40_000, 20_000} {
		p := poolOf(room)
		if !reflect.DeepEqual(l.update(l.work(p, 1)), want) {
			t.Errorf("in %d bytes: other counts", room)
		}
		if got, want := l.evaluate(p), l.evaluate(nil); !slices.Equal(got.Sums, want.Sums) {
			t.Errorf("in %d bytes: sums %v, want %v", room, got.Sums, want.Sums)
		}
		if u := l.update(l.work(p, 2)); u.Weight != 1000 ||
			room == plenty && !reflect.DeepEqual(u, l.update(l.work(nil, 2))) {
			t.Errorf("in %d bytes: another update, of %d rows", room, u.Weight)
		}
	}
	err := l.reader(poolOf(10_000)).Validation(func([]schemas.Row, [][]int32) {})
	if short := (*MemoryError)(nil); !errors.As(err, &short) {
		t.Errorf("a history that does not fit gives %v", err)
	}
	nodetest.WantError(t, err, "one customer requires loading 60 rows", "set memory: 34MiB")
}

func TestTablesShareTheBudgetAndErasureDropsExamples(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, one := poolOf(300_000), lessonOf(t, sales(t, 1000, 0), network("fedavg"))
		first, bytes := one.work(p, 1), p.Bytes()
		if again := one.work(p, 2); bytes == 0 || &again.X[0] != &first.X[0] {
			t.Error("examples are not kept between rounds")
		}
		other := lessonOf(t, sales(t, 1000, 0), network("fedavg"))
		other.work(p, 1)
		if p.Bytes() != bytes {
			t.Errorf("two tables keep %d bytes, and there is room for %d", p.Bytes(), bytes)
		}
		r := other.reader(p)
		ctx, stop := r.Watch(t.Context())
		defer stop()
		_, err := other.table.Delete(other.table.List()[0].ID)
		check(t, err)
		synctest.Wait()
		if p.Bytes() != 0 || ctx.Err() == nil || !errors.Is(r.Err(), store.ErrErased) {
			t.Errorf("after an erasure: %d bytes, %v, %v", p.Bytes(), ctx.Err(), r.Err())
		}
	})
}

func TestBudget(t *testing.T) {
	for text, want := range map[string]string{"64MiB": "", "1.5 GB": "", "47MiB": "at least 48MiB",
		"64": "with a unit", "-1GiB": "with a unit", "MiB": "with a unit"} {
		if _, err := NewBudget(text, 0); (err == nil) != (want == "") ||
			!strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
	b, _ := NewBudget("48MiB", 100)
	table := sales(t, 150, 100)
	if cuts := b.DescribeLimits(table, b.HistoryRows(0)); len(cuts) != 1 ||
		!strings.Contains(cuts[0],
			"the newest 100 of the 150 training rows of sales; the limit is set by round_rows") {
		t.Errorf("cuts: %q", cuts)
	}
	if cuts := b.DescribeLimits(purchases(t, 240, 0), b.HistoryRows(0)); cuts != nil {
		t.Errorf("a recommender's cuts: %q", cuts)
	}
	check(t, NewPool(b).CheckModel(11<<20, 0))
	nodetest.WantError(t, NewPool(b).CheckModel(16_200_000, 0), "about 16MiB",
		"memory budget of 48MiB",
		"(55MiB including choir and its other work", "set memory: 55MiB")
	nodetest.WantError(t, NewPool(b).CheckModel(11<<20, 1<<20), "about 12MiB",
		"1MiB for updates that are waiting")
	b, _ = NewBudget("55MiB", 0)
	check(t, NewPool(b).CheckModel(16_200_000, 0))
}
