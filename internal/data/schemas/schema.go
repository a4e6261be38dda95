// Package schemas defines the data model that nodes, coordinators and models share. A [Schema]
// describes the columns of a data set, a [Row] holds one example, and [Statistics] converts rows to
// model features. The package reads no data files and embeds no data sets, so that programs that
// only predict stay small.
//
// Package model/data re-exports these types as aliases, so their exported methods and fields are
// public API. Helpers that only the file readers need are therefore functions, in readers.go.
// Functions that model/data re-exports under the same name are documented there.
package schemas

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/imagefile"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/usererr"
)

// MaxFeatures is the maximum length of a feature vector, except for images. It keeps a schema from
// an untrusted source from causing excessive allocations.
const MaxFeatures = 1 << 16

// Kind is the type of a column's values.
type Kind string

// Kinds of columns.
const (
	Numeric  Kind = "numeric"  // a number in [Min, Max]
	Category Kind = "category" // one of Categories
	Boolean  Kind = "boolean"  // true or false
	// ID is an integer in [Min, Max] that identifies something, such as a user or an item.
	ID Kind = "id"
	// Text is free text. It is stored as hashed n-grams: at most Column.Length ids from 1 to
	// Column.Buckets. If the column sets `Keep` or `Encoder`, the original text is stored instead.
	Text Kind = "text"
	// Sequence is a list of the ids of earlier events, with the newest last. It holds at most
	// Column.Length ids, each from 1 to Column.Max.
	Sequence Kind = "sequence"
	// Time is the time of the row, as a number or in RFC 3339 format. It orders sequences and is
	// not a feature.
	Time Kind = "time"
	// Key is the kind of column that stores the hash of a string that identifies the row, such as
	// an order id. Such a column is not a feature.
	Key Kind = "key"
	// Image holds all pixels of an image in packed form. See Schema.Image.
	Image Kind = "image"
)

// Maximum number of columns in a schema, and of categories in a column.
const (
	MaxColumns    = 4096
	MaxCategories = 1024
)

// MaxID is the largest valid id. A float32 represents every integer up to MaxID exactly.
const MaxID = 1<<24 - 1

// MaxLength is the maximum number of ids in one text or sequence value.
const MaxLength = 4096

