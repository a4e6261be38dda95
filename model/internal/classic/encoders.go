package classic

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"choir.example/model/internal/onnxfile"
)

// This file implements the operators that encode categories.

// oneHot imports a OneHotEncoder. A category that the encoder does not list is encoded as all
// zeros.
func (r *graphReader) oneHot(n *onnxfile.Node, x value) (_ value, err error) {
	if len(x.features) != 1 {
		return x, errors.New("the operator encodes several columns at once; convert the model with " +
			"skl2onnx")
	}
	f, texts, numbers := x.features[0], n.Strings("cats_strings"), toFloat64s(n.Ints("cats_int64s"))
	column, hot := r.columns[f.column], value{rank: x.rank + 1}
	var codes []float32
	r.recordUnmatchedKeys(f, texts, numbers)
	switch {
	case f.text && f.fill == "" && !hasDuplicateKeys(column.Match(texts)):
		codes, err = codesOf(texts, column)
	case f.text || keysAreCategories(numbers, f, column):
		count := len(numbers)
		if f.text {
			count = len(texts)
		}
		for i := range count {
			codes = append(codes, float32(i))
		}
		f, err = r.lookUp(f, texts, numbers, codes, -1)
	default:
		codes = toFloat32s(numbers)
		x, err = x.appendStep(opTruncate, []float32{0})
		f = x.features[0]
		f.strict = f.find(opImpute) < 0 && (f.table == nil || f.missingValue != f.missingValue)
	}
	if len(codes) == 0 || len(codes) > maxFeatures {
		return x, errors.Join(err, fmt.Errorf("the encoder lists %d categories of its input's type; "+
			"expected at least one, and at most the maximum number of features", len(codes)))
	}
	if f.text {
		f.strict = !slices.ContainsFunc(codes, func(code float32) bool { return code != code })
	}
	for _, code := range codes {
		hot.features = append(hot.features, feature{column: f.column, table: f.table,
			missingValue: f.missingValue,
			strict:       f.strict && n.Int("zeros", 1) == 0,
			steps:        append(slices.Clip(f.steps), step{opEquals, code})})
	}
	return hot, err
}

// labelEncoder imports a LabelEncoder, which maps each category to a number like scikit-learn's
// OrdinalEncoder.
func (r *graphReader) labelEncoder(n *onnxfile.Node, x value) (value, error) {
	texts, keys := n.Strings("keys_strings"), toFloat64s(n.Ints("keys_int64s"))
	keys = append(keys, toFloat64s(n.Floats("keys_floats"))...)
	values, other := n.Floats("values_floats"), n.Float("default_float", 0)
	if values == nil {
		values, other = toFloat32s(toFloat64s(n.Ints("values_int64s"))), float32(n.Int("default_int64",
			-1))
	}
	if len(x.features) != 1 || len(values) == 0 || len(values) != len(texts)+len(keys) ||
		x.features[0].text != (len(keys) == 0) || len(texts) > 0 && len(keys) > 0 {
		return x, errors.New("the encoder must map a single column to numbers; " + unsupportedHint)
	}
	r.recordUnmatchedKeys(x.features[0], texts, keys)
	f, err := r.lookUp(x.features[0], texts, keys, values, other)
	_, hasInt := n.Attributes["default_int64"]
	_, hasFloat := n.Attributes["default_float"]
	f.strict = f.strict && !hasInt && !hasFloat
	return value{features: []feature{f}, rank: x.rank}, err
}

// lookUp applies an encoder's lookup table to the feature f, so that each category becomes a
// number. The table's keys are in `texts` if f is a string, and in `keys` if f is numeric. A
// category that matches key i becomes values[i]. All remaining categories get the default value
// (`other`).
//
// If no key matches a missing value, the graph's output for a missing value is undefined. lookUp
// records this in the result's `strict` field.
func (r *graphReader) lookUp(
	f feature, texts []string, keys []float64, values []float32, other float32,
) (_ feature, err error) {
	c := r.columns[f.column]
	if c.Categories == nil {
		return f, fmt.Errorf("the operator encodes column %s as categories; declare the column as a "+
			"category in the schema", c.Name)
	}
	if r.features += len(c.Categories); r.features > maxFeatures {
		return f, errTooWide
	}
	var found []int
	if f.text {
		found, err = f.stringKeyIndices(texts, c)
	} else {
		found = f.numberKeyIndices(keys, c)
	}
	table := slices.Repeat([]float32{other}, len(found))
	for i, key := range found {
		if key >= 0 {
			table[i] = values[key]
		}
	}
	last := len(c.Categories)
	return feature{column: f.column, table: table[:last], missingValue: table[last],
		strict: found[last] < 0}, err
}

