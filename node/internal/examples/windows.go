package examples

import (
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/node/store"
)

// SetWindows makes the reader use only the training rows of one window, and the validation rows of
// another. Histories still come from all rows. Private ignores it.
//
// A window begins at one point in the order of time, for both parts. So rows that come later but
// are older, such as a backfill, stay outside. A window with too few rows of a part begins earlier
// for that part: see SetMinRows.
func (r *Reader) SetWindows(train, judge review.Window) {
	r.train, r.eval, r.since = train, judge, judge.At
}

// NewSince makes Ages count new rows from another time than that of the judging window.
func (r *Reader) NewSince(ms int64) { r.since = ms }

// SetMinRows makes windows hold so many rows of a part, if the table has them. The default is 1.
func (r *Reader) SetMinRows(part store.Part, rows int) {
	if r.minRows == nil {
		r.minRows = map[store.Part]int{}
	}
	r.minRows[part] = rows
}

// ArrivedSince makes the reader leave out the validation rows that the node had before a time,
// whatever SetMinRows says. It is not for a coarse reader.
func (r *Reader) ArrivedSince(t time.Time) { r.arrived = max(t.Unix(), 0) }

// ExcludeTrained makes the reader leave out the validation rows that private jobs train on.
func (r *Reader) ExcludeTrained() { r.excludeTrained = true }

func (r *Reader) wasTrainedOn(block int, part store.Part) bool {
	return r.excludeTrained && part == store.Validation && r.snapshot.TrainsPrivately(block)
}

// windowKey is a window in terms of the store.
type windowKey struct {
	at     int64 // seconds
	newest uint32
}

// windowStart is where a window begins.
type windowStart struct {
	stamp
	settled bool // rows have arrived after the window's time, so further ones do not move it
}

// maxWindowStarts is the number of windows whose starts a table remembers. A run needs two.
const maxWindowStarts = 32

// startOf returns the stamp with which a window begins. It counts the table's rows, whichever of
// them a job's schema leaves out.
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
	until := max(key.at, first) // a node without rows at that time takes its first import
	had, err := r.count(filter{part: trainAndValidation, from: earliest, until: until, raw: true})
	if err != nil || had.n == 0 {
		return earliest, err
	}
	s := windowStart{settled: last > until}
	if s.stamp, err = had.nth(shareOf(had.n, w.Newest)); err != nil {
		return earliest, err
	}
	if then := (stamp{time: key.at}); first > key.at && r.order.column != "" && then.before(s.stamp) {
		s.stamp = then // and all rows that say they are from after that time
	}
	if len(r.order.starts) >= maxWindowStarts {
		clear(r.order.starts)
	}
	r.order.starts[key] = s
	return s.stamp, nil
}

// shareOf returns so many millionths of some rows, rounded up.
func shareOf(rows int, millionths uint32) int {
	return int((int64(rows)*int64(millionths) + review.WholePPM - 1) / review.WholePPM)
}

// bandStarts returns the stamps with which the bands of age begin. They are exact in a table of up
// to maxSampleStamps rows, and otherwise come from one sample.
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

// Ages are counts of the training and validation rows that a job's schema keeps.
type Ages struct {
	Bands  [review.Bands]int64
	Window int64 // in the window of training
	New    int64 // that arrived after the time of the judging window; all if there is none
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

// byBand counts the rows in each band.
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

// Chunk has some validation rows. It is valid during the call that gets it.
type Chunk struct {
	Rows       []schemas.Row
	OwnedItems [][]int32 // the items that each row's owner had already; nil if the label is no item
}

// ByAge calls do with the validation rows of all ages, up to the round's limit. Each call has some
// rows of one band. The rows that are judged are those of Evaluate. Their order is the same each
// time.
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
	s.tag = func(at stamp) uint8 { // twice the band, and 1 more if the row is too old to be judged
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

// EachInEvalWindow calls do with the training and validation rows of the judging window, some at a
// time and without histories or vectors. They are valid during the call.
func (r *Reader) EachInEvalWindow(do func(rows []schemas.Row) error) error {
	s, err := r.rowsOf(trainAndValidation, r.eval, allRows)
	if err != nil {
		return err
	}
	s.asTexts = true
	return s.inOrder(r.rowsThatFit(min(r.maxBytes/8, inOrderBytes)), do)
}
