// Package schemas has schemas, rows, and the statistics that turn rows into features: all that a
// model needs to predict. It reads no data files and embeds no data set, so programs that only
// predict stay small.
//
// Package model/data has aliases of its types, so their exported methods and fields are public.
// What only the readers of files need is a function in readers.go.
//
// A function that package model/data offers under the same name has its comment there.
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

// MaxFeatures is the largest length of a feature vector that is no image. It keeps a schema from an
// untrusted source from causing excessive allocations.
const MaxFeatures = 1 << 16

// Kind is the type of a column's values.
type Kind string

// Kinds of columns.
const (
	Numeric  Kind = "numeric"  // a number in [Min, Max]
	Category Kind = "category" // one of Categories
	Boolean  Kind = "boolean"  // true or false
	// a whole number in [Min, Max] that identifies something, such as a user or an item
	ID Kind = "id"
	// words, stored as up to Length hashed n-grams: ids 1 to Buckets; with Keep or an Encoder, as
	// the text itself
	Text Kind = "text"
	// up to Length ids, 1 to Max, of earlier events, the newest last
	Sequence Kind = "sequence"
	// time of the row, a number or RFC 3339; it orders sequences and is not a feature
	Time Kind = "time"
	// hash of a text that identifies the row, such as an order's id; it is not a feature
	Key Kind = "key"
	// all pixels of an image, packed into values; see Schema.Image
	Image Kind = "image"
)

// Largest numbers of columns in a schema, and of categories in a column.
const (
	MaxColumns    = 4096
	MaxCategories = 1024
)

// MaxID is the largest id. A float32 represents every whole number up to it.
const MaxID = 1<<24 - 1

// MaxLength is the largest number of ids in one value.
const MaxLength = 4096

// Column describes one column.
type Column struct {
	Name string `json:"name"` // unique in the schema, neither empty nor padded
	Kind Kind   `json:"kind"` // determines which of the fields below are set
	// numeric, id: inclusive range, both ends finite, Min < Max; for ids within [0, 2^24)
	Min float64 `json:"min,omitempty"`
	// the same; sequence: largest id, in [1, 2^24)
	Max float64 `json:"max,omitempty"`
	// category: 1 to 1024 distinct values; id: the texts that the ids 1, 2, … stand for, at most 65536
	Categories []string `json:"categories,omitempty"`
	// numeric: whether log(1+x) is taken before standardising; needs Min ≥ 0
	LongTail bool `json:"longTail,omitempty"`
	// whether a missing value is an error
	Required bool `json:"required,omitempty"`
	Length   int  `json:"length,omitempty"` // text, sequence: largest number of ids, 1 to 4096
	// text: n-grams are hashed to ids 1 to Buckets, 2 to 2^24-1
	Buckets int `json:"buckets,omitempty"`
	Words   int `json:"words,omitempty"` // text: longest n-gram of words, 1 to 3; 0 for none
	// text: longest n-gram of characters, 3 to 6; 0 for none
	Characters int    `json:"characters,omitempty"`
	Seed       uint64 `json:"seed,omitempty"` // text: seed of the hash
	// id: whether ids are texts that are hashed to whole numbers from Min to Max
	Hashed bool `json:"hashed,omitempty"`
	// sequence: id column that it is gathered from, or empty if files contain the sequence; category
	// with Part: time column
	Of string `json:"of,omitempty"`
	// sequence with Of: id column that groups the rows, such as the user
	By string `json:"by,omitempty"`
	// category: hour, weekday or month of the time column Of
	Part string `json:"part,omitempty"`
	// id: whether it says whose row it is; it groups rows and is not a feature
	Owner bool `json:"owner,omitempty"`
	// category: whether values that Categories does not list count as missing, not as errors
	Open bool `json:"open,omitempty"`
	// whether it identifies the row, together with the other columns that have Key
	Key bool `json:"key,omitempty"`
	// image: the same as Schema.Image
	Shape []int `json:"shape,omitempty"`
	// other names that files have for the column
	Aliases []string `json:"aliases,omitempty"`
	// time: the zone, or an offset such as +08:00, in which hour, weekday and month are taken
	Zone string `json:"zone,omitempty"`
	// text: whether rows hold the text itself, for a trainer or a later encoder
	Keep bool `json:"keep,omitempty"`
	// text: name or folder of the pretrained encoder whose vectors models read; it implies Keep
	Encoder string `json:"encoder,omitempty"`
	// text: digest of the encoder's file, in hex; commands set it in the schema of a job
	Digest string `json:"digest,omitempty"`
	Dim    int    `json:"dim,omitempty"` // text: length of that encoder's vectors
}