// Column describes one column.
type Column struct {
	Name string `json:"name"` // unique, non-empty, and without leading or trailing spaces
	Kind Kind   `json:"kind"` // determines which of the fields below apply
	// Min is the inclusive lower bound of a numeric or id column. Min and Max must be finite, with
	// Min < Max. For ids, they must be within [0, 2^24).
	Min float64 `json:"min,omitempty"`
	// Max is the inclusive upper bound of a numeric or id column. For a sequence, it is the largest
	// id, in [1, 2^24).
	Max float64 `json:"max,omitempty"`
	// Categories lists the 1 to 1024 distinct values of a category column. For an id column, it
	// lists up to 65536 string ids, which are numbered from 1. A growing table may list more items.
	Categories []string `json:"categories,omitempty"`
	// LongTail applies log(1+x) to a numeric column before standardising. It requires Min ≥ 0.
	LongTail bool `json:"longTail,omitempty"`
	// Required makes a missing value an error.
	Required bool `json:"required,omitempty"`
	Length   int  `json:"length,omitempty"` // maximum ids per text or sequence, 1 to 4096
	// Buckets is the number of hash buckets for the n-grams of a text column, from 2 to 2^24-1.
	Buckets int `json:"buckets,omitempty"`
	Words   int `json:"words,omitempty"` // maximum words per n-gram, 1 to 3; 0 disables word n-grams
	// Characters is the length of the longest character n-gram of a text column, from 3 to 6. 0
	// disables character n-grams.
	Characters int    `json:"characters,omitempty"`
	Seed       uint64 `json:"seed,omitempty"` // seed for hashing a text column's n-grams
	// Hashed makes an id column accept strings and hash them to integers from Min to Max.
	Hashed bool `json:"hashed,omitempty"`
	// Of names the source column from which this column is derived. For a sequence, the source is
	// the id column whose earlier values form the history. Leave it empty if files already contain
	// the sequence. For an hour, weekday or month (see Column.Part), the source is the time column.
	Of string `json:"of,omitempty"`
	// By names the id column that groups rows into histories, such as the user id. It applies only
	// to a sequence that is derived from another column (Column.Of).
	By string `json:"by,omitempty"`
	// Part is "hour", "weekday" or "month" if this category column is derived from a time column.
	// Column.Of names that time column.
	Part string `json:"part,omitempty"`
	// Owner marks an id column as identifying the customer that a row belongs to. The column groups
	// rows and is not a feature.
	Owner bool `json:"owner,omitempty"`
	// Open makes a category column treat unlisted values as missing instead of as errors.
	Open bool `json:"open,omitempty"`
	// Key marks the column as a key column. Together, the key columns identify a row.
	Key bool `json:"key,omitempty"`
	// Shape is the shape of an image column. It must equal Schema.Image.
	Shape []int `json:"shape,omitempty"`
	// Bits makes an image column store 16 bits per sample. It is the number of bits that the images
	// use, from 9 to 16, and so defines white. Without it, the column stores 8 bits.
	Bits int `json:"bits,omitempty"`
	// Aliases lists other names that the column may have in files.
	Aliases []string `json:"aliases,omitempty"`
	// Zone is the time zone of a time column, as a name or an offset such as +08:00. The hour,
	// weekday and month are derived in this zone.
	Zone string `json:"zone,omitempty"`
	// TimeOfDay lists the names that files give to the column with the time of day of these dates.
	TimeOfDay []string `json:"timeOfDay,omitempty"`
	// Counter marks a time column whose numbers only order the rows, such as order numbers. Without
	// it, a number from 20,000 to 80,000 is a spreadsheet's serial date.
	Counter bool `json:"counter,omitempty"`
	// Keep makes a text column store the original text, so that an external trainer or a text
	// encoder can use it later. It makes an entity column store its ids beside their hashes.
	Keep bool `json:"keep,omitempty"`
	// Encoder is the name or directory of the pretrained encoder that converts a text column to
	// embeddings. A column with an encoder stores the original text, as if `Keep` were set.
	Encoder string `json:"encoder,omitempty"`
	// Digest is the hex digest of the encoder's file. The CLI sets it in a job's schema.
	Digest string `json:"digest,omitempty"`
	Dim    int    `json:"dim,omitempty"` // dimension of the text encoder's embeddings

	// OneOf makes a boolean column true if its cell is one of these values, and false for any other.
	OneOf []string `json:"oneOf,omitempty"`
	// NoneOf lists the values that make a label with OneOf false. Any value that neither lists is then
	// pending: its outcome is not known yet. In a cancelled column, it lists the statuses that count
	// although they seem to undo a sale.
	NoneOf []string `json:"noneOf,omitempty"`
	// Pending lists the values of a label that mean that the outcome is not known yet. Neither it nor
	// the label's NoneOf is part of a job's schema.
	Pending []string `json:"pending,omitempty"`
	// Filled makes a boolean column true if its cell has a value, and false if it is empty.
	Filled bool `json:"filled,omitempty"`
	// Duration makes a numeric column read durations such as 26:48:40. It gives the column's unit:
	// "days", "hours", "minutes" or "seconds".
	Duration string `json:"duration,omitempty"`
	// Since names the time column. The cells of this numeric column are then dates, and its value is
	// the time from the row's time to that date, in the unit that Duration gives.
	Since string `json:"since,omitempty"`
	// Remarks makes a numeric or time column read words such as "not weighed" as missing values.
	Remarks bool `json:"remarks,omitempty"`
	// Percent makes a numeric column read 50% as 0.5. Without it, 50% is 50, which is what the tables
	// and models of version 6 hold.
	Percent bool `json:"percent,omitempty"`
	// Group marks the column that identifies rows that belong together, such as an order's lines.
	// They share their split. The column is not a feature.
	Group bool `json:"group,omitempty"`
	// Inherit fills an empty cell with the value from the first row of its group in the same file.
	Inherit bool `json:"inherit,omitempty"`
	// Quantity marks the numeric column of a purchase log that holds the number of units. A row
	// with a negative quantity cancels earlier units. The column is not a feature.
	Quantity bool `json:"quantity,omitempty"`
	// Cancelled marks a boolean column of a purchase log, or of a schema with totals. A row in which
	// it is true is neither a purchase nor demand. The column is not a feature.
	Cancelled bool `json:"cancelled,omitempty"`
	// Count marks the numeric label of totals whose files have no quantity. An absent or empty cell
	// counts as 1.
	Count bool `json:"count,omitempty"`
	// Session marks the column of an event log that identifies a visit. It stores a hash of the id.
	Session bool `json:"session,omitempty"`
	// Event marks the category column of an event log that says what the visitor did.
	Event bool `json:"event,omitempty"`
	// Purchase lists the values of an event column that mean a purchase.
	Purchase []string `json:"purchase,omitempty"`
	// Search marks the text column of an event log that holds search terms. It stores hashed words,
	// which stay on the node.
	Search bool `json:"search,omitempty"`
	// Shareable lets a node propose frequent new values of this list for a plain job's schema. It is
	// not part of a job's schema.
	Shareable bool `json:"shareable,omitempty"`
	// Entity marks a column of kind Key that History.By may name. It stores a hash of the id.
	Entity bool `json:"entity,omitempty"`
	// FromHistory marks a feature that Schema.History adds to a job's schema. Tables do not store it.
	FromHistory bool `json:"fromHistory,omitempty"`
	// Guests lists the ids in an owner column that stand for all guests, such as "guest" or "0". They
	// are read as missing values, in any letter case.
	Guests []string `json:"guests,omitempty"`
}

