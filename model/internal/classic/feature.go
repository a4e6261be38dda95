package classic

import (
	"math"
	"slices"
	"sort"

	"choir.example/model/internal/forest"
)

// feature is a function of one column. Without a table it is monotonic, up to a step of one-hot
// encoding.
type feature struct {
	column int  // of the column
	text   bool // whether it is still the string of a category
	// for each category, the number that takes its place before the steps; and that of a missing one
	table        []float32
	missingValue float32
	steps        []step
	// of a text behind an imputer: the category that is replaced, if any, and the word for it and gaps
	replaced, fill string
	strict         bool // whether the graph has no answer of its own for a missing category
}

// step is an operation with a constant.
type step struct {
	op      string
	operand float32
}

// Operations beside ONNX's Add, Sub, Mul and Div.
const (
	opTruncate = "truncate" // to an integer
	opImpute   = "impute"   // replaces a missing value
	opEquals   = "equals"   // gives 1 or 0
)

var missing = float32(math.NaN())

// eval computes the feature from the column's value, rounded as the graph rounds it.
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

// breakpoints returns two values of the column. The feature compares alike with v for all values up
// to the first, for those up to the second, and for the others. So a split on a scaled feature
// becomes one on its column, without any error of rounding.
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

// lastWhere returns the greatest number for which holds is true. It is true for all below that one.
func lastWhere(holds func(float32) bool) float32 {
	top, from := forest.SortKey(math.MaxFloat32), int32(0)
	if !holds(0) {
		from = -top
	}
	n := sort.Search(int(top),
		func(i int) bool { return !holds(forest.FromSortKey(from + int32(i) + 1)) })
	return forest.FromSortKey(from + int32(n))
}

// affine returns the feature as gain·x + shift, if it has that form for values that are present.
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

// imputed returns the value of the column that gives the same feature as a missing one, or NaN.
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