// Schema describes the rows of one data set.
type Schema struct {
	Name    string   `json:"name"`    // not empty
	Columns []Column `json:"columns"` // 2 to 4096, in the order of a row
	// name of the column to predict: a boolean, category, id or number
	Label string `json:"label"`
	// unit of privacy: what one row describes, e.g. "session"
	Unit   string   `json:"unit"`
	Ignore []string `json:"ignore,omitempty"` // columns in files that are not read
	// height, width and perhaps channels, if rows are images; nil otherwise
	Image []int `json:"image,omitempty"`
	// whether a table takes new categories and wider ranges from the rows that it gets
	Grow bool `json:"grow,omitempty"`

	view  view   // see WithInputs
	files *files // see WithoutKeys
}

func ParseSchema(b []byte) (*Schema, error) {
	if err := checkKeys(b); err != nil {
		return nil, fmt.Errorf("parse schema: %w", err)
	}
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
func (s *Schema) Validate() error {
	if s.Name == "" || s.Unit == "" {
		return setting.At("name", fmt.Errorf("schema %q: name and unit are required", s.Name))
	}
	if len(s.Columns) < 2 || len(s.Columns) > MaxColumns {
		return setting.At("columns",
			fmt.Errorf("schema %s: %d columns, want 2 to %d", s.Name, len(s.Columns), MaxColumns))
	}
	seen, ignored := map[string]bool{}, map[string]bool{}
	for _, name := range s.Ignore {
		ignored[name] = true
	}
	for i := range s.Columns {
		c := &s.Columns[i]
		if ignored[c.Name] && c.Kind != Key { // jobs have a key there; see WithoutKeys
			return columnError(i, fmt.Errorf("schema %s: column %d: %w", s.Name, i+1,
				setting.Errorf("name", " %q is not unique: ignore lists it too; remove it there", c.Name)))
		}
		if !Readable(c.Name) || seen[c.Name] {
			return columnError(i, fmt.Errorf("schema %s: column %d: %w", s.Name, i+1,
				setting.Errorf("name", " %q is empty, padded or not unique", c.Name)))
		}
		seen[c.Name] = true
		if err := cmp.Or(c.validate(), c.checkKeyColumn(c.Name == s.Label)); err != nil {
			return columnError(i, fmt.Errorf("schema %s: column %s: %w", s.Name, c.Name, err))
		}
	}
	if err := s.checkAliases(); err != nil {
		return err
	}
	if s.column(s.Label) < 0 {
		return setting.At("label", fmt.Errorf("schema %s: label %q is not one of its columns", s.Name, s.Label))
	}
	if i := s.column(s.Label); !slices.Contains([]Kind{Boolean, Category, ID, Numeric}, s.Columns[i].Kind) {
		return setting.At("label",
			fmt.Errorf("schema %s: label %q is not a boolean, category, id or numeric column", s.Name,
				s.Label))
	}
	if s.LabelColumn().Owner {
		return setting.At("label",
			fmt.Errorf("schema %s: label %s is the owner, which no model predicts", s.Name, s.Label))
	}
	if label := &s.Columns[s.label()]; label.Hashed {
		return setting.At("label",
			fmt.Errorf("schema %s: label %s is hashed, so predictions could not name the original ids; list its ids in categories", s.Name, s.Label))
	}
	if err := s.checkSequences(); err != nil {
		return fmt.Errorf("schema %s: %w", s.Name, err)
	}
	if err := s.checkImage(); err != nil {
		return setting.At("image", fmt.Errorf("schema %s: %w", s.Name, err))
	}
	if n := s.Features(); n < 1 || n > MaxFeatures && s.Image == nil {
		return fmt.Errorf("schema %s: %w", s.Name,
			setting.Errorf("columns", ": %d features, want at least 1 and at most %d", n, MaxFeatures))
	}
	return nil
}

// columnError is an error about column i, from 0.
func columnError(i int, err error) error { return setting.At(fmt.Sprintf("columns.%d", i), err) }

// Readable reports whether a file's field can equal the text: importers trim fields, and an empty
// one is a missing value.
func Readable(text string) bool {
	return text != "" && strings.TrimSpace(text) == text && utf8.ValidString(text)
}

func (c *Column) validate() error {
	if err := c.checkFields(); err != nil {
		return err
	}
	switch c.Kind {
	case Numeric:
		if c.Min >= 0 && c.Max == 0 {
			return fmt.Errorf("range [%v, 0] is empty: max, the largest value, is missing", c.Min)
		}
		finite := !math.IsNaN(c.Min) && !math.IsInf(c.Min, 0) && !math.IsNaN(c.Max) &&
			!math.IsInf(c.Max, 0)
		if !finite || c.Min >= c.Max {
			return fmt.Errorf("range [%v, %v] is empty or not finite", c.Min, c.Max)
		}
		if c.LongTail && c.Min < 0 {
			return fmt.Errorf("longTail needs min ≥ 0, not %v", c.Min)
		}
		if width := c.transform(c.Max) - c.transform(c.Min); width <= 0 || math.IsInf(width, 0) {
			return fmt.Errorf("range [%v, %v] cannot be scaled to [0, 1]", c.Min, c.Max)
		}
	case Category:
		if c.Part != "" && PartCategories(c.Part) == nil {
			return fmt.Errorf("part is %q, want %s, %s or %s", c.Part, PartHour, PartWeekday, PartMonth)
		}
		if c.Open && c.Required {
			return errors.New("it cannot be both open and required: an unlisted value counts as missing")
		}
		if len(c.Categories) < 1 || len(c.Categories) > MaxCategories {
			return fmt.Errorf("%d categories, want 1 to %d", len(c.Categories), MaxCategories)
		}
		return c.checkWords()
	case ID:
		if c.Max == 0 {
			return errors.New("max, the largest id, is missing")
		}
		if !IsID(c.Min, 0) || !IsID(c.Max, 0) && !c.wide() || c.Min >= c.Max {
			return fmt.Errorf("range [%v, %v] of ids, want whole numbers from 0 to %d", c.Min, c.Max, MaxID)
		}
		if c.Min == 0 && !c.Required {
			return fmt.Errorf("it needs min ≥ 1 or required: a missing id is 0")
		}
		return c.validateNamed()
	case Time:
		return c.checkZone()
	case Text:
		return c.validateText()
	case Sequence:
		if !IsID(c.Max, 1) {
			return fmt.Errorf("max %v, want a whole number from 1 to %d", c.Max, MaxID)
		}
		if c.Length < 1 || c.Length > MaxLength {
			return fmt.Errorf("length %d, want 1 to %d", c.Length, MaxLength)
		}
	}
	return nil
}

// IsID reports whether x is a whole number in [low, 2^24).
func IsID(x float64, low float64) bool { return x >= low && x <= MaxID && x == math.Trunc(x) }

// checkFields returns an error for fields that belong to other kinds.
func (c *Column) checkFields() error {
	if !slices.Contains([]Kind{Numeric, Category, Boolean, ID, Text, Sequence, Time, Key, Image},
		c.Kind) {
		return fmt.Errorf("kind %q, want numeric, category, boolean, id, text, sequence or time", c.Kind)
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
			"buckets, words, characters and seed", []Kind{Text}},
		{c.Keep || c.Encoder != "" || c.Digest != "" || c.Dim != 0, "keep, encoder, digest and dim",
			[]Kind{Text}},
		{c.Shape != nil, "shape", []Kind{Image}},
		{c.Open, "open", []Kind{Category}},
		{c.Part != "", "part", []Kind{Category}},
		{c.Zone != "", "zone", []Kind{Time}},
		{c.Part == "" && (c.Of != "" || c.By != ""), "of and by", []Kind{Sequence}},
	} {
		if f.set && !slices.Contains(f.belong, c.Kind) {
			return fmt.Errorf("kind %s has no %s", c.Kind, f.names)
		}
	}
	return nil
}

