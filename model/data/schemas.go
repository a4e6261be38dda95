package data

import (
	"time"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
)

type (
	// Schema describes the rows of one data set: its columns, and the label to predict.
	// See [choir.example/internal/data/schemas.Schema].
	Schema = schemas.Schema
	// Column describes one column. See [choir.example/internal/data/schemas.Column].
	Column = schemas.Column
	// History describes the inputs that a node computes from its earlier rows.
	// See [choir.example/internal/data/schemas.History].
	History = schemas.History
	// Kind is the type of a column's values. See [choir.example/internal/data/schemas.Kind].
	Kind = schemas.Kind
	// Row is one example. It holds the values of all columns in schema order, with NaN for a
	// missing value. See [choir.example/internal/data/schemas.Row].
	Row = schemas.Row
	// Values holds one column of a prediction request, with one value per row.
	// See [choir.example/internal/data/schemas.Values].
	Values = schemas.Values
	// RowBuffer is reusable memory for rows. The zero value is ready to use.
	// See [choir.example/internal/data/schemas.RowBuffer].
	RowBuffer = schemas.RowBuffer
	// Unseen is a callback for a value that a column does not accept, such as a new category. It
	// receives the column, the row, a description of the problem, and a description of the
	// replacement value. See [choir.example/internal/data/schemas.Unseen].
	Unseen = schemas.Unseen
	// Statistics holds sums over the rows of all nodes, and uses them to standardise features.
	// See [choir.example/internal/data/schemas.Statistics].
	Statistics = schemas.Statistics
	// Seen summarises the distribution of one column, as recorded in the statistics.
	// See [choir.example/internal/data/schemas.Seen].
	Seen = schemas.Seen
	// Quantile describes one edge of a bin or piecewise-linear segment. It holds the edge's value
	// and two fractions: the fraction of a column's values that equal the edge, and the fraction
	// that lie between this edge and the next. See [choir.example/internal/data/schemas.Quantile].
	Quantile = schemas.Quantile
	// Bin describes a model input whose value is a bin number.
	// See [choir.example/internal/data/schemas.Bin].
	Bin = schemas.Bin
	// Bounded holds statistics with bounded sensitivity for differential privacy. One row or user
	// can change them only by a limited amount, which noise can hide.
	// See [choir.example/internal/data/schemas.Bounded].
	Bounded = schemas.Bounded
	// BoundedPart describes one part of the column statistics for differential privacy (see
	// [Bounded]). It includes the part's sensitivity: the maximum L2 norm of one row's or user's
	// contribution. See [choir.example/internal/data/schemas.BoundedPart].
	BoundedPart = schemas.BoundedPart
	// Holdings records which items each row owner already has, and when they were acquired.
	// See [choir.example/internal/data/schemas.Holdings].
	Holdings = schemas.Holdings
	// Terms converts rows from one schema to another. It is safe for concurrent use.
	// See [choir.example/internal/data/schemas.Terms].
	Terms = schemas.Terms
	// Keys computes the keys that identify rows. It is safe for concurrent use.
	// See [choir.example/internal/data/schemas.Keys].
	Keys = schemas.Keys
	// Tokeniser converts text to the ids of its hashed n-grams. It needs no vocabulary.
	// See [choir.example/internal/data/schemas.Tokeniser].
	Tokeniser = schemas.Tokeniser
)

// Kinds of columns.
const (
	Numeric  = schemas.Numeric  // a number in [Min, Max]
	Category = schemas.Category // one of Categories
	Boolean  = schemas.Boolean  // true or false
	ID       = schemas.ID       // an integer identifier in [Min, Max]
	Text     = schemas.Text     // text, stored as up to Length hashed n-grams
	Sequence = schemas.Sequence // up to Length ids of earlier events, newest last
	Time     = schemas.Time     // the row's timestamp; orders sequences; not a feature
	Key      = schemas.Key      // hash of a string that identifies the row; not a feature
	Image    = schemas.Image    // all pixels of an image, read from PNG or JPEG
)

// Input encodings of a model, for Schema.WithInputs.
const (
	InputsStandard  = schemas.InputsStandard  // each number is one standardised input
	InputsPiecewise = schemas.InputsPiecewise // numbers are piecewise linear between quantiles
	InputsBins      = schemas.InputsBins      // each column is a bin number, for trees
	InputsRaw       = schemas.InputsRaw       // unchanged values, for imported networks
	// InputsRawNaN is like InputsRaw, but a missing value is NaN. Imported trees use it.
	InputsRawNaN = schemas.InputsRawNaN
)

// Components of a timestamp, for Column.Part.
const (
	PartHour    = schemas.PartHour
	PartWeekday = schemas.PartWeekday
	PartMonth   = schemas.PartMonth
)

// MaxFeatures is the maximum length of a feature vector. It does not apply to images.
const MaxFeatures = schemas.MaxFeatures

