package examples

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/node/store"
)

// rows is a selection of a snapshot's rows, converted to a job's schema.
type rows struct {
	*Reader
	selection
	days *dayFilter // nil unless a private job reads only recent days

	// If `stamped` is true, rows.read always computes each selected row's position in time order,
	// even if the filter does not need it. The position is stored in the `at` field.
	stamped bool
	// `at` is the current row's position in time order. It is valid while rows.read passes that row
	// to its callback.
	at stamp
	// `tag` is an optional function that classifies a row by its position in time order. While
	// rows.each or rows.inOrder passes a batch to a callback, the `tags` field holds the function's
	// result for each row of that batch.
	tag  func(stamp) uint8
	tags []uint8

	// `block` and `index` locate the current row. They are valid while rows.read passes that row to
	// its callback.
	block, index int
	// asTexts is true if text columns keep their text instead of being replaced with embedding
	// vectors.
	asTexts        bool
	counting       bool  // true while rows are only counted
	withoutHistory bool  // true if history features are not computed
	encodeErr      error // first error from replacing texts with vectors
}

// filter selects rows of a table.
type filter struct {
	// `part` is the split to select. The special value trainAndValidation selects both the training
	// and the validation split. An empty value selects the rows that a private job trains on.
	part  store.Part
	from  stamp // rows before this point in time order are skipped
	to    stamp // rows from this point on are skipped, unless it is zero
	dated bool  // if true, rows without a date of their own are skipped
	first int64 // rows that arrived before this time are skipped
	until int64 // rows that arrived after this time are skipped
	raw   bool  // if true, the job's schema is not used to convert or filter rows

	// firstPosition applies to rows that arrived exactly at the time in the `first` field. Such a
	// row is selected only if its storage position is at least firstPosition.
	firstPosition uint64
}

const (
	trainAndValidation store.Part = "train and validation"
	noDeadline         int64      = math.MaxInt64
)

func (f filter) isRestricted() bool {
	return f.from != earliest || f.first > 0 || f.until != noDeadline || f.needsEveryRow()
}

// needsEveryRow reports whether the filter has a condition that count does not test on whole blocks.
func (f filter) needsEveryRow() bool { return f.to != stamp{} || f.dated }

// precedes reports whether a row arrived before the start of the filter's range.
func (f filter) precedes(arrived int64, place uint64) bool {
	return arrived < f.first || arrived == f.first && place < f.firstPosition
}

// selection is a filter together with the number of rows that match it.
type selection struct {
	filter
	counts []int32 // matching rows per block
	n      int     // sum of counts
	// unlisted counts the rows that would match if the schema listed their class or item.
	unlisted int
	// heldOutFrom is the cutoff in Unix seconds if these are the later rows of a backtest, or else 0.
	heldOutFrom int64
	// skip, if not nil, omits rows, such as validation rows whose group has training rows.
	skip func(block, row int) bool
}

// selectionKey is the cache key of a selection.
type selectionKey struct {
	schema           [32]byte
	also             [32]byte
	first            int64
	part             store.Part
	window           review.Window
	minRows, maxRows int
	excludeTrained   bool
	coarse           bool
	seen             seenRange
	periodsBack      int
	backtest         BacktestStage
}

// maxSelections is the maximum number of cached selections per table. A round needs up to six.
const maxSelections = 16

// rowsOf returns the rows of a split within a window. If there are more than maxRows, it returns
// only the newest.
func (r *Reader) rowsOf(part store.Part, w review.Window, maxRows int) (*rows, error) {
	c := selectionKey{r.digest, r.second.digest, 0, part, w, max(r.minRows[part], 1), maxRows,
		r.excludeTrained, r.coarse, r.seen, r.periodsBack(part), r.backtest}
	if part == store.Validation {
		c.first = r.arrived
	}
	if known := r.order.selections[c]; known != nil {
		return &rows{Reader: r, selection: *known}, nil
	}
	var s *rows
	var err error
	if part == store.Validation {
		maxRows, err = r.listedLimit(maxRows)
	}
	switch {
	case err != nil:
	case r.backtest != 0 && part != trainAndValidation:
		s, err = r.backtestRows(part, c.minRows, maxRows)
	default:
		s, err = r.windowRows(c, maxRows)
	}
	if err != nil {
		return nil, err
	}
	if len(r.order.selections) >= maxSelections {
		clear(r.order.selections)
	}
	r.order.selections[c] = new(s.selection)
	return s, nil
}

// windowRows is rowsOf outside a backtest.
func (r *Reader) windowRows(c selectionKey, maxRows int) (*rows, error) {
	from, err := r.startOf(c.window)
	if err == nil {
		from, err = r.coverPeriods(c.part, from)
	}
	if err != nil {
		return nil, err
	}
	f := filter{part: c.part, from: from, first: c.first, until: noDeadline}
	s, err := r.count(f)
	switch {
	case err != nil:
	case r.coarse && (f.isRestricted() || s.n > maxRows):
		s, err = s.inCells(c.minRows, maxRows)
	case s.n < c.minRows && f.isRestricted():
		f.from, maxRows = earliest, min(maxRows, c.minRows)
		s, err = r.count(f)
	}
	if err == nil && s.n > maxRows {
		if f.from, err = s.nth(maxRows); err == nil {
			s, err = r.count(f)
		}
	}
	return s, err
}