// Schema describes the rows of one data set.
type Schema struct {
	Name    string   `json:"name"`    // must not be empty
	Columns []Column `json:"columns"` // 2 to 4096 columns, in row order
	// Label names the column to predict: a boolean, category, id or numeric column, or a kept text.
	Label string `json:"label"`
	// Unit is the unit of privacy: what one row describes, such as "session".
	Unit   string   `json:"unit"`
	Ignore []string `json:"ignore,omitempty"` // file columns that are not read
	// Image is nil unless the rows are images. It holds their height, their width and, optionally,
	// their number of channels.
	Image []int `json:"image,omitempty"`
	// Grow lets a table add categories and widen ranges as it receives rows.
	Grow bool `json:"grow,omitempty"`
	// FoldWidth makes a table with Grow match full-width letters and digits, such as ＶＩＰ, to the
	// category with ordinary ones. Like Grow, it is not part of a job's schema.
	FoldWidth bool `json:"foldWidth,omitempty"`
	// FoldIDs makes keys and hashed ids ignore a zero fraction and irregular spaces; see FoldedID. A
	// table with rows cannot change it. A job's schema has it only if a feature is hashed.
	FoldIDs bool `json:"foldIds,omitempty"`
	// LabelDelay is how long after a row's time its label is final, such as 30d. A label that was
	// reported earlier is not used for training or evaluation. It requires a time column.
	LabelDelay string `json:"labelDelay,omitempty"`
	// Baskets marks a purchase log in which the rows of one group, or of one customer and time, have
	// no order. Jobs then train the basket recommender by default.
	Baskets bool `json:"baskets,omitempty"`
	// TestSplit makes imports reserve some rows for choir node compare. No job reads those rows. It
	// is not part of a job's schema.
	TestSplit bool `json:"testSplit,omitempty"`
	// SplitBy makes the rows of one calendar period share their split: 1d, 7d or, for months, 30d.
	// Every fifth period is validation. It requires a time column.
	SplitBy string `json:"splitBy,omitempty"`
	// NoCustomers is the owner's declaration that no row describes a customer, as in daily totals.
	// Erasures skip the table. It is not part of a job's schema.
	NoCustomers bool `json:"noCustomers,omitempty"`
	// LogPredictions makes a node keep its first prediction for each row, and score it against the
	// outcome. It requires a key, an order number or a time, and is not part of a job's schema.
	LogPredictions bool `json:"logPredictions,omitempty"`
	// ReplaceGroups has no effect. Schemas of earlier releases have it, and it is part of their
	// digests. It is not part of a job's schema.
	ReplaceGroups bool `json:"replaceGroups,omitempty"`
	// History adds inputs that a node computes from its earlier rows. It may be nil.
	History *History `json:"history,omitempty"`

	view  view   // set by WithInputs
	files *files // set by WithoutKeys
}

func ParseSchema(b []byte) (*Schema, error) {
	if err := checkKeys(b); err != nil {
		return nil, fmt.Errorf("parse schema: %w", err)
	}
	return Decode(b)
}

// Decode is like ParseSchema for the authenticated output of Schema.Encode. It skips the check of
// the JSON keys, which is slow on a long list of items.
func Decode(b []byte) (*Schema, error) {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	s := &Schema{}
	if err := d.Decode(s); err != nil {
		return nil, fmt.Errorf("parse schema: %w", err)
	}
	if err := s.Validate(); err != nil {
		return nil, err
	}
	return s, nil
}

