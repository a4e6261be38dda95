package engine

import (
	"encoding/json"
	"slices"
	"time"

	"choir.example/internal/data/totals"
	"choir.example/internal/data/validate"
	"choir.example/internal/reasons"
)

// FeedbackID is the id of the import that holds all feedback: the true outcomes that were reported
// for predictions.
const FeedbackID = "feedback"

// RecoveredFile is a substitute file name. A repair uses it when it recovers an import's rows from
// a damaged store, but the record with the original file name is lost.
const RecoveredFile = "recovered"

// Import describes an imported file, or the import that holds all feedback.
type Import struct {
	ID   string `json:"id"`   // identifies the import, for example in Delete
	File string `json:"file"` // name of the file
	// Digest is the hex-encoded digest of the file's bytes and of any row filter used for the
	// import. It is empty for feedback.
	Digest string `json:"sha256"`
	Schema string `json:"schema"` // hex digest of the schema
	// Time is the time of the import. For feedback, it is the time of the newest row.
	Time       time.Time `json:"time"`
	Rows       int       `json:"rows"`              // number of the import's rows in the store
	Train      int       `json:"train"`             // rows in the training split
	Validation int       `json:"validation"`        // rows in the validation split
	Held       int       `json:"held"`              // rows in the held-out test split
	Skipped    int       `json:"skipped,omitempty"` // invalid rows that were skipped
	// Waiting is the number of rows whose outcome is not known yet under the schema's label delay.
	// They count in Rows, but not in the splits.
	Waiting int `json:"waiting,omitempty"`
	// Source names the till or system that the file came from. It is empty for the default source.
	Source string `json:"source,omitempty"`
	// Shared is set only by List and Delete. It is the number of the import's rows that another
	// import also contained, and that deleting this import therefore leaves in the table.
	Shared int `json:"shared,omitempty"`
}

// ImportRecord is the stored description of an import. The table's index has one record for each
// import.
type ImportRecord struct {
	Import
	Shares Shares `json:"shares"`
	// Order is the import's sequence number, starting at 1. The imports of a table are read in this
	// order.
	Order    uint64 `json:"order"`
	Feedback bool   `json:"feedback,omitempty"` // true for the import that holds prediction outcomes
	Open     bool   `json:"open,omitempty"`     // true for a streaming import; see OpenImport
	// FirstID is the id that a streaming import had before it was first restored from a backup. The
	// idempotency tokens of its batches refer to that id.
	FirstID string `json:"first_id,omitempty"`
	// rows hidden from readers, for example after expiry or erasure; not counted in Rows
	Hidden int `json:"hidden,omitempty"`
	// ByKey is true if only the key column determined each row's split (training, validation or
	// test). A feedback row is assigned by the prediction that it belongs to, instead of by a key
	// column.
	ByKey bool `json:"by_key,omitempty"`
	// ByPeriod is true if new rows with a date are split by Schema.SplitBy. GroupsByPeriod is true
	// once that has applied to a group.
	ByPeriod       bool `json:"by_period,omitempty"`
	GroupsByPeriod bool `json:"groups_by_period,omitempty"`
	// Salt is a secret that enters the split of rows without a key. Their splits are then independent
	// random draws, whatever the file holds, so a private job can leave out the test rows.
	Salt string `json:"salt,omitempty"`
	// Lost is the number of rows that were lost to file damage. The import's record is kept even if
	// all of its rows were lost. If the rows are imported again, they can then keep their original
	// arrival day. A new arrival day would give them a second privacy budget.
	Lost int `json:"lost,omitempty"`
	// Inherited is true if the rows may depend on their groups, although the schema no longer says so.
	Inherited bool `json:"inherited,omitempty"`
	// Sourced is true if the import's rows belong to its source. Otherwise they arrived loose.
	Sourced bool `json:"sourced,omitempty"`
	// RemovedBefore is 0 unless the file has removed stored rows. It is then higher than the Order
	// of every import that came before the removal.
	RemovedBefore uint64 `json:"removed_before,omitempty"`
	// UnstableSplit is true if the import has taken over rows whose split depended on their whole
	// file.
	UnstableSplit bool `json:"unstable_split,omitempty"`
	// NewestEvent is the latest plausible time that the import has added to an event log, as stored.
	NewestEvent float64 `json:"newest_event,omitempty"`
	// Days lists the days that a file of a table with totals covers, including those whose lines an
	// earlier import holds.
	Days []totals.Span `json:"days,omitempty"`
	ValidationResult
	ReadSettings
}

