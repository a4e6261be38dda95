package schemas

import (
	"cmp"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/textvalue"
)

// A job chooses how columns become a model's inputs. Nodes store their schema without that choice,
// so jobs with different inputs share one set of rows. A job works with a view of the schema, which
// has the same encoding and digest, but other features and statistics. A model's file names the
// inputs in its statistics.

// Kinds of inputs.
const (
	// a number is one standardised input, a boolean is 0 or 1, and a category is one-hot
	InputsStandard = "standard"
	// a number is ramps between its quantiles and an input for a missing value (Gorishniy et al.,
	// 2022, On Embeddings for Numerical Features in Tabular Deep Learning); booleans and categories
	// are one-hot
	InputsPiecewise = "piecewise"
	// a number, boolean or category is one input: the number of its bin, or 0 if it is missing
	InputsBins = "bins"
	// a number is its value, a boolean is 0 or 1, and a category is its index, as models from other
	// programs read them; a missing value has a stand-in
	InputsRaw = "raw"
	// like InputsRaw, but a missing value is NaN
	InputsRawNaN = "raw-nan"
)

const (
	maxBins  = 255
	maxRamps = 16
	// rampsInAll is shared among the numbers of a wide table, to keep its model and updates small.
	rampsInAll = 2048
)

// view says which inputs a schema's columns become. At most one field is set.
type view struct {
	ramps, bins int    // the most that a numeric column has
	raw         string // InputsRaw or InputsRawNaN
	texts       bool   // standard inputs, but kept texts as they are; see textvalue.Inputs
}

// cuts reports whether the view cuts numbers at their quantiles. Only then its statistics have more
// than the standard sums.
func (v view) cuts() bool { return v.ramps > 0 || v.bins > 0 }

// WithInputs returns a view of a valid schema with other inputs. An empty name means standard.
func (s *Schema) WithInputs(name string) (*Schema, error) {
	v := *s
	v.view = view{}
	switch name {
	case "", InputsStandard:
	case InputsPiecewise:
		v.view.ramps = min(max(rampsInAll/max(s.numbers(), 1), 2), maxRamps)
	case InputsBins:
		v.view.bins = maxBins
	case InputsRaw, InputsRawNaN:
		v.view.raw = name
	case textvalue.Inputs:
		v.view.texts = slices.ContainsFunc(v.Columns, func(c Column) bool { return c.keepsForTrainer() })
	default:
		return nil, setting.Errorf("inputs", " is %.40q, want standard, piecewise, bins or raw", name)
	}
	if v.view == s.view {
		return s, nil
	}
	if v.view.bins > 0 && s.Image != nil {
		return nil, setting.Errorf("inputs", ": the pixels of an image have no bins; want a network")
	}
	if v.view.raw != "" && s.Image != nil {
		return nil, setting.Errorf("inputs",
			": the pixels of an image are always shares of their range; use inputs: standard")
	}
	if n := v.Features(); n > MaxFeatures && s.Image == nil {
		return nil, setting.Errorf("inputs",
			": %s makes %d features, want at most %d; use inputs: standard, or ignore some columns",
			name, n, MaxFeatures)
	}
	return &v, nil
}

// Inputs returns the name of the schema's inputs, as WithInputs takes it.
func (s *Schema) Inputs() string {
	switch {
	case s.view.ramps > 0:
		return InputsPiecewise
	case s.view.bins > 0:
		return InputsBins
	case s.view.texts:
		return textvalue.Inputs
	}
	return cmp.Or(s.view.raw, InputsStandard)
}

// Bin describes an input that is the number of a bin.
type Bin struct {
	// The input is a whole number from 0, for a missing value, to Count. A number with few distinct
	// values leaves the last bins empty. Count is 0 for the ids of an id, text or sequence column.
	Count   int
	Ordered bool // whether a higher bin holds higher values
}

// Bins describes each input if the inputs are bins, and is nil otherwise.
func (s *Schema) Bins() (bins []Bin) {
	if s.view.bins == 0 {
		return nil
	}
	for c := range s.featureColumns {
		b := Bin{Count: c.choices()}
		if c.Kind == Numeric {
			b = Bin{Count: s.view.bins, Ordered: true}
		}
		bins = append(bins, slices.Repeat([]Bin{b}, s.width(c))...)
	}
	return bins
}

// featureColumns yields the columns that models read.
func (s *Schema) featureColumns(yield func(*Column) bool) {
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Name != s.Label && c.Feature() && !yield(c) {
			return
		}
	}
}

// numbers counts the numeric columns that models read, without pixels.
func (s *Schema) numbers() (n int) {
	for c := range s.featureColumns {
		if c.Kind == Numeric && s.Image == nil {
			n++
		}
	}
	return n
}

// hasQuantiles reports whether a column's inputs follow from its quantiles.
func (s *Schema) hasQuantiles(c *Column) bool {
	return s.view.cuts() && c.Kind == Numeric && s.Image == nil && c.Name != s.Label
}

// choices is the number of values of a boolean or category, and 0 for other kinds.
func (c *Column) choices() int {
	switch c.Kind {
	case Boolean:
		return 2
	case Category:
		return len(c.Categories)
	}
	return 0
}

// width is the number of a column's features in the view.
func (s *Schema) width(c *Column) int {
	switch {
	case s.view.ramps > 0 && s.hasQuantiles(c):
		return s.view.ramps + 1
	case s.view.ramps > 0 && c.choices() > 0:
		return c.choices()
	case s.passesText(c):
		return textvalue.Features
	case s.view != view{} && !s.view.texts && c.choices() > 0:
		return 1
	}
	return c.width()
}
