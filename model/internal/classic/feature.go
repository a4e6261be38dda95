package classic

import (
	"math"
	"slices"
	"sort"

	"choir.example/model/internal/forest"
)

// feature describes how preprocessing computes one model input from one column: an optional lookup
// table, followed by a list of elementwise operations (steps). Without a table the function is
// monotonic, unless one of the steps is a one-hot encoding.
type feature struct {
	column int  // index of the source column
	text   bool // whether the value is a category string that is not yet encoded
	// `table` maps each category to a number, before any other preprocessing. missingValue is the
	// number that is used if the category is missing.
	table        []float32
	missingValue float32
	steps        []step
	// These two fields describe an imputer for strings. `fill` is the string that it substitutes
	// for missing values. `replaced`, if not empty, names a category that is also replaced by
	// `fill`.
	replaced, fill string
	strict         bool // true if the imported graph defines no output for a missing category
}

// step is an elementwise operation with a constant operand.
type step struct {
	op      string
	operand float32
}

// Preprocessing operations that a step can apply, in addition to the ONNX operators Add, Sub, Mul
// and Div.
const (
	opTruncate = "truncate" // rounds towards zero
	opImpute   = "impute"   // replaces a missing value with the operand
	opEquals   = "equals"   // gives 1 if the value equals the operand, and 0 otherwise
)

var missing = float32(math.NaN())

// eval computes the feature from the column's value, with the same float32 rounding as the graph.
func (f feature) eval(x float32) float32 {
	switch {
	case f.table == nil:
	case x != x:
		x = f.missingValue
	default:
		x = f.table[int(min(x, float32(len(f.table)-1)))]
	}
	for _, s := range f.steps {
		switch s.op {
		case "Add":
			x += s.operand
		case "Sub":
			x -= s.operand
		case "Mul":
			x = float32(x * s.operand)
		case "Div":
			x /= s.operand
		case opTruncate:
			x = float32(math.Trunc(float64(x)))
		case opImpute:
			if x != x {
				x = s.operand
			}
		case opEquals:
			same := x == s.operand || x != x && s.operand != s.operand
			x = 0
			if same {
				x = 1
			}
		}
	}
	return x
}

func (f feature) find(op string) int {
	return slices.IndexFunc(f.steps, func(s step) bool { return s.op == op })
}

// breakpoints returns two column values that divide the column's range into three intervals: (-∞,
// below], (below, upTo] and (upTo, +∞). Within each interval, comparing the feature with v always
// gives the same result. This converts a split on a scaled feature to a split on the raw column
// without rounding error.
func (f feature) breakpoints(v float32) (below, upTo float32) {
	if i := f.find(opEquals); i >= 0 {
		f.steps, v = f.steps[:i], f.steps[i].operand
	}
	if v != v {
		return math.MaxFloat32, math.MaxFloat32
	}
	if len(f.steps) == 0 {
		return finite(math.Nextafter32(v, -math.MaxFloat32)), finite(v)
	}
	if f.eval(-math.MaxFloat32) > f.eval(math.MaxFloat32) {
		f.steps, v = append(slices.Clip(f.steps), step{"Mul", -1}), -v
	}
	return lastWhere(func(x float32) bool { return f.eval(x) < v }),
		lastWhere(func(x float32) bool { return f.eval(x) <= v })
}

func finite(x float32) float32 { return min(max(x, -math.MaxFloat32), math.MaxFloat32) }

// lastWhere uses binary search to find the largest float32 that satisfies the predicate. If the
// predicate is true for a value, it must also be true for all smaller values.
func lastWhere(holds func(float32) bool) float32 {
	top, from := forest.SortKey(math.MaxFloat32), int32(0)
	if !holds(0) {
		from = -top
	}
	n := sort.Search(int(top),
		func(i int) bool { return !holds(forest.FromSortKey(from + int32(i) + 1)) })
	return forest.FromSortKey(from + int32(n))
}

// affine returns the coefficients that express the feature as gain·x + shift. It returns false if
// the feature does not have this form for non-missing values.
func (f feature) affine() (gain, shift float64, ok bool) {
	if f.table != nil {
		return 0, 0, false
	}
	gain = 1
	for _, s := range f.steps {
		switch by := float64(s.operand); s.op {
		case "Add":
			shift += by
		case "Sub":
			shift -= by
		case "Mul":
			gain, shift = gain*by, shift*by
		case "Div":
			gain, shift = gain/by, shift/by
		case opImpute:
		default:
			return 0, 0, false
		}
	}
	return gain, shift, true
}

// imputed returns the column value that the imputer effectively substitutes for a missing value. It
// returns NaN if there is no imputer or the value cannot be computed.
func (f feature) imputed() float32 {
	i := f.find(opImpute)
	if i < 0 {
		return missing
	}
	gain, shift, ok := feature{table: f.table, steps: f.steps[:i]}.affine()
	if !ok || gain == 0 {
		return missing
	}
	return float32((float64(f.steps[i].operand) - shift) / gain)
}