// ValidationResult holds the result of data validation for an imported file. It contains no row
// values.
type ValidationResult struct {
	Notes    validate.Notes `json:"notes,omitempty"`
	Warnings []string       `json:"doubts,omitempty"`  // warnings raised when the rows were stored
	WarnedAt int64          `json:"doubted,omitempty"` // time of the warnings, in Unix seconds

	// Pending holds the corrections that would clear the validation warnings, keyed by column.
	Pending map[string]validate.Pending `json:"pending,omitempty"`
	// Codes holds the machine-readable code of each element of Warnings. Versions of choir before
	// protocol version 5 do not store these codes.
	Codes []reasons.Warning `json:"doubt_codes,omitempty"`
}

// ReadSettings identifies the format options and the workbook sheet with which a file was read. It
// is zero if neither was specified, and for imports made by older versions of choir. The Sheet
// field is known only after the file has been opened.
type ReadSettings struct {
	// Settings is a digest of the format options. The options themselves are not stored, because
	// they may contain row values.
	Settings string `json:"settings,omitempty"`
	// Sheet is a digest of the sheet's name, if the file is a workbook with several sheets.
	Sheet string `json:"sheet,omitempty"`
	// Zone is the zone in which times without an offset were read. It is empty if the file had none,
	// or was imported before version 7.
	Zone string `json:"zone,omitempty"`
	// Clocks holds the kinds of times that the file had. It is 0 for a file from before version 7.
	Clocks validate.Clocks `json:"clocks,omitempty"`
	// OnlyDates is true if the file is known to have had no time of day.
	OnlyDates bool `json:"only_dates,omitempty"`
}

func (r *ImportRecord) slot() string  { return string(slotImport) + r.ID }
func (r *ImportRecord) content() blob { return blob{} }

func (r *ImportRecord) encode() []byte { return r.Encode() }

// Encode returns the record as JSON.
func (r *ImportRecord) Encode() []byte {
	c := *r
	// JSON cannot encode a year outside 0 to 9999, so store the zero time instead.
	if c.Time = c.Time.UTC(); c.Time.Year() < 0 || c.Time.Year() > 9999 {
		c.Time = time.Time{}
	}
	b, err := json.Marshal(c)
	if err != nil {
		panic(err) // unreachable: only an out-of-range time fails, and that is handled above
	}
	return b
}

// addRows adds the rows of b to the record's counts if sign is 1, and subtracts them if sign is -1.
func (r *ImportRecord) addRows(b *Block, sign int) {
	r.Train += sign * int(b.counts[Train.code()])
	r.Validation += sign * int(b.counts[Validation.code()])
	r.Held += sign * int(b.counts[Held.code()])
	r.Waiting += sign * b.Waiting()
	r.Rows, r.Hidden = r.Rows+sign*b.Visible(), r.Hidden+sign*int(b.hidden)
}

// clearCounts sets all row counts to zero.
func (r *ImportRecord) clearCounts() {
	r.Rows, r.Train, r.Validation, r.Held, r.Hidden, r.Waiting = 0, 0, 0, 0, 0, 0
}

// PartOf returns the split of row n of the file, counting from 1.
func (r *ImportRecord) PartOf(n int) Part { return PartOfRow(r.Shares, r.Digest+r.Salt, n) }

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

// ImportsByID indexes a list of imports.
func ImportsByID(imports []*ImportRecord) map[string]*ImportRecord {
	byID := make(map[string]*ImportRecord, len(imports))
	for _, r := range imports {
		byID[r.ID] = r
	}
	return byID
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

// ForgetDays makes the imports after r cover only the days of their own rows. Call it before
// deleting r, whose days would otherwise count as days without sales.
func (tx *Tx) ForgetDays(r *ImportRecord) {
	for _, later := range tx.Imports() {
		if later.Order > r.Order && later.Days != nil {
			tx.EditImport(later.ID).Days = nil
		}
	}
}

// DropImport removes an import and its rows.
func (tx *Tx) DropImport(id string) {
	for _, b := range tx.Blocks() {
		if b.ImportID == id {
			tx.DropBlock(b.Place)
		}
	}
	tx.imports[id] = nil
	if tx.base.state.Import(id) == nil { // it was only staged
		delete(tx.imports, id)
	}
	tx.added = slices.DeleteFunc(tx.added, func(r *ImportRecord) bool { return r.ID == id })
}
