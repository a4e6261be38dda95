package store

import (
	"choir.example/internal/platform/diskspace"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/ingest"
	"choir.example/node/store/internal/recovery"
	"choir.example/node/store/internal/retention"
	"choir.example/node/store/internal/table"
)

// Rows and imports.
type (
	// Part names a split: one of the disjoint sets into which a node's rows are divided.
	Part = engine.Part
	// Shares holds the percentage of an import's rows that goes to each split.
	Shares = engine.Shares
	// Meta holds the metadata of a row.
	Meta = engine.Meta
	// Batch holds the rows of one block.
	Batch = engine.Batch
	// BlockVersion identifies the contents of a block. Within one open store, equal versions imply
	// the same visible rows, provided that no rows have been erased in between.
	BlockVersion = engine.BlockVersion
	// Import describes an imported file, or the import that holds all feedback.
	Import = engine.Import
)

// Arguments and results of imports, batches and feedback.
type (
	// Source describes a file or batch to import, and how to read it.
	Source = ingest.Source
	// Overlap selects how to handle a file that has no keys and duplicates rows of an earlier
	// import.
	Overlap = ingest.Overlap
	// Imported is the result of an import.
	Imported = ingest.Imported
	// Appended is the result of Append.
	Appended = ingest.Appended
	// Outcome is the true result (the label) for one row of a prediction request.
	Outcome = ingest.Outcome
	// Taken reports the changes that AddOutcomes made.
	Taken = ingest.Taken
)

// Erasure and expiry.
type (
	// Owned describes the data that a node holds about one row owner, such as a customer.
	Owned = retention.Owned
	// OwnedRelease identifies a release that was trained on an owner's rows.
	OwnedRelease = retention.OwnedRelease
	// OwnedRows holds an owner's rows in one table, or in the cached predictions of one model.
	OwnedRows = retention.OwnedRows
	// OwnedRow is a row with human-readable values.
	OwnedRow = retention.OwnedRow
	// Tombstone describes which rows of an erased owner are blocked from being stored again.
	Tombstone = retention.Tombstone
	// Sweep holds the options of Expire, which limit what it may destroy.
	Sweep = retention.Sweep
	// Expiry is the result of Expire for one table that has a retention period.
	Expiry = retention.Expiry
	// Keep sets the retention periods of rows, and the clocks that measure them.
	Keep = table.Keep
)

// Repairs and backups.
type (
	// Repair reports what a repair did to a table or, in a dry run, what it would do.
	Repair = recovery.Repair
	// Loss reports how many rows of an import were lost to damage.
	Loss = recovery.Loss
	// A Ledger records the privacy budget that differentially private jobs have spent on a node's
	// rows.
	Ledger = recovery.Ledger
)

// The splits. Train is used for training, Validation for evaluating models during rounds, and Held
// is a test split for the node owner.
const (
	Train      = engine.Train
	Validation = engine.Validation
	Held       = engine.Held
)

// Ways to handle a file that duplicates rows of an earlier import.
const (
	OverlapAllow  = ingest.OverlapAllow // import the file, and report the overlap in Imported.Overlap
	OverlapRefuse = ingest.OverlapRefuse
)

// Names of the store's files in the node's directory.
const (
	FileName       = engine.FileName
	KeysFileName   = engine.KeysFileName
	ErasedFileName = table.ErasedFileName // the tombstones of all tables
)

// FeedbackID is the id of the import that holds all feedback.
const FeedbackID = engine.FeedbackID

// MinKeep is the minimum retention period.
const MinKeep = table.MinKeep

// Errors that callers can check for with errors.Is. See also ErrNoTable and ErrWhichTable.
var (
	ErrDiskFull  = engine.ErrDiskFull
	ErrNoSchema  = engine.ErrNoSchema
	ErrHoldsRows = engine.ErrHoldsRows
	ErrTooLarge  = engine.ErrTooLarge  // this machine cannot map the store into memory
	ErrErased    = engine.ErrErased    // a Snapshot was invalidated; take a new one and start again
	ErrNotStored = engine.ErrNotStored // the rows were read, but could not be written

	ErrNoImport      = table.ErrNoImport
	ErrUnstableSplit = table.ErrUnstableSplit // an import has test rows but was not split by key

	ErrNotImported = ingest.ErrNotImported // matches every error from an import
	ErrRepeatedKey = ingest.ErrRepeatedKey // two rows of a file or batch have the same key
	ErrOverlap     = ingest.ErrOverlap     // OverlapRefuse rejected an import
	ErrTokenReused = ingest.ErrTokenReused // Append saw the same token before with different rows
	ErrTooManyRows = ingest.ErrTooManyRows // a batch would use too much memory
	ErrAnswered    = ingest.ErrAnswered    // the prediction's outcome is already stored

	ErrNotErased = retention.ErrNotErased // the id has no tombstone

	ErrDamagedBackup = recovery.ErrDamagedBackup
	ErrNoBackup      = recovery.ErrNoBackup
)

// Parts returns all splits.
func Parts() []Part { return engine.Parts() }

// DefaultShares returns the default split percentages of a node: 80% training and 20% validation.
func DefaultShares() Shares { return engine.DefaultShares() }

// ParseShares parses split percentages in the form train/validation/held, such as "70/20/10".
func ParseShares(text string) (s Shares, err error) { return engine.ParseShares(text) }

// IsDiskFull reports whether err was caused by a full disk.
func IsDiskFull(err error) bool { return diskspace.IsFull(err) }
