package engine

import (
	"encoding/json"
	"slices"
	"time"

	"choir.example/internal/data/validate"
	"choir.example/internal/reasons"
)

// FeedbackID is the id of the import that holds all feedback.
const FeedbackID = "feedback"

// RecoveredFile is the file of an import whose record was lost.
const RecoveredFile = "recovered"

// Import describes an imported file, or all feedback.
type Import struct {
	ID     string `json:"id"`     // for Delete
	File   string `json:"file"`   // name of the file
	Digest string `json:"sha256"` // of the file's bytes and its filter, in hex; empty for feedback
	Schema string `json:"schema"` // digest of the schema, in hex
	// of the import; for feedback, of the newest example
	Time       time.Time `json:"time"`
	Rows       int       `json:"rows"`              // in the store
	Train      int       `json:"train"`             // of Rows
	Validation int       `json:"validation"`        // of Rows
	Held       int       `json:"held"`              // of Rows
	Skipped    int       `json:"skipped,omitempty"` // bad rows, which were left out
}

// ImportRecord is the directory's entry for an import.
type ImportRecord struct {
	Import
	Shares Shares `json:"shares"`
	// counts imports from 1; rows are read in this order
	Order    uint64 `json:"order"`
	Feedback bool   `json:"feedback,omitempty"` // the import that holds outcomes of predictions
	Open     bool   `json:"open,omitempty"`     // it takes rows as they happen
	Hidden   int    `json:"hidden,omitempty"`   // rows, besides Rows
	// the part of each row follows from its key alone, or in feedback from its prediction
	ByKey bool `json:"by_key,omitempty"`
	// Rows that damage took. The record stays even without rows: it gives those that come back
	// their first day, and so keeps them from a second privacy budget.
	Lost int `json:"lost,omitempty"`
	// it lacks rows of its sheet, because other imports of the workbook had them
	Partial bool `json:"partial,omitempty"`
	// only of a workbook with several sheets
	Forms SheetFormat `json:"forms,omitzero"`
	ValidationResult
	ReadSettings
}

// ValidationResult is what a record keeps of the review of its file. It holds no value of a row.
type ValidationResult struct {
	Notes    validate.Notes `json:"notes,omitempty"`
	Warnings []string       `json:"doubts,omitempty"`  // those with which its rows were stored
	WarnedAt int64          `json:"doubted,omitempty"` // when, in seconds since 1970

	// what would end Warnings, by column
	Pending map[string]validate.Pending `json:"pending,omitempty"`
	// one for each of Warnings; versions before protocol 5 store none
	Codes []reasons.Warning `json:"doubt_codes,omitempty"`
}

// ReadSettings says with which settings a file was read. It is zero without any, and for the
// imports of earlier releases. The sheet is known only once the file is open.
type ReadSettings struct {
	Settings string `json:"settings,omitempty"` // a digest, because they may name values
	// a digest of the name of the sheet, if the file is a workbook with several
	Sheet string `json:"sheet,omitempty"`
}

// SheetFormat says how a sheet was read. Unlike flags, it includes what the table remembered then.
type SheetFormat struct {
	Numbers string `json:"numbers,omitempty"`
	Dates   string `json:"dates,omitempty"`
	Zone    string `json:"zone,omitempty"`  // of times that name none
	Hours   string `json:"hours,omitempty"` // the table's zone
}

func (r *ImportRecord) slot() string  { return string(slotImport) + r.ID }
func (r *ImportRecord) content() blob { return blob{} }

func (r *ImportRecord) encode() []byte { return r.Encode() }

// Encode returns the record as JSON.
func (r *ImportRecord) Encode() []byte {
	c := *r
	if c.Time = c.Time.UTC(); c.Time.Year() < 0 || c.Time.Year() > 9999 { // JSON has no such times
		c.Time = time.Time{}
	}
	b, err := json.Marshal(c)
	if err != nil {
		panic(err) // only the time can fail
	}
	return b
}

// addRows adds the rows of a block to the counts, or with a sign of -1 takes them away.
func (r *ImportRecord) addRows(b *Block, sign int) {
	r.Train += sign * int(b.counts[Train.code()])
	r.Validation += sign * int(b.counts[Validation.code()])
	r.Held += sign * int(b.counts[Held.code()])
	r.Rows, r.Hidden = r.Rows+sign*b.Visible(), r.Hidden+sign*int(b.hidden)
}

// clearCounts makes the record one without rows.
func (r *ImportRecord) clearCounts() {
	r.Rows, r.Train, r.Validation, r.Held, r.Hidden = 0, 0, 0, 0, 0
}

// PartOf returns the part of row n of the file, counted from 1.
func (r *ImportRecord) PartOf(n int) Part { return PartOfRow(r.Shares, r.Digest, n) }

// in returns the number of rows in a part.
func (r *ImportRecord) in(part Part) int {
	switch part {
	case Train:
		return r.Train
	case Validation:
		return r.Validation
	case Held:
		return r.Held
	}
	return 0
}

// Public returns the description for the owner.
func (r *ImportRecord) Public() Import {
	i := r.Import
	if r.Feedback {
		i.ID = FeedbackID
	}
	return i
}

// EditImport returns the transaction's copy of a record, which the caller may edit; nil if there is
// none.
func (tx *Tx) EditImport(id string) *ImportRecord {
	if r, changed := tx.imports[id]; changed {
		return r
	}
	r := tx.base.state.Import(id)
	if r == nil {
		return nil
	}
	own := *r
	tx.imports[id] = &own
	return &own
}

// Imports returns the imports as the transaction has left them, oldest first. Their counts are
// those before the transaction.
func (tx *Tx) Imports() []*ImportRecord {
	all := make([]*ImportRecord, 0, len(tx.base.state.Imports)+len(tx.added))
	for _, r := range tx.base.state.Imports {
		if own, changed := tx.imports[r.ID]; changed {
			r = own
		}
		if r != nil {
			all = append(all, r)
		}
	}
	return append(all, tx.added...)
}

// DropImport removes an import with its rows.
func (tx *Tx) DropImport(id string) {
	for _, b := range tx.Blocks() {
		if b.ImportID == id {
			tx.DropBlock(b.Place)
		}
	}
	tx.imports[id] = nil
	tx.added = slices.DeleteFunc(tx.added, func(r *ImportRecord) bool { return r.ID == id })
}