// Validate returns an error that names the first missing or invalid field.
func (s *Schema) Validate() error { return s.validate(nil) }

// ValidateGrown is like Schema.Validate for a schema that has grown from a valid one by ids that
// it did not list. Its time does not depend on the number of ids in `from`.
func ValidateGrown(s, from *Schema) error { return s.validate(from) }

func (s *Schema) validate(grownFrom *Schema) error {
	if s.Name == "" || s.Unit == "" {
		return setting.At("name", fmt.Errorf("schema %q: name and unit are required", s.Name))
	}
	if len(s.Columns) < 2 || len(s.Columns) > MaxColumns {
		return setting.At("columns",
			fmt.Errorf("schema %s has %d columns; expected 2 to %d", s.Name, len(s.Columns), MaxColumns))
	}
	seen, ignored := map[string]bool{}, map[string]bool{}
	for _, name := range s.Ignore {
		ignored[name] = true
	}
	for i := range s.Columns {
		c := &s.Columns[i]
		// A column must not be listed in s.Ignore, unless it has the kind `Key`. Schema.WithoutKeys
		// adds columns of that kind to s.Ignore in a job's schema.
		if ignored[c.Name] && c.Kind != Key {
			return columnError(i, fmt.Errorf("schema %s: column %d: %w", s.Name, i+1,
				setting.Errorf("name", " %q is also listed under ignore; remove it from that list", c.Name)))
		}
		if !Readable(c.Name) || seen[c.Name] {
			return columnError(i, fmt.Errorf("schema %s: column %d: %w", s.Name, i+1,
				setting.Errorf("name", " %q is empty, has leading or trailing spaces, or is not unique",
					c.Name)))
		}
		seen[c.Name] = true
		err := cmp.Or(c.validate(), s.checkListedIDs(i, grownFrom), c.checkKeyColumn(c.Name == s.Label),
			c.checkGuests())
		if err != nil {
			return columnError(i, fmt.Errorf("schema %s: column %s: %w", s.Name, c.Name, err))
		}
	}
	if err := s.checkAliases(); err != nil {
		return err
	}
	if s.column(s.Label) < 0 {
		return setting.At("label", fmt.Errorf("schema %s: label %q is not one of its columns", s.Name, s.Label))
	}
	if !slices.Contains([]Kind{Boolean, Category, ID, Numeric, Text}, s.LabelColumn().Kind) {
		return setting.At("label",
			fmt.Errorf("schema %s: label %q is not a boolean, category, id, numeric or text column",
				s.Name, s.Label))
	}
	if s.LabelColumn().Owner {
		return setting.At("label",
			fmt.Errorf("schema %s: label %s cannot also be the owner column", s.Name, s.Label))
	}
	if label := &s.Columns[s.label()]; label.Hashed {
		return setting.At("label",
			fmt.Errorf("schema %s: label %s is hashed, so predictions could not name the original ids; list its ids in categories", s.Name, s.Label))
	}
	if err := s.checkSequences(); err != nil {
		return fmt.Errorf("schema %s: %w", s.Name, err)
	}
	if err := cmp.Or(s.checkTextLabel(), s.checkDerived(), s.checkGroup(), s.checkLabelDelay(),
		s.checkEvents(), s.checkBaskets(), s.checkCount()); err != nil {
		return fmt.Errorf("schema %s: %w", s.Name, err)
	}
	if err := s.checkSplitBy(); err != nil {
		return setting.At("splitBy", fmt.Errorf("schema %s: %w", s.Name, err))
	}
	if s.LogPredictions && !HasRecords(s) {
		return fmt.Errorf("schema %s: logPredictions requires a key, an order number or a time, "+
			"to pair a prediction with its outcome; add such a column, or remove logPredictions",
			s.Name)
	}
	if err := s.checkNoCustomers(); err != nil {
		return setting.At("noCustomers", fmt.Errorf("schema %s: %w", s.Name, err))
	}
	if err := s.checkHistory(); err != nil {
		return setting.At("history", fmt.Errorf("schema %s: history: %w", s.Name, err))
	}
	if err := s.checkImage(); err != nil {
		return setting.At("image", fmt.Errorf("schema %s: %w", s.Name, err))
	}
	if n := WithHistoryColumns(s).Features(); n < 1 || n > MaxFeatures && s.Image == nil {
		return fmt.Errorf("schema %s: %w", s.Name,
			setting.Errorf("columns", ": the columns produce %d features; expected 1 to %d", n, MaxFeatures))
	}
	return nil
}