// listedLimit returns the part of a limit on validation rows that is for rows with a listed label.
// The rest is left for the other rows, which count as misses; see Unlisted.
func (r *Reader) listedLimit(maxRows int) (int, error) {
	if !r.isLossy() {
		return maxRows, nil
	}
	s, err := r.count(filter{part: store.Validation, from: earliest, first: r.arrived,
		until: noDeadline})
	if err != nil || s.n+s.unlisted <= maxRows {
		return maxRows, err
	}
	return max(1, int(int64(maxRows)*int64(s.n)/int64(s.n+s.unlisted))), nil
}

// count builds the selection of rows that match a filter, by counting the matches in each block. It
// reads a block's rows only if the count cannot be derived from the block's metadata.
func (r *Reader) count(f filter) (*rows, error) {
	s := &rows{Reader: r, selection: selection{filter: f, counts: make([]int32, r.snapshot.Blocks())}}
	s.counting = true
	defer func() { s.counting = false }()
	lossy := (r.isLossy() || r.second.isLossy()) && !f.raw
	if f.part == store.Validation {
		var err error
		if s.skip, err = r.snapshot.Straddling(); err != nil {
			return nil, &ReadError{err}
		}
	}
	for block := range s.counts {
		n, whole := r.countIn(block, f.part), !lossy && s.skip == nil && r.seen == seenRange{}
		if f.part == "" && r.maturity != nil {
			n, whole = 1, false // private jobs may use rows that the block counts as waiting
		}
		if n > 0 && f.isRestricted() {
			span, err := r.spanOf(block)
			if err != nil {
				return nil, err
			}
			place := r.order.blocks[block].Place << 16
			if span.newest.before(f.from) || span.first > f.until || f.precedes(span.last, place|0xffff) {
				continue
			}
			whole = whole && !span.oldest.before(f.from) && !f.precedes(span.first, place) &&
				span.last <= f.until && !f.needsEveryRow()
		}
		if n > 0 && !whole {
			n = 0
			if err := s.read(block, func(_ schemas.Row, mine bool) {
				if mine {
					n++
				}
			}); err != nil {
				return nil, err
			}
		}
		s.counts[block], s.n = int32(n), s.n+n
	}
	return s, nil
}

// countIn returns how many rows of a block belong to the given split. If no split is given, it
// counts the rows that a private job trains on.
func (r *Reader) countIn(block int, part store.Part) int {
	switch {
	case part == "" && !r.snapshot.TrainsPrivately(block), r.wasTrainedOn(block, part):
		return 0
	case part == "" || part == trainAndValidation:
		return r.snapshot.CountIn(block, store.Train) + r.snapshot.CountIn(block, store.Validation)
	}
	return r.snapshot.CountIn(block, part)
}

// read passes every selected row of a block to the callback, with the `mine` argument set to true.
// Item histories are built from all rows. If the schema has such histories, the callback therefore
// also receives the unselected rows, with `mine` set to false. A row is valid only until the
// callback returns.
func (s *rows) read(block int, each func(row schemas.Row, mine bool)) error {
	if s.part == "" && !s.snapshot.TrainsPrivately(block) {
		return nil
	}
	if s.days != nil && s.days.counted && s.counts[block] == 0 {
		return nil
	}
	if err := s.snapshot.ReadWithWaiting(block, &s.batch); err != nil {
		return &ReadError{err}
	}
	s.block = block
	for i := range s.encoded {
		s.encoded[i].block = nil
	}
	others, either := s.gathers && s.part != "" && !s.raw, s.part == "" || s.part == trainAndValidation
	stamped, excluded := s.stamped || s.tag != nil || s.isRestricted(), s.wasTrainedOn(block, s.part)
	for i := range s.batch.Len() {
		part := s.batch.Meta[i].Part
		mine := (part == s.part && !excluded || either && part != store.Held) &&
			(s.maturity == nil || s.hasOutcome(i)) && (s.skip == nil || !s.skip(block, i)) &&
			!s.seen.excludes(&s.batch.Meta[i])
		if mine && stamped {
			s.at = s.stampOf(block, &s.batch, i)
			mine = !s.at.before(s.from) && !s.precedes(s.at.arrived, s.at.position) &&
				s.at.arrived <= s.until && (s.to == stamp{} || s.at.before(s.to)) &&
				(!s.dated || s.order.hasDate(s.batch.Row(i)))
		}
		if !mine && !others {
			continue
		}
		row := s.batch.Row(i)
		if s.days != nil && !s.days.contains(row, &s.batch.Meta[i]) {
			continue
		}
		if s.second.terms != nil && !s.raw {
			mine = mine && s.second.terms.Into(s.second.converted, row)
		}
		if s.terms != nil && !s.raw {
			valid := s.terms.Into(s.converted, row)
			if mine && !valid && s.counting && math.IsNaN(s.converted[s.schema.LabelPlace()]) {
				s.unlisted++
			}
			mine, row = mine && valid, s.converted
		}
		if s.days != nil {
			s.days.split(row, &s.batch.Meta[i])
		}
		if mine && s.usesIndex() {
			if err := s.fillHistory(row); err != nil {
				return &ReadError{err}
			}
		}
		if mine || others {
			s.index = i
			each(row, mine)
		}
		if s.encodeErr != nil {
			return cmp.Or(s.Err(), s.encodeErr)
		}
	}
	return nil
}