// stringKeyIndices matches the column's categories to an encoder's keys. It returns one key index
// per category, followed by the index of the key for missing values. An index is -1 if no key
// matches.
func (f feature) stringKeyIndices(keys []string, c Column) ([]int, error) {
	codes, err := codesOf(keys, c)
	found := append(c.Match(keys), slices.IndexFunc(codes, func(code float32) bool {
		return code != code
	}))
	if f.fill != "" {
		key := slices.Index(keys, f.fill)
		found[len(c.Categories)] = key
		if at := slices.Index(c.Categories, f.replaced); at >= 0 {
			found[at] = key
		}
	}
	// An encoder with a single key is used to fill in missing values. That key is the marker for a
	// missing value, so it does not have to match any category.
	if len(keys) == 1 && f.fill == "" {
		err = nil
	}
	return found, err
}

// numberKeyIndices matches the column's categories to an encoder's numeric keys. It returns one key
// index per category, followed by the index of the key for missing values. An index is -1 if no key
// matches.
func (f feature) numberKeyIndices(keys []float64, c Column) (found []int) {
	// `places` maps each of the encoder's keys to its index plus 1, so that an unknown key gives 0.
	// `gap` is the value that the feature has when the input is missing.
	places, gap := map[float64]int{}, float64(f.eval(missing))
	for i, key := range keys {
		places[key] = i + 1
	}
	named := keysAreCategories(keys, f, c)
	for place, name := range c.Categories {
		key := float64(f.eval(float32(place)))
		if named {
			key = parseCategory(name)
		}
		found = append(found, places[key]-1)
	}
	if gap != gap {
		return append(found, slices.IndexFunc(keys, math.IsNaN))
	}
	return append(found, places[gap]-1)
}

// keysAreCategories reports whether an encoder's numeric keys are category names, so that key 205
// means the category "205". If it returns false, the keys are indices into the column's list of
// categories. Keys that could be either are treated as indices, as choir's documentation specifies.
func keysAreCategories(keys []float64, f feature, c Column) bool {
	changes := func(s step) bool { return s.op != opTruncate && s.op != opImpute }
	if f.table != nil || slices.ContainsFunc(f.steps, changes) {
		return false
	}
	spelled := map[float64]bool{}
	for _, name := range c.Categories {
		spelled[parseCategory(name)] = true
	}
	return slices.ContainsFunc(keys, func(key float64) bool {
		return spelled[key] && (key < 0 || key >= float64(len(c.Categories)) || key != math.Trunc(key))
	})
}

// parseCategory parses a category name as a number, and returns NaN if it is not one. Fractions are
// rounded to float32, which is how graphs store them.
func parseCategory(name string) float64 {
	x, err := strconv.ParseFloat(name, 64)
	if err != nil {
		return math.NaN()
	}
	if x != math.Trunc(x) {
		return float64(float32(x))
	}
	return x
}

func toFloat64s[T int64 | float32](list []T) (wide []float64) {
	for _, v := range list {
		wide = append(wide, float64(v))
	}
	return wide
}

// isBinary reports whether the feature is 0 or 1 for every category and for a missing value.
func (f feature) isBinary() bool {
	other := func(v float32) bool { return v != 0 && v != 1 }
	return f.table != nil && f.steps == nil && !other(f.missingValue) &&
		!slices.ContainsFunc(f.table, other)
}

// where imports an ONNX Where node that replaces missing strings with a fill value. A string is
// missing if it is empty or equals the model's missing-value marker.
func (r *graphReader) where(n *onnxfile.Node, x value) (value, error) {
	refusal := errors.New("this operator is supported only for imputing missing values in a single " +
		"string column; " + unsupportedHint)
	if len(n.Inputs) != 3 {
		return x, refusal
	}
	words, text := r.constant(n, 1).Strings, r.values[n.Inputs[2]]
	if len(x.features) != 1 || len(text.features) != 1 || len(words) != 1 || words[0] == "" {
		return x, refusal
	}
	flag, f := x.features[0], text.features[0]
	at := slices.Index(flag.table, 1)
	if !flag.isBinary() || !f.text || f.fill != "" || f.column != flag.column ||
		slices.Contains(flag.table[at+1:], 1) {
		return x, refusal
	}
	f.fill = words[0]
	if at >= 0 {
		f.replaced = r.columns[f.column].Categories[at]
	}
	return value{features: []feature{f}, rank: text.rank}, nil
}

// missingTokens are the strings that skl2onnx writes for missing values in pandas.
var missingTokens = []string{"", "nan", "None", "<NA>"}

// codesOf converts each string to the number that represents it in a row. A category becomes its
// index in the column, and the marker for a missing value becomes NaN. Any other string becomes -1,
// which never occurs in a row.
func codesOf(texts []string, c Column) (codes []float32, err error) {
	places := map[string]float32{}
	for _, gap := range missingTokens {
		if slices.Contains(texts, gap) && !slices.Contains(c.Categories, gap) {
			places[gap] = missing
			break
		}
	}
	for i, key := range c.Match(texts) {
		if key >= 0 {
			places[texts[key]] = float32(i + 1)
		}
	}
	for _, text := range texts {
		codes = append(codes, places[text]-1)
	}
	if !slices.ContainsFunc(codes, func(code float32) bool { return code >= 0 }) {
		err = fmt.Errorf("none of the categories of column %s match the model's; spell them in the "+
			"schema as they were spelt in training", c.Name)
	}
	return codes, err
}