// columnError attaches the location of column i (zero-based) to err.
func columnError(i int, err error) error { return setting.At(fmt.Sprintf("columns.%d", i), err) }

// Readable reports whether text can match a field read from a file. It must be valid UTF-8,
// non-empty and without surrounding whitespace, because imports trim fields and treat empty ones as
// missing.
func Readable(text string) bool {
	return text != "" && strings.TrimSpace(text) == text && utf8.ValidString(text)
}

func (c *Column) validate() error {
	if err := c.checkFields(); err != nil {
		return err
	}
	if c.Shareable && (len(c.Categories) == 0 || c.Part != "" || c.isIdentifier()) {
		return errors.New("only a list of categories or items can be shareable")
	}
	switch c.Kind {
	case Numeric:
		if c.Min >= 0 && c.Max == 0 {
			return fmt.Errorf("range [%v, 0] is empty; set max to the largest allowed value", c.Min)
		}
		finite := !math.IsNaN(c.Min) && !math.IsInf(c.Min, 0) && !math.IsNaN(c.Max) &&
			!math.IsInf(c.Max, 0)
		if !finite || c.Min >= c.Max {
			return fmt.Errorf("range [%v, %v] is empty or not finite", c.Min, c.Max)
		}
		if c.LongTail && c.Min < 0 {
			return fmt.Errorf("longTail requires min ≥ 0, got %v", c.Min)
		}
		if width := c.transform(c.Max) - c.transform(c.Min); width <= 0 || math.IsInf(width, 0) {
			return fmt.Errorf("range [%v, %v] is too wide or too narrow to be scaled to [0, 1]",
				c.Min, c.Max)
		}
	case Category:
		if c.Part != "" && PartCategories(c.Part) == nil {
			return fmt.Errorf("part is %q; expected %s, %s or %s", c.Part, PartHour, PartWeekday, PartMonth)
		}
		if c.Open && c.Required {
			return errors.New("the column cannot be both open and required, because open treats unlisted " +
				"values as missing")
		}
		if len(c.Categories) < 1 || len(c.Categories) > MaxCategories {
			return fmt.Errorf("the column has %d categories; expected 1 to %d",
				len(c.Categories), MaxCategories)
		}
		return c.checkWords()
	case ID:
		if c.Max == 0 {
			return errors.New("max is missing; set it to the largest id")
		}
		if !IsID(c.Min, 0) || !IsID(c.Max, 0) && !c.wide() || c.Min >= c.Max {
			return fmt.Errorf("the id range is [%v, %v]; expected integers from 0 to %d, with min below max",
				c.Min, c.Max, MaxID)
		}
		if c.Min == 0 && !c.Required {
			return fmt.Errorf("an id column must have min ≥ 1 or set required: true, because 0 represents " +
				"a missing id")
		}
		return c.validateNamed()
	case Time:
		return c.checkZone()
	case Text:
		return c.validateText()
	case Sequence:
		if !IsID(c.Max, 1) {
			return fmt.Errorf("max is %v; expected an integer from 1 to %d", c.Max, MaxID)
		}
		if c.Length < 1 || c.Length > MaxLength {
			return fmt.Errorf("length is %d; expected 1 to %d", c.Length, MaxLength)
		}
	}
	return nil
}

// IsID reports whether x is an integer in [low, 2^24).
func IsID(x float64, low float64) bool { return x >= low && x <= MaxID && x == math.Trunc(x) }

