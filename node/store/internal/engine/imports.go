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

// RecoveredFile is the file name given to a salvaged import whose record was lost.
const RecoveredFile = "recovered"

// Import describes an imported file, or the import that holds all feedback.
type Import struct {
	ID     string `json:"id"`     // identifies the import, for example in Delete
	File   string `json:"file"`   // name of the file
	Digest string `json:"sha256"` // hex digest of the file's bytes and row filter; empty for feedback
	Schema string `json:"schema"` // hex digest of the schema
	// Time is the time of the import. For feedback, it is the time of the newest row.
	Time       time.Time `json:"time"`
	Rows       int       `json:"rows"`              // number of rows in the store
	Train      int       `json:"train"`             // rows in the training split
	Validation int       `json:"validation"`        // rows in the validation split
	Held       int       `json:"held"`              // rows in the held-out test split
	Skipped    int       `json:"skipped,omitempty"` // invalid rows that were skipped
}

// ImportRecord is the directory entry for an import.
type ImportRecord struct {
	Import
	Shares Shares `json:"shares"`
	// Order is the import's sequence number, starting at 1. Rows are read in this order.
	Order    uint64 `json:"order"`
	Feedback bool   `json:"feedback,omitempty"` // true for the import that holds prediction outcomes
	Open     bool   `json:"open,omitempty"`     // true for a streaming import; see OpenImport
	Hidden   int    `json:"hidden,omitempty"`   // number of hidden rows, not included in Rows
	// ByKey is true if each row's split depends only on the row's key. For feedback, it is true if
	// the split depends only on the prediction to which the row belongs.
	ByKey bool `json:"by_key,omitempty"`
	// Lost is the number of rows lost to file damage. The import's record is kept even if none of
	// its rows remain. Rows that are imported again then keep their original arrival day, and do
	// not get a second privacy budget.
	Lost int `json:"lost,omitempty"`
	// Partial is true if some rows of the sheet were skipped because other imports of the same
	// workbook contained them.
	Partial bool `json:"partial,omitempty"`
	// Forms holds the format options with which the sheet was read. It is set only for a workbook
	// with several sheets.
	Forms SheetFormat `json:"forms,omitzero"`
	ValidationResult
	ReadSettings
}

// ValidationResult holds the result of data validation for an imported file. It contains no row
// values.
type ValidationResult struct {
	Notes    validate.Notes `json:"notes,omitempty"`
	Warnings []string       `json:"doubts,omitempty"`  // warnings raised when the rows were stored
	WarnedAt int64          `json:"doubted,omitempty"` // time of the warnings, in Unix seconds

	// Pending holds, for each column, the corrections that would clear its warnings.
	Pending map[string]validate.Pending `json:"pending,omitempty"`
	// Codes holds the code of each element of Warnings. Versions before protocol 5 do not store it.
	Codes []reasons.Warning `json:"doubt_codes,omitempty"`
}

// ReadSettings identifies the settings with which a file was read. It is zero if there were no
// settings, and for imports made by older versions of choir. Sheet is known only after the file has
// been opened.
type ReadSettings struct {
	// Settings is a digest of the settings. They are not stored in full, because they may contain
	// row values.
	Settings string `json:"settings,omitempty"`
	// Sheet is a digest of the sheet's name, if the file is a workbook with several sheets.
	Sheet string `json:"sheet,omitempty"`
}

// SheetFormat holds the format options with which a sheet was read. These include the options that
// the table had stored at the time, as well as those given as flags.
type SheetFormat struct {
	Numbers string `json:"numbers,omitempty"`
	Dates   string `json:"dates,omitempty"`
	Zone    string `json:"zone,omitempty"`  // time zone assumed for times without one
	Hours   string `json:"hours,omitempty"` // the table's time zone
}

func (r *ImportRecord) slot() string  { return string(slotImport) + r.ID }
func (r *ImportRecord) content() blob { return blob{} }

func (r *ImportRecord) encode() []byte { return r.Encode() }

// Encode returns the record as JSON.
func (r *ImportRecord) Encode() []byte {
	c := *r
	if c.Time = c.Time.UTC(); c.Time.Year() < 0 || c.Time.Year() > 9999 { // JSON encoding would fail
		c.Time = time.Time{}
	}
	b, err := json.Marshal(c)
	if err != nil {
		panic(err) // unreachable: only an out-of-range time can fail
	}
	return b
}

// addRows adds the rows of b to the record's counts if sign is 1, and subtracts them if sign is -1.
func (r *ImportRecord) addRows(b *Block, sign int) {
	r.Train += sign * int(b.counts[Train.code()])
	r.Validation += sign * int(b.counts[Validation.code()])
	r.Held += sign * int(b.counts[Held.code()])
	r.Rows, r.Hidden = r.Rows+sign*b.Visible(), r.Hidden+sign*int(b.hidden)
}

// clearCounts sets all row counts to zero.
func (r *ImportRecord) clearCounts() {
	r.Rows, r.Train, r.Validation, r.Held, r.Hidden = 0, 0, 0, 0, 0
}

// PartOf returns the split of row n of the file, counting from 1.
func (r *ImportRecord) PartOf(n int) Part { return PartOfRow(r.Shares, r.Digest, n) }

// in returns the number of rows in a split.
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

// Public returns the description of the import that is shown to the node owner.
func (r *ImportRecord) Public() Import {
	i := r.Import
	if r.Feedback {
		i.ID = FeedbackID
	}
	return i
}

// EditImport returns the transaction's copy of an import record, which the caller may modify. It
// returns nil if there is no such import.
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

// Imports returns the imports, oldest first, including the transaction's changes. Their row counts
// are not updated until the commit.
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

// DropImport removes an import and its rows.
func (tx *Tx) DropImport(id string) {
	for _, b := range tx.Blocks() {
		if b.ImportID == id {
			tx.DropBlock(b.Place)
		}
	}
	tx.imports[id] = nil
	tx.added = slices.DeleteFunc(tx.added, func(r *ImportRecord) bool { return r.ID == id })
}