// Encode returns the schema as canonical JSON.
func (s *Schema) Encode() []byte {
	b, err := json.Marshal(s)
	if err != nil {
		panic(err) // strings, bools and finite floats always encode
	}
	return b
}

// Digest identifies the schema.
func (s *Schema) Digest() [32]byte { return sha256.Sum256(s.Encode()) }

// column returns the index of a column by name, or -1.
func (s *Schema) column(name string) int {
	for i := range s.Columns { // a Column is large: slices.IndexFunc would copy each
		if s.Columns[i].Name == name {
			return i
		}
	}
	return -1
}

// field returns the index of the column that a file's field or key names, by its name or by an
// alias, or -1.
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

// label is the index of the label's column.
func (s *Schema) label() int { return s.column(s.Label) }

// LabelColumn is the column to predict.
func (s *Schema) LabelColumn() *Column { return &s.Columns[s.label()] }

// Classes is the number of classes of the label; 1 for a boolean one.
func (s *Schema) Classes() int {
	switch c := &s.Columns[s.label()]; c.Kind {
	case Category:
		return len(c.Categories)
	case ID:
		return int(c.Max) + 1
	}
	return 1
}

// Values is the length of a row.
func (s *Schema) Values() (n int) {
	for i := range s.Columns {
		n += s.Columns[i].values()
	}
	return n
}