// checkFields returns an error if the kind is unknown or the column sets a field that does not
// apply to its kind.
func (c *Column) checkFields() error {
	if !slices.Contains([]Kind{Numeric, Category, Boolean, ID, Text, Sequence, Time, Key, Image},
		c.Kind) {
		return fmt.Errorf("kind is %q; expected numeric, category, boolean, id, text, sequence, "+
			"time, key or image", c.Kind)
	}
	for _, f := range []struct {
		set    bool
		names  string
		belong []Kind
	}{
		{len(c.Categories) > 0, "categories", []Kind{Category, ID}},
		{c.Hashed, "hashed", []Kind{ID}},
		{c.Owner, "owner", []Kind{ID}},
		{c.LongTail, "longTail", []Kind{Numeric}},
		{c.Min != 0, "min", []Kind{Numeric, ID}},
		{c.Max != 0, "max", []Kind{Numeric, ID, Sequence}},
		{c.Length != 0, "length", []Kind{Text, Sequence}},
		{c.Buckets != 0 || c.Words != 0 || c.Characters != 0 || c.Seed != 0,
			"buckets, words, characters or seed", []Kind{Text}},
		{c.Keep && !c.Entity || c.Encoder != "" || c.Digest != "" || c.Dim != 0,
			"keep, encoder, digest or dim", []Kind{Text}},
		{c.Shape != nil || c.Bits != 0, "shape or bits", []Kind{Image}},
		{c.Open, "open", []Kind{Category}},
		{c.Part != "", "part", []Kind{Category}},
		{c.Zone != "", "zone", []Kind{Time}},
		{c.Counter, "counter", []Kind{Time}},
		{c.OneOf != nil || c.Filled, "oneOf or filled", []Kind{Boolean}},
		{c.Duration != "" || c.Since != "", "duration or since", []Kind{Numeric}},
		{c.Remarks, "remarks", []Kind{Numeric, Time}},
		{c.Percent, "percent", []Kind{Numeric}},
		{c.Entity, "entity", []Kind{Key}},
		{c.FromHistory, "fromHistory", []Kind{Numeric}},
		{c.Quantity, "quantity", []Kind{Numeric}},
		{c.Cancelled, "cancelled", []Kind{Boolean}},
		{c.Count, "count", []Kind{Numeric}},
		{c.Session, "session", []Kind{Key}},
		{c.Event, "event", []Kind{Category}},
		{c.Search, "search", []Kind{Text}},
		{c.Part == "" && (c.Of != "" || c.By != ""), "of or by", []Kind{Sequence}},
	} {
		if f.set && !slices.Contains(f.belong, c.Kind) {
			return fmt.Errorf("a column of kind %s cannot set %s", c.Kind, f.names)
		}
	}
	return nil
}

// Encode returns the schema as canonical JSON.
func (s *Schema) Encode() []byte {
	b, err := json.Marshal(s)
	if err != nil {
		panic(err) // cannot happen: a schema has only JSON-compatible values
	}
	return b
}

// Digest returns the SHA-256 hash of the schema's canonical encoding.
func (s *Schema) Digest() [32]byte { return sha256.Sum256(s.Encode()) }

// column returns the index of the named column, or -1 if there is none.
func (s *Schema) column(name string) int {
	for i := range s.Columns { // slices.IndexFunc would copy each Column, which is large
		if s.Columns[i].Name == name {
			return i
		}
	}
	return -1
}

// field returns the index of the column that matches a file's column name or JSON key, by name or
// alias. It returns -1 if there is none.
func (s *Schema) field(name string) int {
	if i := s.column(name); i >= 0 {
		return i
	}
	name = Composed(name)
	meant := func(own string) bool { return sameWord(own, name) }
	for i := range s.Columns {
		if c := &s.Columns[i]; meant(c.Name) || slices.ContainsFunc(c.Aliases, meant) {
			return i
		}
	}
	return -1
}

// label returns the index of the label column.
func (s *Schema) label() int { return s.column(s.Label) }

// LabelColumn returns the column to predict.
func (s *Schema) LabelColumn() *Column { return &s.Columns[s.label()] }

// Classes returns the number of label classes. It returns 1 for a boolean or numeric label. For a
// text label it returns 2, the number of outputs with which a trainer scores a row.
func (s *Schema) Classes() int {
	switch c := &s.Columns[s.label()]; c.Kind {
	case Category:
		return len(c.Categories)
	case ID:
		return int(c.Max) + 1
	case Text:
		return textOutputs
	}
	return 1
}

// Values returns the length of a row.
func (s *Schema) Values() (n int) {
	for i := range s.Columns {
		n += s.Columns[i].values()
	}
	return n
}

// Place returns the offsets of a column's values in a row, which are row[from:to]. Both are 0 if
// the schema has no such column.
func (s *Schema) Place(column string) (from, to int) {
	for i := range s.Columns {
		from, to = to, to+s.Columns[i].values()
		if s.Columns[i].Name == column {
			return from, to
		}
	}
	return 0, 0
}

// places returns the offset in a row at which each column starts, followed by the row's length.
func (s *Schema) places() []int {
	places := make([]int, len(s.Columns)+1)
	for i := range s.Columns {
		places[i+1] = places[i] + s.Columns[i].values()
	}
	return places
}

