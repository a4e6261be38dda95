// Package predictionlog is the format of a table's prediction log, which keeps a model's first
// prediction for each row. A table stores the log in named values, so it is sealed, backed up
// and dropped with the rows:
//
//	predictions/MODEL/DAY/RELEASE/SCHEMA/N   a chunk: a Header, and then entries
//	prediction schemas/SCHEMA                the release's schema, which describes the inputs
//
// The log holds no outcomes. It files each prediction under its record (see Filing), and a Matcher
// pairs the predictions of a record with the table's lines.
package predictionlog

import (
	"time"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// Capacity is the number of a model's predictions beyond which the log keeps only a sample.
const Capacity = 100_000

// Lifetime returns how long a table keeps a prediction, unless its rows expire sooner.
func Lifetime(table *schemas.Schema) time.Duration {
	return 90*24*time.Hour + schemas.LabelDelay(table)
}

// Entry is one prediction.
type Entry struct {
	// Key is unique among a model's predictions. It equals Record if that identifies a single row.
	Key      Key
	Record   Key             // see Filing
	Aliases  records.Aliases // of the customer
	At       int64           // Unix time of the request
	Identity []float64       // the table's values of Header.Identity
	Inputs   schemas.Row     // in the release's schema; see Keeps
	// History holds the history features. They summarise other rows, so the table empties it
	// whenever it destroys any row.
	History []float64
	// Shared is the federated model's number, its probability of true, or that of each class.
	// Personal is empty unless a personal model was served instead.
	Shared, Personal []float64
	Naive            []float64 // for a series without totals: see history.Naive.List
}

// Keeps reports whether Entry.Inputs has the values of a column. Images are too large, and
// histories repeat other rows.
func Keeps(c *schemas.Column) bool {
	return c.Kind != schemas.Image && !schemas.Gathered(c) && !c.FromHistory
}

// Served returns the prediction that the client received.
func (e *Entry) Served() []float64 {
	if len(e.Personal) > 0 {
		return e.Personal
	}
	return e.Shared
}

// Header holds what the entries of a chunk share.
type Header struct {
	Identity []string // the table's owner and time columns, which erasure and expiry read
	// Constant is the constant baseline's prediction, in the form of Entry.Shared.
	Constant []float64
	// Mean is the mean of Entry.Shared on the rows behind Constant. It is empty unless the node
	// personalises the release; see scorecard.Offset.
	Mean []float64

	keysOnly bool // the chunk is from version 6, whose entries have no records and aliases
}

// SetIdentity puts an entry's owners and time into a row of a schema, usually the table's.
func (h *Header) SetIdentity(s *schemas.Schema, row schemas.Row, e *Entry) {
	for i, name := range h.Identity {
		k := schemas.ColumnIndex(s, name)
		// A repair may have fallen back to an older schema, with fewer columns or listed owners.
		if k >= 0 && (s.Columns[k].Categories == nil || e.Identity[i] <= s.Columns[k].Max) {
			at, _ := s.Place(name)
			row[at] = e.Identity[i]
		}
	}
}

// IdentityColumns returns the names for Header.Identity.
func IdentityColumns(table *schemas.Schema) (names []string) {
	for i := range table.Columns {
		if c := &table.Columns[i]; isIdentity(c) {
			names = append(names, c.Name)
		}
	}
	return names
}

func isIdentity(c *schemas.Column) bool { return c.Owner || c.Kind == schemas.Time }

// Batch holds new predictions of one release. The table sets their identities. Forecasts of totals
// bring their own keys; the others get them from SetKeys.
type Batch struct {
	Model   string
	Release uint64
	Schema  *schemas.Schema // the release's
	Header  Header
	Entries []Entry
	Table   *schemas.Schema // the table's schema at the time, plus the keys' new values
	Rows    []schemas.Row   // the requests in that schema, parallel to Entries
	// Bound is set by the table. Unless it is 0, the log is full and takes only smaller keys.
	Bound Key
}

// Counts says what became of new predictions. It omits repeats, erased or expired rows,
// and keys outside the sample.
type Counts struct {
	Logged  int `json:"logged"`
	Known   int `json:"known,omitempty"`    // the table already had the outcome
	NoKey   int `json:"no_key,omitempty"`   // lacked a value of RecordColumns
	NoOwner int `json:"no_owner,omitempty"` // named neither an owner nor a stored record
	Lost    int `json:"lost,omitempty"`     // could not be written
}

// Plus returns the sum of both counts.
func (c Counts) Plus(o Counts) Counts {
	return Counts{c.Logged + o.Logged, c.Known + o.Known, c.NoKey + o.NoKey, c.NoOwner + o.NoOwner,
		c.Lost + o.Lost}
}