// Place returns where a column's values are in a row: row[from:to]. Both are 0 if the schema has no
// such column.
func (s *Schema) Place(column string) (from, to int) {
	for i := range s.Columns {
		from, to = to, to+s.Columns[i].values()
		if s.Columns[i].Name == column {
			return from, to
		}
	}
	return 0, 0
}

// places returns the index in a row at which each column begins, and finally the length of the row.
func (s *Schema) places() []int {
	places := make([]int, len(s.Columns)+1)
	for i := range s.Columns {
		places[i+1] = places[i] + s.Columns[i].values()
	}
	return places
}

// values is the number of values that the column has in a row.
func (c *Column) values() int {
	switch c.Kind {
	case Text, Sequence:
		if c.KeepsText() {
			return max(c.Length, textvalue.Values)
		}
		return c.Length
	case Key:
		return keyValues
	case Image:
		return (pixelsOf(c.Shape) + imagefile.Packed - 1) / imagefile.Packed
	}
	return 1
}

// Tables returns the number of rows in the embedding table for each column of ids, in order.
func (s *Schema) Tables() (tables []int) {
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case c.Name == s.Label || c.Owner:
		case c.Kind == ID || c.Kind == Sequence:
			tables = append(tables, int(c.Max)+1)
		case c.hashesText():
			tables = append(tables, c.Buckets+1)
		}
	}
	return tables
}

// IDColumn returns the index of the first column beside the label that holds ids or texts, and that
// of the first one with plain features; -1 if there is none.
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

// CheckPlain returns an error if a classifier without embeddings cannot learn from the schema: the
// label must have two or more classes, and no column may hold ids.
func (s *Schema) CheckPlain() error {
	return s.checkPlain(func(label *Column) error {
		switch {
		case label.Kind == Category && len(label.Categories) < 2:
			return fmt.Errorf("label %s has one category, want at least two", label.Name)
		case label.Kind != Boolean && label.Kind != Category:
			return fmt.Errorf("label %s is a %s column, want a boolean or a category",
				label.Name, label.Kind)
		}
		return nil
	})
}