// values returns the number of values that the column occupies in a row.
func (c *Column) values() int {
	switch c.Kind {
	case Text, Sequence:
		if c.KeepsText() {
			return max(c.Length, textvalue.Values)
		}
		return c.Length
	case Key:
		if c.Keep {
			return keyValues + keptIDValues
		}
		return keyValues
	case Image:
		return (c.imageBytes() + imagefile.Packed - 1) / imagefile.Packed
	}
	return 1
}

// Tables returns the sizes, in rows, of the embedding tables that a model needs. There is one table
// for each id, sequence or hashed text feature, in column order.
func (s *Schema) Tables() (tables []int) {
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case c.Name == s.Label || c.Owner || c.Search:
		case c.Kind == ID || c.Kind == Sequence:
			tables = append(tables, int(c.Max)+1)
		case c.hashesText():
			tables = append(tables, c.Buckets+1)
		}
	}
	return tables
}

// IDColumn finds the first feature column that needs an embedding (ids, sequences or hashed text),
// and the first feature column that does not. It returns their indices in that order. An index is
// -1 if there is no such column.
func (s *Schema) IDColumn() (ids, plain int) {
	ids, plain = -1, -1
	for i := range s.Columns {
		c := &s.Columns[i]
		switch {
		case c.Name == s.Label || c.width() == 0:
		case c.holdsIDs():
			if ids < 0 {
				ids = i
			}
		case plain < 0:
			plain = i
		}
	}
	return ids, plain
}

// CheckPlain returns an error if a classifier without embeddings cannot be trained on the schema.
// The label must have at least two classes, and no feature may hold ids.
func (s *Schema) CheckPlain() error {
	return s.checkPlain(func(label *Column) error {
		switch {
		case label.Kind == Category && len(label.Categories) < 2:
			return fmt.Errorf("label %s has only one category; expected at least two", label.Name)
		case label.Kind != Boolean && label.Kind != Category:
			return fmt.Errorf("label %s has kind %s; expected boolean or category",
				label.Name, label.Kind)
		}
		return nil
	})
}

// CheckBinary is like CheckPlain but requires a boolean label.
func (s *Schema) CheckBinary() error {
	return s.checkPlain(func(label *Column) error {
		if label.Kind != Boolean {
			return fmt.Errorf("label %s has kind %s; expected boolean", label.Name, label.Kind)
		}
		return nil
	})
}

// checkPlain returns an error if a feature column holds ids, or if the check callback rejects the
// label column.
func (s *Schema) checkPlain(check func(label *Column) error) error {
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Name == s.Label {
			if err := check(c); err != nil {
				return err
			}
		}
		if c.Feature() && c.holdsIDs() {
			return fmt.Errorf("column %s holds ids, but the model has no embedding for them", c.Name)
		}
	}
	return nil
}

// Features returns the length of the feature vector. With the standard input encoding, a numeric,
// boolean or id column produces one feature. A category column produces one per category, and a
// text or sequence produces one per id. The label and the time column produce none. See
// Schema.WithInputs for other encodings.
func (s *Schema) Features() int {
	n := 0
	for i := range s.Columns {
		if s.hasFeatures(&s.Columns[i]) {
			n += s.width(&s.Columns[i])
		}
	}
	return n
}

// FeatureColumns returns the column that each feature comes from.
func (s *Schema) FeatureColumns() []Column {
	var of []Column
	for i := range s.Columns {
		if s.hasFeatures(&s.Columns[i]) {
			of = append(of, slices.Repeat(s.Columns[i:i+1], s.width(&s.Columns[i]))...)
		}
	}
	return of
}

// Feature reports whether the column can be a model input. Time, owner, quantity, cancelled, event
// and search columns and columns of the kind `Key` cannot. It does not check whether the column is
// the label.
func (c *Column) Feature() bool {
	return c.Kind != Time && !c.isIdentifier() && !c.describesAction()
}

// width returns the number of features that the column produces with the standard input encoding.
func (c *Column) width() int {
	switch {
	case !c.Feature():
		return 0
	case c.Kind == Category:
		return len(c.Categories)
	case c.Kind == Image:
		return pixelsOf(c.Shape)
	case c.Encoder != "":
		// The embedding dimension Dim is set only in a job's schema. In a table's schema it is 0,
		// so count one feature.
		return max(c.Dim, 1)
	case c.Kind == Text:
		return c.Length
	}
	return c.values()
}

// transform returns log(1+x) if the column has LongTail, and x otherwise.
func (c *Column) transform(x float64) float64 {
	if c.LongTail {
		return math.Log1p(x)
	}
	return x
}

