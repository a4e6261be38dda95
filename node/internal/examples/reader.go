package examples

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"maps"
	"math"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/family"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/historycache"
	"choir.example/node/store"
)

// ErrNoRows is returned if a table has no training rows.
var ErrNoRows = errors.New("there are no training rows")

// Reader reads one snapshot of a table, converted to a given schema. It either caches or streams
// the examples. That choice depends only on its memory limit and the rows, so the same seed gives
// the same model regardless of other work on the node. A Reader is not safe for concurrent use.
type Reader struct {
	pool     *Pool
	table    *store.Store
	snapshot *store.Snapshot
	schema   *schemas.Schema
	conversion
	// `second` converts rows to the schema of another reader. This reader skips the rows that the
	// other schema rejects; see Intersect.
	second   conversion
	values   int // number of values per row
	gathers  bool
	history  *historycache.Lookup // nil without history features
	totals   historycache.Totals  // empty unless the schema has totals
	maturity *schemas.Maturity    // of the table's schema; nil if no row can wait
	maxBytes int64                // memory limit for rows and examples
	cache    *tableCache
	// shared is true if the pool keeps this reader's cache for later rounds.
	shared  bool
	limits  map[store.Part]int // maximum number of rows per split; see Limit
	minRows map[store.Part]int // minimum number of rows per split; see SetMinRows

	train, eval review.Window
	backtest    BacktestStage // see HoldOut
	// Reader.Ages counts a row as new if it arrived after this Unix time, in milliseconds.
	since int64
	// Validation rows that arrived before this Unix time, in seconds, are skipped.
	arrived int64
	seen    seenRange // see FirstSeenAfter
	// excludeTrained makes the reader skip any validation row that private jobs use for training.
	excludeTrained bool
	coarse         bool // whether rows are selected in fixed-size groups; see Coarse
	order          *timeOrder
	// bands caches the result of bandStarts: the boundaries between groups of rows of similar age.
	bands []stamp

	batch store.Batch

	encoded []encodedColumn
	// `watched` returns the context that Reader.Watch created. Cancelling that context stops the
	// reader from encoding texts. The field may be nil.
	watched func() context.Context
}

// conversion converts a table's rows to another schema.
type conversion struct {
	digest    [32]byte       // digest of the target schema
	terms     *schemas.Terms // nil if no conversion is needed
	misfit    string         // why the rows cannot be converted, or ""
	converted schemas.Row
}

// newConversion returns a conversion without its row buffer.
func newConversion(from, to *schemas.Schema) conversion {
	c := conversion{digest: to.Digest()}
	// Identical schemas need no conversion, unless the model's inputs are texts. Older rows may
	// store only hashes of their texts, and the conversion is needed to skip such rows.
	if from.Digest() == c.digest && to.Inputs() != textvalue.Inputs {
		return c
	}
	if c.misfit = store.Misfit(from, to); c.misfit == "" {
		c.terms = schemas.NewTerms(from, to)
	}
	return c
}

// isLossy reports whether the conversion may skip rows.
func (c *conversion) isLossy() bool { return c.terms != nil && !c.terms.Keep() }

// exampleSet holds the cached examples of one split, as features (x and y), as packed features
// or as rows. Streamed examples have no exampleSet.
type exampleSet struct {
	x, y        []float32
	packed      *packed
	calibration []bool // see family.SetCalibration
	// ownedItems lists, for each example, the items that the customer already has. They are
	// excluded from recommendations.
	ownedItems [][]int32
	rows       []schemas.Row
	spareBytes int64 // unused part of the memory limit for validation examples
}

// reader returns a Reader for a new snapshot of a table. `room` is the Reader's memory limit in
// bytes.
func (p *Pool) reader(table *store.Store, schema *schemas.Schema, room int64) (*Reader, error) {
	sn := table.Snapshot()
	r := &Reader{pool: p, table: table, snapshot: sn, maxBytes: room, order: &timeOrder{}}
	err := r.useTotals(schema)
	if err == nil {
		r, err = r.As(schema)
	}
	if err != nil {
		sn.Close()
		return nil, err
	}
	r.order.follow(r.snapshot)
	return r, nil
}

