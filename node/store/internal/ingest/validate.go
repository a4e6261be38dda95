package ingest

import (
	"sync"

	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/table"
)

// fileValidator returns the review for a file.
func (im *Importer) fileValidator() *validate.Review {
	sn := im.table.Snapshot()
	defer sn.Close()
	past, _ := columnHistory(sn)
	review := &validate.Review{Past: past, Keyed: table.KeyColumns(sn.State().Schema) != nil}
	review.Newest, review.Daily = newestTime(sn)
	return review
}

// withoutTotals returns the bad rows of a file but its totals: a day without rows has one too.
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

// batchHistory is what the reviews of batches share, so that a single row reads no others. It is in
// memory only, and ends with any erasure.
type batchHistory struct {
	mu      sync.Mutex
	past    map[string]*validate.History
	recent  map[string][]float64 // replaced, never changed
	imports int                  // number of them when past was read
	left    int                  // rows until it is read again
	stop    func() bool          // of waiting for an erasure
}

// batchValidator returns the review for a batch.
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

// invalidate makes the next batch read the past again.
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