// scaling returns the start and the width of the column's range, after its transform.
func (c *Column) scaling() (low, span float64) {
	low = c.transform(c.Min)
	return low, c.transform(c.Max) - low
}

// read parses a field of a file and writes the column's values to into. An empty field is a missing
// value.
func (c *Column) read(text string, into []float64) (err error) {
	if c.Kind == Image {
		return errImage
	}
	text = Composed(strings.TrimSpace(text))
	if IsUnknown(c, text) {
		into[0], err = c.unknown(text)
		return err
	}
	if IsMissingError(c, text) {
		text = ""
	}
	switch {
	case c.Kind == Key:
		return c.readKey(text, into)
	case c.Kind != Text && c.Kind != Sequence:
		into[0], err = c.parse(text)
		return err
	case text == "":
		return c.none(into)
	case c.KeepsText():
		return c.keep(text, into)
	case c.Kind == Text:
		return c.hash(text, into)
	}
	return c.parseSequence(text, into)
}

// none fills the `into` slice with the encoding of a missing text or sequence. It returns an error
// if the column is required.
func (c *Column) none(into []float64) error {
	clear(into)
	_, err := c.missing()
	return err
}

// parse parses a field of a single-valued column. An empty field is a missing value.
func (c *Column) parse(text string) (float64, error) {
	if IsDerived(c) {
		return c.parseDerived(text)
	}
	if text == "" || c.Remarks && IsRemark(text) || c.Pending != nil && IsPending(c, text) {
		return c.missing()
	}
	switch c.Kind {
	case Numeric, ID:
		if c.named() {
			return c.idOf(text)
		}
		var x float64
		err := ParseNumber(text, &x)
		if err != nil && c.Kind == Numeric {
			number, unit := CutUnit(text)
			err = ParseNumber(Scaled(c, number, unit), &x)
		}
		switch {
		case err != nil && c.Kind == ID:
			return 0, fmt.Errorf("%s is not a number; for string ids, set hashed: true on the column or "+
				"list the ids in categories", Quoted(text))
		case err != nil:
			return 0, fmt.Errorf("%s is not a number", Quoted(text))
		}
		return c.number(x)
	case Category:
		return c.category(text)
	case Time:
		return c.parseTime(text)
	case Boolean:
		return parseBoolean(text)
	}
	return 0, fmt.Errorf("columns of kind %s cannot be read", c.Kind)
}

// ErrNotBoolean is wrapped by errors about a value that is not a valid boolean.
var ErrNotBoolean = errors.New("neither true nor false")

// parseBoolean parses the words for true and false that programs and spreadsheets write in several
// languages.
func parseBoolean(text string) (float64, error) {
	switch text { // fast path for common spellings; strings.ToLower would allocate
	case "TRUE", "True":
		return 1, nil
	case "FALSE", "False":
		return 0, nil
	}
	switch strings.ToLower(text) {
	case "true", "t", "1", "1.0", "yes", "y", "ja", "wahr", "vrai", "verdadero", "vero",
		"oui", "sí", "sì", "si", "sim", "да", "是", "真", "有", "はい", "예":
		return 1, nil
	case "false", "f", "0", "0.0", "no", "n", "nein", "falsch", "faux", "falso",
		"non", "não", "nao", "нет", "否", "假", "无", "いいえ", "아니오":
		return 0, nil
	}
	return 0, usererr.WithKind(fmt.Errorf("%s is not true or false", Quoted(text)), ErrNotBoolean)
}

func (c *Column) missing() (float64, error) {
	if c.Required {
		return 0, fmt.Errorf("the value is missing")
	}
	return math.NaN(), nil
}

func (c *Column) number(x float64) (float64, error) {
	if x < c.Min || x > c.Max {
		return 0, c.outside(x)
	}
	if math.IsNaN(x) {
		return 0, fmt.Errorf("%v is outside [%v, %v]", x, c.Min, c.Max)
	}
	if c.Kind == ID && x != math.Trunc(x) {
		return 0, fmt.Errorf("%v is not an integer", x)
	}
	return x, nil
}

func (c *Column) category(text string) (float64, error) {
	i := c.listed(text)
	if i < 0 && c.Open && utf8.ValidString(text) {
		return math.NaN(), nil
	}
	if i < 0 {
		return 0, &unseenError{why: fmt.Sprintf("%s is not one of the column's %d categories",
			Quoted(text),
			len(c.Categories)), instead: []float64{math.NaN()}}
	}
	return float64(i), nil
}