// As returns a reader of the same snapshot for another schema, with the same training and
// evaluation windows. Closing either reader closes both.
func (r *Reader) As(schema *schemas.Schema) (*Reader, error) {
	other := &Reader{pool: r.pool, snapshot: r.snapshot, schema: schema, values: schema.Values(),
		gathers: schema.Gathers(), maxBytes: r.maxBytes, cache: &tableCache{},
		minRows: maps.Clone(r.minRows), train: r.train, eval: r.eval, excludeTrained: r.excludeTrained,
		since: r.since, arrived: r.arrived, coarse: r.coarse, order: r.order, seen: r.seen,
		table: r.table, encoded: encodedColumns(schema), watched: r.watched, backtest: r.backtest}
	own := r.snapshot.Schema()
	if own == nil {
		return nil, &ReadError{store.ErrNoSchema}
	}
	other.conversion = r.pool.lastConversion.Get([2]*schemas.Schema{own, schema},
		func() conversion { return newConversion(own, schema) })
	if other.misfit != "" {
		return nil, &ReadError{fmt.Errorf("the table's rows do not match schema %s: %s",
			schema.Name, other.misfit)}
	}
	if other.terms != nil {
		other.converted = make(schemas.Row, other.values)
	}
	other.history = r.pool.Histories.Lookup(r.table, schema)
	other.maturity = schemas.NewMaturity(r.snapshot.Schema())
	return other, other.findTotals(r)
}

// Intersect restricts two readers of the same snapshot to the rows that both of their schemas
// accept.
func (r *Reader) Intersect(other *Reader) {
	r.second, other.second = other.conversion, r.conversion
}

// SameRowsAs returns a reader of the same validation rows, in the same order, for a schema with the
// same label. It returns nil if the table cannot supply all of these rows in that schema.
func (r *Reader) SameRowsAs(schema *schemas.Schema) (*Reader, error) {
	own := r.snapshot.Schema()
	// If the table allows it, a value that the schema does not list does not exclude its row.
	lenient := *schema
	lenient.Columns = slices.Clone(schema.Columns)
	for i := range lenient.Columns {
		c := &lenient.Columns[i]
		c.Required = c.Required && (!c.Feature() || c.Name == schema.Label)
	}
	if store.Misfit(own, &lenient) == "" {
		schema = &lenient
	} else if store.Misfit(own, schema) != "" {
		return nil, nil
	}
	other, err := r.As(schema)
	if err != nil {
		return nil, err
	}
	other.second = r.conversion
	other.limits = map[store.Part]int{store.Validation: r.rowLimit(store.Validation)}
	want, err := r.Count(store.Validation)
	if err != nil {
		return nil, err
	}
	got, err := other.Count(store.Validation)
	if err != nil || got != want {
		return nil, err
	}
	return other, nil
}

// Close closes the snapshot.
func (r *Reader) Close() { r.snapshot.Close() }

// Err returns store.ErrErased if rows have been erased or have expired since the snapshot was
// taken. Any results computed from the reader must then be discarded.
func (r *Reader) Err() error { return r.snapshot.Err() }

// Snapshot returns the reader's snapshot, which lets a caller detect erasures without retaining the
// reader's examples.
func (r *Reader) Snapshot() *store.Snapshot { return r.snapshot }

// Watch returns a copy of ctx that is also cancelled when rows of the snapshot are erased or expire
// (see Reader.Err). The reader stops encoding texts when that context is done.
func (r *Reader) Watch(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	r.watched = func() context.Context { return ctx }
	unwatch := r.snapshot.AfterErase(cancel)
	return ctx, func() {
		unwatch()
		cancel()
	}
}

// Count returns the number of rows of a split that a round uses.
func (r *Reader) Count(part store.Part) (int, error) {
	s, err := r.rowsOf(part, r.windowOf(part), r.rowLimit(part))
	if err != nil {
		return 0, err
	}
	return s.n, nil
}

// Unlisted returns the number of validation rows that Evaluate skips because the schema lacks their
// class or item. Together with the evaluated rows, they never exceed MaxEvaluated.
func (r *Reader) Unlisted() (int64, error) {
	s, err := r.used(store.Validation)
	if err != nil {
		return 0, err
	}
	return int64(max(min(s.unlisted, r.MaxEvaluated()-s.n), 0)), nil
}

