package store

import (
	"choir.example/internal/data/records"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/ingest"
	"choir.example/node/store/internal/recovery"
	"choir.example/node/store/internal/retention"
	"choir.example/node/store/internal/table"
)

// Rows and imports.
type (
	// Part names a split: one of the disjoint sets into which a node's rows are divided.
	// See [choir.example/node/store/internal/engine.Part].
	Part = engine.Part
	// Shares holds the percentage of an import's rows that goes to each split.
	// See [choir.example/node/store/internal/engine.Shares].
	Shares = engine.Shares
	// Meta holds the metadata of a row. See [choir.example/node/store/internal/engine.Meta].
	Meta = engine.Meta
	// Batch holds the rows of one block. A block is a group of rows that are stored together.
	// See [choir.example/node/store/internal/engine.Batch].
	Batch = engine.Batch
	// BlockVersion identifies the contents of a block of stored rows. If two reads of an open store
	// see the same version, they see the same rows. This does not hold if rows were erased between
	// the reads. See [choir.example/node/store/internal/engine.BlockVersion].
	BlockVersion = engine.BlockVersion
	// Import describes an imported file. One special import holds all feedback, that is, the rows
	// created from the reported outcomes of predictions.
	// See [choir.example/node/store/internal/engine.Import].
	Import = engine.Import
)

// Arguments and results of the methods that add rows: importing a file, appending a batch of rows,
// and reporting the outcomes of predictions.
type (
	// Source describes a file or batch to import, and how to read it.
	// See [choir.example/node/store/internal/ingest.Source].
	Source = ingest.Source
	// Exports declares what the files of one source hold.
	// See [choir.example/internal/data/records.Exports].
	Exports = records.Exports
	// Imported is the result of an import. See [choir.example/node/store/internal/ingest.Imported].
	Imported = ingest.Imported
	// Appended is the result of Append. See [choir.example/node/store/internal/ingest.Appended].
	Appended = ingest.Appended
	// Outcome is the true result (the label) for one row of a prediction request.
	// See [choir.example/node/store/internal/ingest.Outcome].
	Outcome = ingest.Outcome
	// Taken is the result of AddOutcomes. It describes the changes that the call made.
	// See [choir.example/node/store/internal/ingest.Taken].
	Taken = ingest.Taken
)

// Erasure and expiry.
type (
	// Owned describes the data that a node holds about one row owner, such as a customer.
	// See [choir.example/node/store/internal/retention.Owned].
	Owned = retention.Owned
	// OwnedRelease identifies a release that was trained on the rows of one row owner, such as a
	// customer. See [choir.example/node/store/internal/retention.OwnedRelease].
	OwnedRelease = retention.OwnedRelease
	// OwnedRows holds the rows of one row owner, such as a customer. The rows come from one table,
	// or from the cached predictions of one model.
	// See [choir.example/node/store/internal/retention.OwnedRows].
	OwnedRows = retention.OwnedRows
	// CachedRow is an input row of a cached prediction.
	// See [choir.example/node/store/internal/retention.CachedRow].
	CachedRow = retention.CachedRow
	// Tombstone is kept after a customer's rows are erased. It describes which of that customer's
	// rows are blocked from being stored again.
	// See [choir.example/node/store/internal/retention.Tombstone].
	Tombstone = retention.Tombstone
	// Sweep holds the options of Tables.Expire, which limit the expired rows that it may destroy.
	// See [choir.example/node/store/internal/retention.Sweep].
	Sweep = retention.Sweep
	// Expiry is the result of Expire for one table that has a retention period.
	// See [choir.example/node/store/internal/retention.Expiry].
	Expiry = retention.Expiry
	// Keep specifies how long rows are retained, and which clocks measure that time.
	// See [choir.example/node/store/internal/table.Keep].
	Keep = table.Keep
)