// StatGrid is the fixed-point scale of column statistics. Each value is scaled to [0, 1] by its
// column's range, and then stored as a multiple of 2^-22.
const StatGrid = schemas.StatGrid

// ErrDates is wrapped by errors about dates whose day and month order is ambiguous.
var ErrDates = schemas.ErrDates

// ErrNewID is wrapped by errors about an id, such as an item, that the schema does not have yet.
var ErrNewID = schemas.ErrNewID

// ParseSchema parses a schema from JSON. It returns an error for unknown keys, keys in the wrong
// case, duplicate keys, trailing text, and anything that Validate rejects.
func ParseSchema(b []byte) (*Schema, error) { return schemas.ParseSchema(b) }

// PartCategories returns the categories that a column must have to hold the given component of a
// timestamp, such as PartHour. It returns nil for an unknown component.
func PartCategories(part string) []string { return schemas.PartCategories(part) }

// Collect computes the sums over rows that standardisation needs, in the layout described at
// Schema.StatLen. Each row adds at most 2^22 to an entry. To combine several nodes, add their
// results element by element.
func Collect(s *Schema, rows []Row) []int64 { return schemas.Collect(s, rows) }

// NewStatistics builds statistics from sums in the layout that [Collect] returns. It copies the
// sums. It returns an error if no set of rows could have produced them.
func NewStatistics(s *Schema, sums []int64) (*Statistics, error) {
	return schemas.NewStatistics(s, sums)
}

// DecodeStatistics decodes the output of Statistics.Encode for the same schema. The result's Schema
// uses the input encoding that is recorded in b.
func DecodeStatistics(s *Schema, b []byte) (*Statistics, error) {
	return schemas.DecodeStatistics(s, b)
}

// CollectBounded computes column statistics with bounded sensitivity, for differential privacy.
// Each user contributes the mean of that user's rows. users[i] lists the row indices of user i. If
// users is nil, each row contributes separately.
func CollectBounded(s *Schema, rows []Row, users [][]int32) *Bounded {
	return schemas.CollectBounded(s, rows, users)
}

// NoisedStatistics builds statistics from the sums of CollectBounded after noise has been added to
// them. The last argument is the number of rows or users that contributed to the sums. Noise can
// produce impossible sums, such as negative counts, and these are replaced by nearby valid values.
// The result is bit-identical on every processor.
func NoisedStatistics(s *Schema, noised []int64, units int64) (*Statistics, error) {
	return schemas.NoisedStatistics(s, noised, units)
}

// NewHoldings records which items each row owner, such as a customer, has acquired in the given
// rows. The rows must be in file order. The schema must have a time column, and a history column
// that is built from the labels of earlier rows. Otherwise NewHoldings returns nil.
func NewHoldings(s *Schema, rows []Row) *Holdings { return schemas.NewHoldings(s, rows) }

// NewTerms returns a converter for rows from one schema to another.
func NewTerms(from, to *Schema) *Terms { return schemas.NewTerms(from, to) }

// NewKeys returns a Keys for the schema's rows, or nil if the schema has no key.
func NewKeys(s *Schema) *Keys { return schemas.NewKeys(s) }

// TimeOf converts the value of a time column to a time. The value is either a date such as 20200304
// or a Unix time, whose unit (seconds, milliseconds, microseconds or nanoseconds) is inferred from
// its magnitude. TimeOf returns the zero time if the value is missing or too large.
func TimeOf(x float64) time.Time { return schemas.StoredTime(x) }

// Zoneless reports whether text is a date, or a date and time, without a time zone. A time column
// reads such a value as UTC, although it may be a local time.
func Zoneless(text string) bool { return schemas.Zoneless(text) }

// OwnerHashes is the default number of values to which the ids of row owners, such as customers,
// are hashed. It is the default for the Max of an owner column with hashed ids.
const OwnerHashes = schemas.OwnerHashes

// HashOwner hashes the id of a row owner, such as a customer, to a number from 1 to [OwnerHashes].
// This is the number that a column of hashed owner ids stores, unless the schema changes the
// column's range. See [schemas.HashOwner].
func HashOwner(id string) float64 { return schemas.HashOwner(id) }

type (
	// Growth holds a copy of a schema while rows are read. If Schema.Grow is true, it extends the
	// copy with the new categories, ids and ranges that it encounters.
	// See [choir.example/internal/data/growth.Growth].
	Growth = growth.Growth
	// Grown reports, per column, what was added to a schema and which values could not be added.
	// See [choir.example/internal/data/growth.Grown].
	Grown = growth.Grown
	// GrownColumn reports what was added to one column.
	// See [choir.example/internal/data/growth.GrownColumn].
	GrownColumn = growth.GrownColumn
)

// NewGrowth returns a Growth for a valid schema. It never modifies s.
func NewGrowth(s *Schema) *Growth { return growth.New(s) }
