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
	// Part is one of the disjoint parts into which a node's examples are divided.
	Part = engine.Part
	// Shares says how many percent of an import's rows go to each part.
	Shares = engine.Shares
	// Meta is what the store knows about a row, apart from its values.
	Meta = engine.Meta
	// Batch holds the rows of one block.
	Batch = engine.Batch
	// BlockVersion is equal for two blocks of an open store only if they show the same rows, as
	// long as none are erased.
	BlockVersion = engine.BlockVersion
	// Import describes an imported file, or all feedback.
	Import = engine.Import
)

// Arguments and results of imports, batches and feedback.
type (
	// Source says what to import, and how.
	Source = ingest.Source
	// Overlap says what becomes of a file without keys that repeats the rows of an earlier import.
	Overlap = ingest.Overlap
	// Imported is the result of an import.
	Imported = ingest.Imported
	// Appended is the result of Append.
	Appended = ingest.Appended
	// Outcome is what really happened for one row of a prediction.
	Outcome = ingest.Outcome
	// Taken says what AddOutcomes has changed.
	Taken = ingest.Taken
)

// Erasure and expiry.
type (
	// Owned is what a node holds about one owner of rows, such as a customer.
	Owned = retention.Owned
	// OwnedRelease names a release that has learnt from an owner's rows.
	OwnedRelease = retention.OwnedRelease
	// OwnedRows are an owner's rows in one table, or in the predictions of one model.
	OwnedRows = retention.OwnedRows
	// OwnedRow is a row with readable values.
	OwnedRow = retention.OwnedRow
	// Tombstone says which rows of an erased owner are kept out.
	Tombstone = retention.Tombstone
	// Sweep says what Expire may do.
	Sweep = retention.Sweep
	// Expiry is the result of a sweep for a table whose rows expire.
	Expiry = retention.Expiry
	// Keep says how long rows are kept, and by which clocks.
	Keep = table.Keep
)

// Repairs and backups.
type (
	// Repair says what a repair did to a table, or would do.
	Repair = recovery.Repair
	// Loss is the rows that damage has taken from an import.
	Loss = recovery.Loss
	// A Ledger has what private jobs have spent on a node's rows.
	Ledger = recovery.Ledger
)

// Parts: Train is trained on, Validation measures models in rounds, Held is for the owner's own
// tests.
const (
	Train      = engine.Train
	Validation = engine.Validation
	Held       = engine.Held
)

// What to do about an overlap.
const (
	OverlapAllow  = ingest.OverlapAllow // import the file, and say so in Imported.Overlap
	OverlapRefuse = ingest.OverlapRefuse
)

// Files of the store, in the node's directory.
const (
	FileName       = engine.FileName
	KeysFileName   = engine.KeysFileName
	ErasedFileName = table.ErasedFileName // the tombstones of all tables
)

// FeedbackID is the id of the import that holds all feedback.
const FeedbackID = engine.FeedbackID

// MinKeep is the shortest time for which rows can be kept.
const MinKeep = table.MinKeep

// Errors that callers check for, besides ErrNoTable and ErrWhichTable.
var (
	ErrDiskFull  = engine.ErrDiskFull
	ErrNoSchema  = engine.ErrNoSchema
	ErrHoldsRows = engine.ErrHoldsRows
	ErrTooLarge  = engine.ErrTooLarge  // this machine cannot map the store into memory
	ErrErased    = engine.ErrErased    // a Snapshot has ended; take a new one and start again
	ErrNotStored = engine.ErrNotStored // the rows were read, but could not be written

	ErrNoImport      = table.ErrNoImport
	ErrUnstableSplit = table.ErrUnstableSplit // an import was split by its file's digest

	ErrNotImported = ingest.ErrNotImported // matches every error of an import
	ErrRepeatedKey = ingest.ErrRepeatedKey // two rows of a file or batch have one key
	ErrOverlap     = ingest.ErrOverlap     // OverlapRefuse has stopped an import
	ErrTokenReused = ingest.ErrTokenReused // Append had the token before, with other rows
	ErrTooManyRows = ingest.ErrTooManyRows // a batch would take too much memory
	ErrAnswered    = ingest.ErrAnswered    // the store has the outcome of the prediction

	ErrNotErased = retention.ErrNotErased // an id has no tombstone

	ErrDamagedBackup = recovery.ErrDamagedBackup
	ErrNoBackup      = recovery.ErrNoBackup
)

// Parts returns all parts.
func Parts() []Part { return engine.Parts() }

// DefaultShares are the shares of a deployed node: rows to train on, and rows to measure models
// with.
func DefaultShares() Shares { return engine.DefaultShares() }

// ParseShares reads shares such as "70/20/10".
func ParseShares(text string) (s Shares, err error) { return engine.ParseShares(text) }

// IsDiskFull reports whether an error comes from a full disk.
func IsDiskFull(err error) bool { return diskspace.IsFull(err) }
