package data

import (
	"time"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
)

type (
	// Schema describes the rows of one data set: its columns, and the label to predict.
	Schema = schemas.Schema
	// Column describes one column.
	Column = schemas.Column
	// Kind is the type of a column's values.
	Kind = schemas.Kind
	// Row is one example: the values of all columns, in the schema's order; NaN if one is missing.
	Row = schemas.Row
	// Values are the values that a caller of predictions gives for one column, one for each row.
	Values = schemas.Values
	// RowBuffer is reusable memory for rows. The zero value is ready.
	RowBuffer = schemas.RowBuffer
	// Unseen is called for a value that a column does not know, with what was used instead.
	Unseen = schemas.Unseen
	// Statistics holds federated sums, and standardises features by them.
	Statistics = schemas.Statistics
	// Seen is what statistics know of one column.
	Seen = schemas.Seen
	// Quantile is an edge of a bin or ramp, with the shares of the values at it and above it.
	Quantile = schemas.Quantile
	// Bin describes an input that is the number of a bin.
	Bin = schemas.Bin
	// Bounded are statistics that one row or user can move only so far, so that noise can hide it.
	Bounded = schemas.Bounded
	// BoundedPart names some of the sums, and the largest L2 norm of what a unit adds to them.
	BoundedPart = schemas.BoundedPart
	// Holdings knows which items each owner has, and since when.
	Holdings = schemas.Holdings
	// Terms converts rows from one schema to another. It is safe for concurrent use.
	Terms = schemas.Terms
	// Keys computes the keys that identify rows. It is safe for concurrent use.
	Keys = schemas.Keys
	// Tokeniser turns text into the ids of its hashed n-grams, without a vocabulary.
	Tokeniser = schemas.Tokeniser
)

// Kinds of columns.
const (
	Numeric  = schemas.Numeric  // a number in [Min, Max]
	Category = schemas.Category // one of Categories
	Boolean  = schemas.Boolean  // true or false
	ID       = schemas.ID       // a whole number in [Min, Max] that identifies something
	Text     = schemas.Text     // words, stored as up to Length hashed n-grams
	Sequence = schemas.Sequence // up to Length ids of earlier events, the newest last
	Time     = schemas.Time     // time of the row; it orders sequences and is not a feature
	Key      = schemas.Key      // hash of a text that identifies the row; it is not a feature
	Image    = schemas.Image    // all pixels of an image, read from PNG or JPEG
)

// Kinds of a model's inputs, for Schema.WithInputs.
const (
	InputsStandard  = schemas.InputsStandard  // a number is one standardised input
	InputsPiecewise = schemas.InputsPiecewise // a number is ramps between its quantiles
	InputsBins      = schemas.InputsBins      // a column is the number of a bin, for trees
	InputsRaw       = schemas.InputsRaw       // a column is its value, for imported networks
	// the same with NaN if it is missing, for imported trees
	InputsRawNaN = schemas.InputsRawNaN
)

// Parts of a time, for Column.Part.
const (
	PartHour    = schemas.PartHour
	PartWeekday = schemas.PartWeekday
	PartMonth   = schemas.PartMonth
)

// MaxFeatures is the largest length of a feature vector that is no image.
const MaxFeatures = schemas.MaxFeatures

// StatGrid is the fixed-point unit of statistics: a value is scaled to [0, 1] by its column's range
// and counted in units of 2^-22.
const StatGrid = schemas.StatGrid

// ErrDates is wrapped by errors about dates in which day and month could be swapped.
var ErrDates = schemas.ErrDates

// ErrNewID is wrapped by errors about an id, such as an item, that the schema does not have yet.
var ErrNewID = schemas.ErrNewID

// ParseSchema reads a schema from JSON. Unknown keys, keys in the wrong case, duplicate keys, text
// after the end, and everything that Validate rejects are errors.
func ParseSchema(b []byte) (*Schema, error) { return schemas.ParseSchema(b) }

// PartCategories returns the categories that a column for a part must have, or nil if there is no
// such part.
func PartCategories(part string) []string { return schemas.PartCategories(part) }

// Collect sums over rows what standardisation needs, in StatLen's layout. Each row adds at most
// 2^22 to an entry. The statistics of several nodes are the sums of their entries.
func Collect(s *Schema, rows []Row) []int64 { return schemas.Collect(s, rows) }

// NewStatistics returns the statistics for sums in Collect's layout, which it copies. Sums that no
// rows can have are an error.
func NewStatistics(s *Schema, sums []int64) (*Statistics, error) {
	return schemas.NewStatistics(s, sums)
}

// DecodeStatistics reads what Encode wrote for the same schema. The result's Schema has the inputs
// that the encoding names.
func DecodeStatistics(s *Schema, b []byte) (*Statistics, error) {
	return schemas.DecodeStatistics(s, b)
}

// CollectBounded sums over units, each with the mean of its rows. users is nil if each row is a
// unit.
func CollectBounded(s *Schema, rows []Row, users [][]int32) *Bounded {
	return schemas.CollectBounded(s, rows, users)
}

// NoisedStatistics returns statistics near to noised Bounded sums over so many units. Noise gives
// sums that no rows have, such as negative counts. The result has the same bits on every processor.
func NoisedStatistics(s *Schema, noised []int64, units int64) (*Statistics, error) {
	return schemas.NoisedStatistics(s, noised, units)
}

// NewHoldings returns the holdings in rows, which are in the order of their files. It returns nil
// unless the schema has a time, and gathers a history of its label.
func NewHoldings(s *Schema, rows []Row) *Holdings { return schemas.NewHoldings(s, rows) }

// NewTerms returns the conversion from one schema to another.
func NewTerms(from, to *Schema) *Terms { return schemas.NewTerms(from, to) }

// NewKeys returns what computes the keys of a schema's rows, nil if the schema has no key.
func NewKeys(s *Schema) *Keys { return schemas.NewKeys(s) }

// TimeOf returns the time that the value of a time column stands for: a date such as 20200304, or
// by its size seconds, milliseconds, microseconds or nanoseconds since 1970. It is zero if the
// value is missing or too large.
func TimeOf(x float64) time.Time { return schemas.StoredTime(x) }

// Zoneless reports whether a text is a date, or a date and time, that names no zone. A time column
// reads it as UTC, although it may be a local time.
func Zoneless(text string) bool { return schemas.Zoneless(text) }

// OwnerHashes is the max of a hashed owner column whose schema names none.
const OwnerHashes = schemas.OwnerHashes

// HashOwner returns the value of an id in a hashed owner column with the range 1 to OwnerHashes.
// See [schemas.HashOwner].
func HashOwner(id string) float64 { return schemas.HashOwner(id) }

type (
	// Growth is a copy of a schema that takes new categories, ids and ranges from the values that
	// are read into it, if the schema has Grow.
	Growth = growth.Growth
	// Grown says what a schema has taken, column by column, and what it could not take.
	Grown = growth.Grown
	// GrownColumn is the growth of one column.
	GrownColumn = growth.GrownColumn
)

// NewGrowth starts from a valid schema, which it never changes.
func NewGrowth(s *Schema) *Growth { return growth.New(s) }