// usesIndex reports whether read takes history features from the node's index. Private jobs do not,
// because one user's rows can decide which labels of another are final, or fit in the index.
func (s *rows) usesIndex() bool {
	return s.history != nil && !s.raw && !s.counting && !s.withoutHistory && s.part != ""
}

// hasOutcome reports whether the label of row i of the current block is final under the table's
// label delay. A private job uses the row's time of arrival, because whether a row is waiting
// depends on the other rows of its file.
func (s *rows) hasOutcome(i int) bool {
	if s.part == "" {
		return s.maturity.Mature(s.batch.Row(i), s.batch.Meta[i].Arrived)
	}
	return !s.batch.Meta[i].Waiting
}

// ReadError is returned if rows cannot be read from the store.
type ReadError struct{ error }

func (e *ReadError) Unwrap() error { return e.error }

// inOrder passes the rows to the callback in stored order, at most maxRows at a time. It does not
// compute item history columns.
func (s *rows) inOrder(maxRows int, do func([]schemas.Row) error) error {
	w, failed := newWindow(min(maxRows, s.n), s.values), error(nil)
	flush := func() {
		if failed == nil && len(w.rows) > 0 {
			failed = do(w.rows)
		}
		w.reset()
		s.tags = s.tags[:0]
	}
	for block, n := range s.counts {
		if n == 0 {
			continue
		}
		if err := s.read(block, func(row schemas.Row, mine bool) {
			if mine && s.tag != nil {
				s.tags = append(s.tags, s.tag(s.at))
			}
			if mine && w.add(s.withVectors(row)) && s.encodeErr == nil {
				flush()
			}
		}); err != nil || failed != nil {
			return cmp.Or(err, failed)
		}
	}
	flush()
	return failed
}

// each passes all rows to the callback, one batch at a time. The rows include their item histories.
// If the `held` argument is true, the callback also receives a list for each row: the items that
// the row's customer already had.
func (s *rows) each(held bool, do func(rows []schemas.Row, has [][]int32) error) error {
	if !s.gathers {
		return s.inOrder(s.rowsThatFit(min(s.maxBytes/8, inOrderBytes)),
			func(rows []schemas.Row) error { return do(rows, nil) })
	}
	o, err := s.histories()
	if err != nil {
		return err
	}
	for o.begin(0); !o.done; {
		if err := o.fill(); err != nil {
			return err
		}
		var owned *schemas.Holdings
		if held {
			owned = schemas.NewHoldings(s.schema, o.w.rows)
		}
		rows := o.gathered()
		if err := do(rows, owned.Before(rows)); err != nil {
			return err
		}
	}
	return nil
}

// inOrderBytes is the size of the row buffer for passes that do not shuffle or group rows.
const inOrderBytes = 2 * mib

// rowBytes returns the memory that one row uses in a row buffer.
func (r *Reader) rowBytes() int64 { return 8*int64(r.values) + 24 }

// rowsThatFit returns how many rows fit in the given number of bytes. The result is at least 1.
func (r *Reader) rowsThatFit(bytes int64) int { return int(min(max(bytes/r.rowBytes(), 1), 1<<30)) }

// window is an in-memory buffer that holds copies of up to a fixed number of rows.
type window struct {
	values []float64
	rows   []schemas.Row
}

func newWindow(rows, values int) *window {
	return &window{make([]float64, 0, rows*values), make([]schemas.Row, 0, rows)}
}

func (w *window) reset()     { w.values, w.rows = w.values[:0], w.rows[:0] }
func (w *window) full() bool { return len(w.rows) == cap(w.rows) }

// add copies a row into the buffer, and reports whether the buffer is now full.
func (w *window) add(row schemas.Row) bool {
	at := len(w.values)
	w.values = append(w.values, row...)
	w.rows = append(w.rows, slices.Clip(w.values[at:]))
	return w.full()
}

// errMiscounted returns the error for a pass that did not find the expected n rows.
func errMiscounted(n int) error {
	return &ReadError{fmt.Errorf("a scan of the table did not find the expected %d rows", n)}
}