// Limit restricts the round to the newest maxRows rows of a split.
func (r *Reader) Limit(part store.Part, maxRows int) {
	if r.limits == nil {
		r.limits = map[store.Part]int{}
	}
	r.limits[part] = min(maxRows, r.rowLimit(part))
}

func (r *Reader) rowLimit(part store.Part) int {
	return cmp.Or(r.limits[part], r.pool.budget.Limit(r.schema, part))
}

func (r *Reader) windowOf(part store.Part) review.Window {
	if part == store.Train {
		return r.train
	}
	return r.eval
}

// used returns the rows that a round uses from the given split. It returns ErrNoRows if the
// training split has none.
func (r *Reader) used(part store.Part) (*rows, error) {
	s, err := r.rowsOf(part, r.windowOf(part), r.rowLimit(part))
	if err == nil && part == store.Train && s.n == 0 {
		err = ErrNoRows
	}
	return s, err
}

// Statistics computes the sums for the column statistics from at most maxRows training rows. It
// normally uses the first rows. These may be unrepresentative, for example all from one year or one
// class. It therefore uses evenly spaced rows if there are more than DefaultMaxRows rows, or if the
// run trains on recent rows only.
func (r *Reader) Statistics(maxRows int64) (sums []int64, summed int64, err error) {
	s, err := r.used(store.Train)
	if err != nil {
		return nil, 0, err
	}
	all, at := int64(s.n), int64(0)
	maxRows = min(maxRows, all)
	windowed := cmp.Or(r.train, r.eval) != review.Window{}
	if all <= DefaultMaxRows && !windowed || r.schema.LabelColumn().Kind == schemas.ID {
		all = maxRows
	}
	sums, s.asTexts = make([]int64, r.schema.StatLen()), true
	err = s.inOrder(r.rowsThatFit(min(r.maxBytes/8, inOrderBytes)), func(rows []schemas.Row) error {
		taken := rows[:0]
		for _, row := range rows {
			if at++; summed < maxRows && at*maxRows/all > summed {
				taken, summed = append(taken, row), summed+1
			}
		}
		for i, v := range schemas.Collect(r.schema, taken) {
			sums[i] += v
		}
		return nil
	})
	return sums, summed, err
}

// Train prepares `work` for training, by giving it the training examples and their cache. Set
// `tally` if the model learns from sums over its examples, as trees do. Such a model reads the
// examples in order and caches some state for each example.
func (r *Reader) Train(stats *schemas.Statistics, work *fedavg.Work, tally bool) error {
	k := r.cacheFor(stats)
	s, err := r.used(store.Train)
	if err != nil {
		return err
	}
	room, each := r.maxBytes/8*5, 4*int64(stats.Schema().Features())+8
	if r.gathers {
		room = r.maxBytes / 8 * 3 // leave memory for a batch of rows with their item histories
	}
	if tally {
		each += each/2 + 16 + 4*int64(r.schema.Classes())
	}
	kept, n, changes := k.sets[store.Train], int64(s.n), k.changes
	// Reset the flag, so that the next round can cache the examples in memory if the table has
	// stopped changing.
	k.changes = false
	scoreBytes := 4 * n * int64(max(r.schema.Classes(), 3))
	packedEach, packs := packedBytes(stats.Schema())
	switch {
	case kept != nil:
	// Load all features into memory if they fit. The exception is a model that caches state for
	// each example (`tally`) while the table keeps changing. Its examples are streamed instead,
	// because the state of loaded examples is lost whenever the table changes.
	case n*each <= room && !(tally && changes):
		r.reserve(n*each, r.scanBytes())
		kept, err = s.matrix(stats, false)
	case tally && !changes && packs && scoreBytes <= min(room-n*packedEach, r.maxBytes/2):
		r.reserveScores(scoreBytes)
		r.reserve(n*packedEach, r.scanBytes())
		kept, err = s.pack(stats)
	case n*(r.rowBytes()+4) <= room && !tally:
		r.reserve(n*(r.rowBytes()+4), r.scanBytes())
		kept, err = s.copied()
	default:
		if !k.streamed {
			k.cache, k.streamed = fedavg.Cache{}, true
		}
		if tally {
			r.reserveScores(min(r.maxBytes/2, scoreBytes))
		}
		r.reserve(0, r.maxBytes/2)
		work.Cache = &k.cache
		source, err := s.stream(stats)
		work.Source = source
		if tally {
			source.periods = schemas.PeriodsOf(r.DatedSchema())
			family.SetCalibration(work.Cache, source.calibration)
		}
		return err
	}
	if err != nil {
		return err
	}
	k.sets[store.Train], k.streamed = kept, kept.packed != nil
	work.X, work.Y, work.Cache = kept.x, kept.y, &k.cache
	// The cache can outlive the examples, so it must not point into them.
	family.SetCalibration(work.Cache, new(kept.calibration))
	switch {
	case kept.packed != nil:
		work.Source = kept.packed
	case kept.rows != nil:
		work.Source = datasets.NewSource(stats, kept.rows)
	}
	return nil
}

