package examples

import (
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/node/store"
)

// SetWindows restricts the reader to recent rows. The window `train` applies to the training rows,
// and the window `judge` to the validation rows. Item histories are still built from all rows. The
// method Reader.Private ignores both windows.
//
// A window starts at a fixed timestamp, which does not depend on the split. Rows with older
// timestamps stay outside the window, even if they are imported later. As an exception, the window
// is extended for a split that has too few rows in it; see SetMinRows.
func (r *Reader) SetWindows(train, judge review.Window) {
	r.train, r.eval, r.since = train, judge, judge.At
}

// NewSince sets the Unix time in milliseconds after which Ages counts a row as new. The default is
// the evaluation window's reference time (review.Window.At).
func (r *Reader) NewSince(ms int64) { r.since = ms }

// SetMinRows sets the minimum number of rows of a split that the reader selects. If the window of
// recent rows has fewer, it is extended to older rows as far as the table allows. The default is 1.
func (r *Reader) SetMinRows(part store.Part, rows int) {
	if r.minRows == nil {
		r.minRows = map[store.Part]int{}
	}
	r.minRows[part] = rows
}

// ArrivedSince makes the reader skip validation rows that arrived before t. This takes precedence
// over the minimum set by SetMinRows. It must not be combined with Reader.Coarse.
func (r *Reader) ArrivedSince(t time.Time) { r.arrived = max(t.Unix(), 0) }

// ExcludeTrained makes the reader skip any validation rows that private jobs use for training.
func (r *Reader) ExcludeTrained() { r.excludeTrained = true }

func (r *Reader) wasTrainedOn(block int, part store.Part) bool {
	return r.excludeTrained && part == store.Validation && r.snapshot.TrainsPrivately(block)
}

// windowKey is the map key for caching the start of a review.Window. It holds the window's
// reference time in seconds, because the store records arrival times in seconds.
type windowKey struct {
	at     int64 // Unix time in seconds
	newest uint32
}

// windowStart is the timestamp at which a window of recent rows starts.
type windowStart struct {
	stamp
	// `settled` is true if rows have arrived after the window's reference time (review.Window.At).
	// From then on, new rows cannot move the window's start, so the start can stay cached when the
	// table changes.
	settled bool
}

// maxWindowStarts is the maximum number of windows per table whose start is cached. A run needs
// two: its training window and its evaluation window.
const maxWindowStarts = 32

// startOf returns the timestamp at which a window of recent rows starts. The window's size is a
// fraction of all training and validation rows, including the rows that the job's schema excludes.
func (r *Reader) startOf(w review.Window) (stamp, error) {
	if w.All() {
		return earliest, nil
	}
	key := windowKey{w.At / 1000, w.Newest}
	if s, known := r.order.starts[key]; known {
		return s.stamp, nil
	}
	first, last := int64(math.MaxInt64), int64(math.MinInt64)
	for block := range r.order.blocks {
		if r.countIn(block, trainAndValidation) == 0 {
			continue
		}
		span, err := r.spanOf(block)
		if err != nil {
			return earliest, err
		}
		first, last = min(first, span.first), max(last, span.last)
	}
	// The window is a fraction of the rows that the node had at the window's reference time. If the
	// node had no rows yet, use the time of its first import as the reference time.
	until := max(key.at, first)
	had, err := r.count(filter{part: trainAndValidation, from: earliest, until: until, raw: true})
	if err != nil || had.n == 0 {
		return earliest, err
	}
	s := windowStart{settled: last > until}
	if s.stamp, err = had.nth(shareOf(had.n, w.Newest)); err != nil {
		return earliest, err
	}
	if then := (stamp{time: key.at}); first > key.at && r.order.column != "" && then.before(s.stamp) {
		// The node imported its first rows only after the window's reference time. Move the
		// window's start back to the reference time, so that the window includes every row with a
		// later date.
		s.stamp = then
	}
	if len(r.order.starts) >= maxWindowStarts {
		clear(r.order.starts)
	}
	r.order.starts[key] = s
	return s.stamp, nil
}

// shareOf returns the given fraction of a number of rows, rounded up. The fraction is in
// millionths.
func shareOf(rows int, millionths uint32) int {
	return int((int64(rows)*int64(millionths) + review.WholePPM - 1) / review.WholePPM)
}

// bandStarts divides the rows into age bands, and returns the timestamp at which each band starts.
// The result is exact for a table of up to maxSampleStamps rows. For a larger table, it is
// estimated from a sample.
func (r *Reader) bandStarts() ([]stamp, error) {
	if r.bands != nil {
		return r.bands, nil
	}
	if r.coarse {
		starts, err := r.coarseBandStarts()
		if err == nil {
			r.bands = starts
		}
		return starts, err
	}
	all, err := r.count(filter{part: trainAndValidation, from: earliest, until: noDeadline, raw: true})
	if err != nil {
		return nil, err
	}
	m, err := all.sample(earliest, latest)
	if err != nil {
		return nil, err
	}
	r.bands = slices.Repeat([]stamp{earliest}, review.Bands)
	for band := 0; band < review.Bands-1 && m.inside > 0; band++ {
		r.bands[band] = m.stamps[m.index(shareOf(m.inside, review.BandEnd(band)))]
	}
	return r.bands, nil
}