// Repairs and backups.
type (
	// Repair reports what a repair did to a table or, in a dry run, what it would do.
	// See [choir.example/node/store/internal/recovery.Repair].
	Repair = recovery.Repair
	// Loss reports how many rows of an import were lost to damage.
	// See [choir.example/node/store/internal/recovery.Loss].
	Loss = recovery.Loss
	// A Ledger records the privacy budget that differentially private jobs have spent on a node's
	// rows. See [choir.example/node/store/internal/recovery.Ledger].
	Ledger = recovery.Ledger
)

// These constants name the splits. `Train` holds the training rows. `Validation` holds the rows on
// which models are evaluated during rounds. `Held` holds test rows for the node owner's own use.
const (
	Train      = engine.Train
	Validation = engine.Validation
	Held       = engine.Held
)

// The values of Exports.
const (
	ExportsComplete = records.Complete // a file holds everything in its period
	ExportsOrders   = records.Orders   // a file holds whole orders
	ExportsRows     = records.Rows     // a file holds single rows
)

// Names of the store's files in the node's directory.
const (
	FileName       = engine.FileName
	KeysFileName   = engine.KeysFileName
	ErasedFileName = table.ErasedFileName // file that holds the tombstones of all tables
)

// FeedbackID is the id of the special import that holds the rows created from the reported outcomes
// of predictions.
const FeedbackID = engine.FeedbackID

// MinKeep is the minimum retention period.
const MinKeep = table.MinKeep

// Errors that callers can check for with errors.Is. See also ErrNoTable and ErrWhichTable.
var (
	ErrDiskFull  = engine.ErrDiskFull
	ErrNoSchema  = engine.ErrNoSchema
	ErrHoldsRows = engine.ErrHoldsRows
	ErrTooLarge  = engine.ErrTooLarge // this machine cannot map the store into memory
	// ErrErased means that rows were deleted or hidden while a Snapshot was being read. Take a new
	// snapshot and start again.
	ErrErased    = engine.ErrErased
	ErrNotStored = engine.ErrNotStored // the rows were read, but could not be written

	// ErrUnstableSplit means that private jobs cannot use an import. Its rows were assigned to
	// splits based on the digest of the whole file, so adding one row could change the split of
	// every other row.
	ErrUnstableSplit = table.ErrUnstableSplit
	// ErrRemovesRows means that private jobs cannot use the table, because a file may have removed
	// rows.
	ErrRemovesRows = table.ErrRemovesRows

	// ErrNotImported is wrapped by every error that an import returns.
	ErrNotImported = ingest.ErrNotImported
	ErrRepeatedKey = ingest.ErrRepeatedKey // two rows of a file or batch have the same key
	// ErrOverlap means that a file overlaps stored rows in a way that only a key could settle.
	ErrOverlap = ingest.ErrOverlap
	// An import refuses a file with one of these errors until Source says how to treat it.
	ErrUndeclared  = ingest.ErrUndeclared  // set Source.Exports
	ErrOtherSource = ingest.ErrOtherSource // set Source.System, or Source.Replace
	ErrOlderFile   = ingest.ErrOlderFile   // set Source.Replace
	// ErrTokenReused means that Append was given an idempotency token that was already used for
	// different rows.
	ErrTokenReused = ingest.ErrTokenReused
	ErrTooManyRows = ingest.ErrTooManyRows // a batch would use too much memory
	ErrAnswered    = ingest.ErrAnswered    // the prediction's outcome is already stored

	ErrDamagedBackup = recovery.ErrDamagedBackup
	ErrNoBackup      = recovery.ErrNoBackup
)

// Parts returns all splits.
func Parts() []Part { return engine.Parts() }

// DefaultShares returns the default split percentages of a node: 80% training and 20% validation.
func DefaultShares() Shares { return engine.DefaultShares() }

// ParseShares parses split percentages in the form train/validation/held, such as "70/20/10".
func ParseShares(text string) (s Shares, err error) { return engine.ParseShares(text) }