// reserveScores reserves the memory in which a model caches its outputs for the training examples,
// unless an earlier round has done so.
func (r *Reader) reserveScores(bytes int64) {
	if !r.cache.tallied {
		r.reserve(bytes, 0)
		r.cache.tallied = true
	}
}

// scanBytes returns the size in bytes of each batch of rows in a sequential pass.
func (r *Reader) scanBytes() int64 {
	if r.gathers {
		return r.maxBytes / 2
	}
	return min(r.maxBytes/8, inOrderBytes)
}

// Evaluate evaluates a predictor on the validation rows. `outputs` is the number of outputs that
// the predictor produces per row.
func (r *Reader) Evaluate(
	stats *schemas.Statistics, judge task.Task, p task.Predictor, outputs int,
) (sum model.Evaluation, err error) {
	err = r.ValidationExamples(stats, p, outputs,
		func(p task.Predictor, x, y []float32, has [][]int32) {
			sum.Add(task.Evaluate(judge, p, outputs, x, y, has...))
		})
	return sum, err
}

// ValidationExamples passes the examples of the rows that Validation reads to the callback, in the
// same order and one batch at a time. It caches them if they fit in the memory limit. The callback
// also receives a predictor with the same outputs as p, which continues from those of the previous
// call if it can.
func (r *Reader) ValidationExamples(
	stats *schemas.Statistics, p task.Predictor, outputs int,
	do func(p task.Predictor, x, y []float32, has [][]int32),
) error {
	k := r.cacheFor(stats)
	if k.sets[store.Validation] == nil {
		s, err := r.used(store.Validation)
		if err != nil {
			return err
		}
		n, room := int64(s.n), r.maxBytes/4
		bytes := n*(4*int64(stats.Schema().Features())+28) + min(4*n*int64(outputs), 16*mib)
		// The schema has item histories. Leave memory for building them, and for the lists of items
		// that customers already have.
		if r.gathers {
			room, bytes = r.maxBytes/8, bytes+8*int64(r.snapshot.Count(store.Train))
		}
		var set *exampleSet
		packedEach, packs := packedBytes(stats.Schema())
		switch {
		case bytes <= room:
			r.reserve(bytes, r.scanBytes())
			set, err = s.matrix(stats, true)
		// Pack only if the outputs can be cached too, which saves more as the trees grow.
		case packs && n*(packedEach+4*int64(outputs)) <= room:
			bytes = n * packedEach
			r.reserve(bytes, r.scanBytes())
			set, err = s.pack(stats)
		default:
			p = r.incremental(p, 4*n*int64(outputs), room)
			r.reserve(0, r.scanBytes())
			batch := family.ChunkRows(max(stats.Schema().Features(), outputs))
			return s.each(true, func(rows []schemas.Row, has [][]int32) error {
				schemas.EachBatch(stats, rows, batch, func(first int, x, y []float32) {
					do(p, x, y, has[min(first, len(has)):])
				})
				return nil
			})
		}
		if err != nil {
			return err
		}
		set.spareBytes, k.sets[store.Validation] = room-bytes, set
	}
	v := k.sets[store.Validation]
	if v.packed != nil {
		width := len(v.packed.columns)
		p = r.incremental(p, 4*int64(v.packed.Len())*int64(outputs), v.spareBytes)
		return family.EachChunk(v.packed, width, family.ChunkRows(max(width, outputs)),
			func(x, y []float32) error {
				do(p, x, y, nil)
				return nil
			})
	}
	p = r.incremental(p, 4*int64(len(v.y))*int64(outputs), v.spareBytes)
	do(p, v.x, v.y, v.ownedItems)
	return nil
}

