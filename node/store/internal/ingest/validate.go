package ingest

import (
	"sync"

	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/table"
)

// fileValidator returns a Review for validating a file against the table's history.
func (im *Importer) fileValidator() *validate.Review {
	sn := im.table.Snapshot()
	defer sn.Close()
	past, _ := columnHistory(sn)
	review := &validate.Review{Past: past, Keyed: table.KeyColumns(sn.State().Schema) != nil}
	review.Newest, review.Daily = newestTime(sn)
	return review
}

// withoutTotals removes the skipped bad rows from the result if all of them are summary rows, such
// as a "Total" line. An export for a day without data may still contain such a line.
func (src *Source) withoutTotals(skipped validate.Skipped) validate.Skipped {
	if review := src.CSV.Review; review != nil && review.Totals == skipped.Rows {
		skipped.Rows, skipped.First = 0, nil
	}
	return skipped
}

// validateMerged runs the checks that need to know which rows the file adds and replaces. It
// rejects the file, or adds to its warnings.
func (f *fileWriter) validateMerged(done *Imported) (err error) {
	review, asIs := f.src.CSV.Review, f.src.CSV.AsIs
	if review == nil {
		return nil
	}
	var all []validate.Warning
	if u := f.upsert; u != nil {
		all = u.validateKey()
		if !u.mostlyNew() {
			all = append(all, u.changed.validate(review, asIs)...)
		}
		if err := u.findLines(all); err != nil {
			return err
		}
	}
	all = append(all, review.Held...)
	for i, d := range all {
		if place := f.src.CSV.Place; place != nil && *place != nil && d.Line > 0 {
			all[i].Part, all[i].Line = (*place)(d.Line)
		}
	}
	own := validate.Review{Strict: review.Strict}
	warnings, err := own.Decide(f.src.Name, all, asIs)
	review.Warned = append(review.Warned, own.Warned...)
	done.Skipped.Warnings = append(done.Skipped.Warnings, warnings...)
	return err
}

// batchHistory caches the column history for validating batches, so that adding a single row does
// not need to read stored rows. It is kept only in memory, and any erasure clears it.
type batchHistory struct {
	mu      sync.Mutex
	past    map[string]*validate.History
	recent  map[string][]float64 // replaced as a whole, never modified
	imports int                  // number of imports when the past field was loaded
	left    int                  // rows to add before the past field is reloaded
	stop    func() bool          // cancels the erasure callback
}

// batchValidator returns a Review for validating a batch.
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
	return &validate.Review{Past: m.past, Recent: m.recent}
}

// invalidate makes the next batch reload the column history.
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
