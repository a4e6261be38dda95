package schemas

import (
	"cmp"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/textvalue"
)

// Each job chooses an encoding, which converts columns to model inputs. The schema that nodes store
// does not include the encoding, so jobs with different encodings can use the same rows.
//
// A job works with a view of the schema, which is a copy that also holds the job's encoding. The
// encoding determines the view's features and statistics. It is not serialised, so a view has the
// same digest as its schema. A model file records the encoding as part of its statistics.

// Kinds of model inputs, for [Schema.WithInputs].
const (
	// InputsStandard encodes a number as one standardised input, a boolean as 0 or 1, and a
	// category as a one-hot vector.
	InputsStandard = "standard"
	// InputsPiecewise encodes a number as linear ramps between its quantiles, plus a missing-value
	// indicator (Gorishniy et al., 2022, On Embeddings for Numerical Features in Tabular Deep
	// Learning). Booleans and categories are one-hot encoded.
	InputsPiecewise = "piecewise"
	// InputsBins encodes each number, boolean or category as one input: its bin number, or 0 if the
	// value is missing.
	InputsBins = "bins"
	// InputsTailBins is like InputsBins, but has finer bins for a number's extreme values.
	InputsTailBins = "tail-bins"
	// InputsRaw passes a number unchanged, a boolean as 0 or 1, and a category as its index, as
	// imported models expect. Missing values are imputed.
	InputsRaw = "raw"
	// InputsRawNaN is like InputsRaw, but a missing value is NaN.
	InputsRawNaN = "raw-nan"
)

const (
	maxBins  = 255
	maxRamps = 16
	// rampsInAll is the number of linear segments (ramps) that the piecewise encoding divides among
	// all numeric columns. This limit keeps the model and its updates small, even if the table has
	// many columns.
	rampsInAll = 2048
)

// view describes how a schema's columns are encoded as model inputs. The fields of at most one
// encoding are set, and the zero value means standard inputs.
type view struct {
	ramps, bins int    // maximum number of linear segments, or of bins, per numeric column
	tails       bool   // whether the bins are those of InputsTailBins
	raw         string // InputsRaw or InputsRawNaN
	// `texts` is true if text columns are passed to the model as their stored text (see
	// textvalue.Inputs). All other columns then use the standard encoding.
	texts bool
}

// cuts reports whether the view divides numeric columns at their quantiles. Only such views need
// statistics beyond the standard sums.
func (v view) cuts() bool { return v.ramps > 0 || v.bins > 0 }

// WithInputs returns a view of a valid schema that uses the named kind of inputs. An empty name
// means [InputsStandard].
func (s *Schema) WithInputs(name string) (*Schema, error) {
	v := *s
	v.view = view{}
	switch name {
	case "", InputsStandard:
	case InputsPiecewise:
		v.view.ramps = min(max(rampsInAll/max(s.numbers(), 1), 2), maxRamps)
	case InputsBins, InputsTailBins:
		v.view.bins, v.view.tails = maxBins, name == InputsTailBins
	case InputsRaw, InputsRawNaN:
		v.view.raw = name
	case textvalue.Inputs:
		v.view.texts = slices.ContainsFunc(v.Columns, func(c Column) bool { return c.keepsForTrainer() })
	default:
		return nil, setting.Errorf("inputs",
			" is %.40q; expected standard, piecewise, bins, tail-bins or raw", name)
	}
	if v.view == s.view {
		return s, nil
	}
	if v.view.bins > 0 && s.Image != nil {
		return nil, setting.Errorf("inputs", ": image pixels cannot be binned; use a neural network")
	}
	if v.view.raw != "" && s.Image != nil {
		return nil, setting.Errorf("inputs",
			": image pixels are always scaled to [0, 1] and cannot be raw; use inputs: standard")
	}
	if n := v.Features(); n > MaxFeatures && s.Image == nil {
		return nil, setting.Errorf("inputs",
			": %s produces %d features, but the maximum is %d; use inputs: standard, or ignore some columns",
			name, n, MaxFeatures)
	}
	return &v, nil
}

// Inputs returns the name of the encoding that converts the schema's columns to model inputs.
// WithInputs accepts the same names.
func (s *Schema) Inputs() string {
	switch {
	case s.view.ramps > 0:
		return InputsPiecewise
	case s.view.tails:
		return InputsTailBins
	case s.view.bins > 0:
		return InputsBins
	case s.view.texts:
		return textvalue.Inputs
	}
	return cmp.Or(s.view.raw, InputsStandard)
}

// Bin describes a model input whose value is a bin number.
type Bin struct {
	// Count is the number of bins. The input is an integer from 1 to Count, or 0 for a missing
	// value. A numeric column with few distinct values leaves some bins empty. Count is 0 for
	// the inputs of an id, text or sequence column, and for the level and scale of a series.
	Count   int
	Ordered bool // whether a higher bin holds higher values
}

// Bins returns a description of each model input. It returns nil unless the schema uses the
// encoding [InputsBins] or [InputsTailBins].
func (s *Schema) Bins() (bins []Bin) {
	if s.view.bins == 0 {
		return nil
	}
	for c := range s.featureColumns {
		b := Bin{Count: c.choices()}
		if s.hasQuantiles(c) {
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

// numbers returns the number of numeric feature columns, excluding pixels and unbinned levels.
func (s *Schema) numbers() (n int) {
	for c := range s.featureColumns {
		if c.Kind == Numeric && s.Image == nil && !s.isLevelOrScale(c) {
			n++
		}
	}
	return n
}

// hasQuantiles reports whether the column is encoded as quantile bins or ramps.
func (s *Schema) hasQuantiles(c *Column) bool {
	return s.view.cuts() && c.Kind == Numeric && s.Image == nil && c.Name != s.Label && c.Feature() &&
		!s.isLevelOrScale(c)
}

// choices returns the number of possible values of a boolean or category column, or 0 for other
// kinds and for a cancelled or event column.
func (c *Column) choices() int {
	if c.describesAction() {
		return 0
	}
	switch c.Kind {
	case Boolean:
		return 2
	case Category:
		return len(c.Categories)
	}
	return 0
}

// width returns the number of model inputs that the schema's encoding produces for a column.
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