func bandOf(starts []stamp, at stamp) int {
	band, _ := slices.BinarySearchFunc(starts, at, newestFirst)
	return band
}

// Ages holds counts, by age, of the training and validation rows that a job's schema accepts.
type Ages struct {
	Bands  [review.Bands]int64
	Window int64 // rows in the training window
	// New is the number of recently arrived rows. NewSince or SetWindows sets the time after which
	// a row counts as recent. If the reader has no evaluation window, all rows are counted.
	New int64
}

// Ages counts rows by their age.
func (r *Reader) Ages() (a Ages, _ error) {
	all, err := r.rowsOf(trainAndValidation, review.Window{}, allRows)
	if err != nil {
		return a, err
	}
	within, err := r.rowsOf(trainAndValidation, r.train, allRows)
	if err != nil {
		return a, err
	}
	recent := all.n
	if r.eval != (review.Window{}) {
		had, err := r.count(filter{part: trainAndValidation, from: earliest, until: r.since / 1000})
		if err != nil {
			return a, err
		}
		recent -= had.n
	}
	if r.coarse {
		a = coarseAges(all.n, recent)
	} else {
		a.New = int64(recent)
		a.Bands, err = all.byBand()
	}
	a.Window = int64(within.n)
	return a, err
}

// byBand counts the rows in each age band (group of rows of similar age).
func (s *rows) byBand() (bands [review.Bands]int64, _ error) {
	starts, err := s.bandStarts()
	if err != nil {
		return bands, err
	}
	s.stamped = true
	for block, n := range s.counts {
		if n == 0 {
			continue
		}
		span, err := s.spanOf(block)
		if band := bandOf(starts, span.oldest); err == nil && band == bandOf(starts, span.newest) {
			bands[band] += int64(n)
		} else if err == nil {
			err = s.read(block, func(_ schemas.Row, mine bool) {
				if mine {
					bands[bandOf(starts, s.at)]++
				}
			})
		}
		if err != nil {
			return bands, err
		}
	}
	return bands, nil
}

// Chunk is a batch of validation rows. It is valid only during the callback that receives it.
type Chunk struct {
	Rows []schemas.Row
	// OwnedItems lists, for each row, the items that the customer already had. It is nil unless the
	// model recommends items.
	OwnedItems [][]int32
}

// ByAge passes the validation rows to the callback, up to the round's row limit. It includes rows
// that are older than the evaluation window. Each call receives rows from a single age band. The
// callback's inEvalWindow argument is true if the rows are inside the evaluation window, which
// means that Reader.Evaluate uses them too. The order of the rows is deterministic.
func (r *Reader) ByAge(do func(band int, inEvalWindow bool, c Chunk) error) error {
	starts, err := r.bandStarts()
	if err != nil {
		return err
	}
	inEvalWindow, err := r.used(store.Validation)
	if err != nil {
		return err
	}
	s, err := r.rowsOf(store.Validation, review.Window{}, r.rowLimit(store.Validation))
	if err != nil {
		return err
	}
	// Give each row a tag: 2 × its age band, plus 1 if the row is older than the evaluation window.
	s.tag = func(at stamp) uint8 {
		tag := uint8(2 * bandOf(starts, at))
		if at.before(inEvalWindow.from) {
			tag++
		}
		return tag
	}
	r.reserve(0, r.scanBytes())
	var c Chunk
	return s.each(true, func(rows []schemas.Row, has [][]int32) error {
		for class := range 2 * review.Bands {
			c = Chunk{c.Rows[:0], c.OwnedItems[:0]}
			for i, tag := range s.tags {
				if int(tag) != class {
					continue
				}
				c.Rows = append(c.Rows, rows[i])
				if len(has) > 0 {
					c.OwnedItems = append(c.OwnedItems, has[i])
				}
			}
			if len(c.Rows) == 0 {
				continue
			}
			if err := do(class/2, class%2 == 0, c); err != nil {
				return err
			}
		}
		return nil
	})
}

// EachInEvalWindow passes the training and validation rows of the evaluation window to the
// callback, in batches. The rows have no item histories or text vectors, and are valid only during
// the call.
func (r *Reader) EachInEvalWindow(do func(rows []schemas.Row) error) error {
	s, err := r.rowsOf(trainAndValidation, r.eval, allRows)
	if err != nil {
		return err
	}
	s.asTexts = true
	return s.inOrder(r.rowsThatFit(min(r.maxBytes/8, inOrderBytes)), do)
}
