package historycache

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/node/store"
)

// Totals is the totals of a table's lines at one time.
type Totals struct {
	*totals.Table
	Version uint64 // changes with the examples
	mixes   *mixes
}

func newTotals(t *totals.Table, version uint64) Totals {
	return Totals{t, version, &mixes{byName: map[string]replay{}}}
}

// summed is a follower's state for a job with totals.
type summed struct {
	Totals
	survey  *totals.Survey
	files   []store.FileDays
	checked time.Time // when the coverage was last computed
	// digests holds each block's sum of totals.Table.Digest, and digest their sum.
	digests map[store.BlockVersion]uint64
	digest  uint64
}

// Totals returns the totals of the table's current lines. The job must have totals. Callers must
// drop the result when rows are erased.
func (l *Lookup) Totals() (Totals, error) {
	if l.own.Problem() != schemas.Totals { // only a table's owner can allow them
		return newTotals(totals.Of(l.job, time.Time{}), 0), nil
	}
	if l.misfit != nil {
		return Totals{}, l.misfit
	}
	f := l.cache.follower(l.key)
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.err == nil || f.failed != f.table.Revision() {
		next := f.table.Snapshot()
		err := f.updateTotals(next, l.job)
		if err == nil {
			f.hold(next)
			next.Close() // only its revision and its erasures are needed from now on
			return f.summed.Totals, nil
		}
		next.Close()
		f.discard()
		if !errors.Is(err, store.ErrErased) {
			f.err, f.failed = err, next.Revision()
		}
	}
	return Totals{}, fmt.Errorf("sum the lines of table %s: %w", l.job.Name, f.err)
}

// updateTotals sums all lines again, unless the files are the same and only lines of unknown steps
// have changed. A shop that posts today's lines one by one therefore costs one pass a day.
func (f *follower) updateTotals(next *store.Snapshot, job *schemas.Schema) error {
	s, now := f.summed, next.Now()
	if s == nil || f.snapshot.Err() != nil || s.Schema() != next.Schema() {
		return f.sum(next, job)
	}
	if f.snapshot.Revision() == next.Revision() && now.Sub(s.checked).Abs() < time.Minute {
		return nil
	}
	// A survey cannot forget a deleted file, or the lines that a new file has removed.
	if !reflect.DeepEqual(s.files, next.FileDays()) {
		return f.sum(next, job)
	}
	digests, digest := map[store.BlockVersion]uint64{}, uint64(0)
	for block := range next.Blocks() {
		own, unchanged := s.digests[next.Version(block)]
		if !unchanged {
			if err := f.surveyBlock(s.survey, next, block); err != nil {
				return err
			}
			own = digestOf(&f.new, s.Digest)
		}
		digests[next.Version(block)], digest = own, digest+own
	}
	same := s.With(s.survey.Coverage(now))
	if same == nil || digest != s.digest {
		return f.sum(next, job)
	}
	s.Table, s.digests, s.checked = same, digests, now
	return nil
}

// sum reads all lines twice: to find the known steps, and to add them up.
func (f *follower) sum(sn *store.Snapshot, job *schemas.Schema) error {
	f.discard()
	s := &summed{survey: totals.NewSurvey(sn.Schema(), job.History), files: sn.FileDays(),
		checked: sn.Now(), digests: map[store.BlockVersion]uint64{}}
	for _, file := range s.files {
		s.survey.Cover(file.Spans, file.Time)
	}
	for block := range sn.Blocks() {
		if err := f.surveyBlock(s.survey, sn, block); err != nil {
			return err
		}
	}
	b := totals.NewBuilder(sn.Schema(), job.History, s.survey.Coverage(s.checked))
	b.Follow(job)
	maxBytes := f.cache.share(f, s.checked) / 2 // a running round may still hold the previous totals
	for block := range sn.Blocks() {
		if err := sn.Read(block, &f.new); err != nil {
			return err
		}
		for i := range f.new.Len() {
			b.Add(f.new.Row(i))
		}
		b.Shrink(maxBytes)
		own := digestOf(&f.new, b.Digest)
		s.digests[sn.Version(block)], s.digest = own, s.digest+own
	}
	s.Totals = newTotals(b.Table(), f.cache.versions.Add(1))
	f.summed = s
	f.bytes.Store(s.Bytes())
	return nil
}

// surveyBlock reads a block into f.new, and adds it to the survey. Feedback covers no day, because
// one item's outcome does not mean that the others sold nothing.
func (f *follower) surveyBlock(s *totals.Survey, sn *store.Snapshot, block int) error {
	if err := sn.Read(block, &f.new); err != nil || sn.IsFeedback(block) {
		return err
	}
	source := sn.ImportOf(block)
	for i, m := range f.new.Meta {
		s.Add(source, f.new.Row(i), m.FirstSeen, m.Arrived)
	}
	return nil
}

func digestOf(lines *store.Batch, digest func(schemas.Row) uint64) (sum uint64) {
	for i := range lines.Len() {
		sum += digest(lines.Row(i))
	}
	return sum
}