// incremental lets a predictor continue from the previous round's validation outputs, if it can do
// so and their size in bytes is within the limit. Otherwise it returns p.
func (r *Reader) incremental(p task.Predictor, bytes, limit int64) task.Predictor {
	growing, ok := p.(family.Incremental)
	if !ok || bytes > limit {
		return p
	}
	if k := r.cache; bytes > k.predictionBytes {
		r.reserve(bytes-k.predictionBytes, 0)
		k.predictionBytes = bytes
	}
	return growing.WithCache(&r.cache.predictions)
}

// Validation passes the validation rows to the callback, one batch at a time. The callback also
// receives, for each row, the items that the row's owner already had.
func (r *Reader) Validation(do func(rows []schemas.Row, has [][]int32)) error {
	s, err := r.used(store.Validation)
	if err != nil {
		return err
	}
	return s.each(true, func(rows []schemas.Row, has [][]int32) error {
		do(rows, has)
		return nil
	})
}

// Each passes the rows that a round uses from the given split to the callback, one batch at a time.
func (r *Reader) Each(part store.Part, do func(rows []schemas.Row) error) error {
	s, err := r.used(part)
	if err != nil {
		return err
	}
	return s.each(false, func(rows []schemas.Row, _ [][]int32) error { return do(rows) })
}

// Digest writes the training and validation rows to a hash.
func (r *Reader) Digest(h hash.Hash) error {
	for _, part := range []store.Part{store.Train, store.Validation} {
		s, err := r.rowsOf(part, r.windowOf(part), r.pool.budget.Limit(r.schema, part))
		if err != nil {
			return err
		}
		fmt.Fprintf(h, " %d", s.n)
		s.asTexts = true
		var b []byte
		if err := s.inOrder(r.rowsThatFit(mib/8), func(rows []schemas.Row) error {
			for _, row := range rows {
				for _, v := range row {
					b = binary.LittleEndian.AppendUint64(b, math.Float64bits(v))
				}
			}
			_, err := h.Write(b)
			b = b[:0]
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// matrix returns the features and labels of the rows. If `held` is true, it also collects the items
// that each row's owner already had.
func (s *rows) matrix(stats *schemas.Statistics, held bool) (*exampleSet, error) {
	width, at, periods := stats.Schema().Features(), 0, schemas.PeriodsOf(s.DatedSchema())
	m := &exampleSet{x: make([]float32, s.n*width), y: make([]float32, s.n)}
	err := s.each(held, func(rows []schemas.Row, has [][]int32) error {
		if at += len(rows); at <= s.n {
			stats.RowFeatures(rows, m.x[(at-len(rows))*width:at*width])
			stats.RowLabels(rows, m.y[at-len(rows):at])
			m.calibration = periods.AppendCalibration(m.calibration, rows...)
		}
		m.ownedItems = append(m.ownedItems, has...)
		return nil
	})
	if err == nil && at != s.n {
		err = errMiscounted(s.n)
	}
	if err != nil {
		return nil, err
	}
	return m, nil
}

// copied loads all selected rows into memory, without converting them to features.
func (s *rows) copied() (*exampleSet, error) {
	w := newWindow(s.n, s.values)
	err := s.each(false, func(rows []schemas.Row, _ [][]int32) error {
		for _, row := range rows {
			w.add(row)
		}
		return nil
	})
	return &exampleSet{rows: w.rows}, err
}

// MaxErasureRetries limits how often work on a table is attempted. The work must start again
// whenever rows are erased while it is running.
const MaxErasureRetries = 20
