package ingest

import (
	"cmp"
	"errors"
	"sync"

	"choir.example/internal/data/validate"
)

// fileValidator returns a validate.Review that compares a new file with a sample of the table's
// stored rows.
func (im *Importer) fileValidator() *validate.Review {
	sn := im.table.Snapshot()
	defer sn.Close()
	past, _ := columnHistory(sn)
	review := &validate.Review{Past: past, Keyed: true, Import: true}
	review.Newest, review.Daily = newestTime(sn)
	return review
}

// withoutTotals is called for a file without valid rows. An export for a day without data may still
// contain a summary row, such as a "Total" line. If all skipped rows are summary rows,
// withoutTotals resets the count of skipped rows, so that the file is treated as empty.
func (src *Source) withoutTotals(skipped validate.Skipped) validate.Skipped {
	if review := src.CSV.Review; review != nil && review.Totals == skipped.Rows {
		skipped.Rows, skipped.First = 0, nil
	}
	return skipped
}

// validateMerged runs the checks that need to know which rows the file adds and replaces. It
// rejects the file, or adds to its warnings.
func (f *fileWriter) validateMerged(p *planner, done *Imported) error {
	review, asIs := f.src.CSV.Review, f.src.CSV.AsIs
	if review == nil {
		return nil
	}
	all := append(p.validateChanges(), review.Held...)
	for i, d := range all {
		if place := f.src.CSV.Place; place != nil && *place != nil && d.Line > 0 {
			all[i].Part, all[i].Line = (*place)(d.Line)
		}
	}
	var own validate.Review
	warnings, err := own.Decide(f.src.Name, all, asIs)
	review.Warned = append(review.Warned, own.Warned...)
	done.Skipped.Warnings = append(done.Skipped.Warnings, warnings...)
	return err
}

// causeOf explains a refusal by a changed unit, if the file has one. Its rows then differ from the
// stored ones, although they are the same sales.
func (f *fileWriter) causeOf(refusal error) error {
	review := f.src.CSV.Review
	if review == nil || !errors.Is(refusal, ErrUndeclared) && !errors.Is(refusal, ErrOtherSource) {
		return refusal
	}
	var own validate.Review
	_, err := own.Decide(f.src.Name, review.Held, f.src.CSV.AsIs)
	return cmp.Or(err, refusal)
}

// batchHistory caches statistics of a table's stored rows. Validation compares each new batch with
// these statistics, and so need not read the stored rows every time. The cache is kept only in
// memory, and any erasure clears it.
type batchHistory struct {
	mu   sync.Mutex
	past map[string]*validate.History
	// recent holds the latest values of each numeric column. The map is replaced as a whole, and
	// never modified.
	recent map[string][]float64
	// imports is the number of imports that the table had when the statistics were loaded.
	imports int
	// left is the number of rows that may still be added before the statistics are reloaded.
	left int
	// stop unregisters the callback that clears this cache after an erasure.
	stop func() bool
}

// batchValidator returns a validator that compares a batch of new rows with the table's stored
// rows.
func (im *Importer) batchValidator() *validate.Review {
	sn, m := im.table.Snapshot(), &im.batchHistory
	defer sn.Close()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.left <= 0 || m.imports != len(sn.State().Imports) {
		var read int
		m.past, read = columnHistory(sn)
		m.imports, m.left = len(sn.State().Imports), max(recentRows, read/2)
		if m.stop != nil {
			m.stop()
		}
		m.stop = sn.AfterErase(m.clear)
	}
	return &validate.Review{Past: m.past, Recent: m.recent, Import: true}
}

// invalidate marks the cached statistics as outdated. They are reloaded from the stored rows when
// the next batch is validated.
func (m *batchHistory) invalidate() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.left = 0
}

func (m *batchHistory) clear() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.past, m.recent, m.left = nil, nil, 0
}