// CheckBinary is CheckPlain for a binary classifier, whose label must be boolean.
func (s *Schema) CheckBinary() error {
	return s.checkPlain(func(label *Column) error {
		if label.Kind != Boolean {
			return fmt.Errorf("label %s is a %s column, want a boolean one", label.Name, label.Kind)
		}
		return nil
	})
}

// checkPlain checks the columns in order, the label with the given function.
func (s *Schema) checkPlain(check func(label *Column) error) error {
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Name == s.Label {
			if err := check(c); err != nil {
				return err
			}
		}
		if c.Feature() && c.holdsIDs() {
			return fmt.Errorf("column %s holds ids, for which the model has no embedding", c.Name)
		}
	}
	return nil
}

// Features is the length of the feature vector: one feature for a numeric, boolean or id column,
// one for each category, and one for each id of a text or sequence. The label and times have none.
// That holds for standard inputs; see WithInputs.
func (s *Schema) Features() int {
	n := 0
	for i := range s.Columns {
		if s.Columns[i].Name != s.Label {
			n += s.width(&s.Columns[i])
		}
	}
	return n
}

// FeatureColumns returns the column that each feature comes from.
func (s *Schema) FeatureColumns() []Column {
	var of []Column
	for i := range s.Columns {
		if s.Columns[i].Name != s.Label {
			of = append(of, slices.Repeat(s.Columns[i:i+1], s.width(&s.Columns[i]))...)
		}
	}
	return of
}

// Feature reports whether models read the column, if it is not the label.
func (c *Column) Feature() bool { return c.Kind != Time && !c.isIdentifier() }

// width is the number of the column's standard features.
func (c *Column) width() int {
	switch {
	case !c.Feature():
		return 0
	case c.Kind == Category:
		return len(c.Categories)
	case c.Kind == Image:
		return pixelsOf(c.Shape)
	case c.Encoder != "":
		return max(c.Dim, 1) // a table does not know the length
	case c.Kind == Text:
		return c.Length
	}
	return c.values()
}

// transform returns the value before scaling: log(1+x) if the column has a long tail.
func (c *Column) transform(x float64) float64 {
	if c.LongTail {
		return math.Log1p(x)
	}
	return x
}

// scale maps a value in the column's range to [0, 1].
func (c *Column) scale(x float64) float64 {
	low, high := c.transform(c.Min), c.transform(c.Max)
	return (c.transform(x) - low) / (high - low)
}

// read reads a field of a file into the column's values in a row. An empty text is a missing value.
func (c *Column) read(text string, into []float64) (err error) {
	if c.Kind == Image {
		return errImage
	}
	text = Composed(strings.TrimSpace(text))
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

// none writes a missing value with several ids.
func (c *Column) none(into []float64) error {
	clear(into)
	_, err := c.missing()
	return err
}

// parse reads one value from text. An empty text is a missing value.
func (c *Column) parse(text string) (float64, error) {
	if text == "" {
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
			number, _ := CutUnit(text)
			err = ParseNumber(number, &x)
		}
		switch {
		case err != nil && c.Kind == ID:
			return 0, fmt.Errorf("%s is not a number; ids that are texts need hashed: true "+
				"in the schema, or a list of categories", Quoted(text))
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

// ErrNotBoolean is wrapped by errors about a word that is no boolean.
var ErrNotBoolean = errors.New("neither true nor false")

// parseBoolean reads the words that programs and spreadsheets write in several languages.
func parseBoolean(text string) (float64, error) {
	switch text { // as spreadsheets and Python write them; lowering the case allocates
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
		return 0, fmt.Errorf("%v is not a whole number", x)
	}
	return x, nil
}

func (c *Column) category(text string) (float64, error) {
	i := c.listed(text)
	if i < 0 && c.Open && utf8.ValidString(text) {
		return math.NaN(), nil
	}
	if i < 0 {
		return 0, &unseenError{why: fmt.Sprintf("%s is not one of its %d categories", Quoted(text),
			len(c.Categories)), instead: []float64{math.NaN()}}
	}
	return float64(i), nil
}
