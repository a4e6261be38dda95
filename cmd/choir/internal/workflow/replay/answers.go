package replay

import (
	"strconv"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
)

// prediction is a model's prediction for one row: a probability, a value, a probability for each
// class, or a list of items.
type prediction struct {
	values []float64
	names  []string // the classes, or the recommended items, best first
}

// topK is the number of items in a recommender's prediction.
const topK = 10

// isScoredOutput reports whether the named model output is the one that a replay scores.
func isScoredOutput(output string) bool {
	return output == "probability" || output == "probabilities" || output == "value" ||
		output == "items"
}

// The sources of predictions are numbered: two models, and then each scorecard.Baseline.
const (
	servedModel = iota
	frozenModel
	models
)

// answer holds the predictions of the models for one row.
type answer struct {
	query
	time float64
	by   [models]prediction
}

// numbering numbers values from 0, in order of appearance.
type numbering[K comparable] map[K]int

func (n numbering[K]) of(key K) int {
	if _, known := n[key]; !known {
		n[key] = len(n)
	}
	return n[key]
}

// labelSpace has every label and prediction of a replay, whichever release knew them. No label is
// therefore clamped, and one that a release does not list is a wrong prediction of that release.
type labelSpace struct {
	column   schemas.Column
	positive string // the text of a true boolean label
	names    numbering[string]
	started  bool // the column's range has a value
}

func newLabelSpace(label *schemas.Column) *labelSpace {
	l := &labelSpace{column: schemas.Column{Name: "label", Kind: label.Kind},
		names: numbering[string]{}}
	if label.Kind == schemas.Boolean {
		l.positive = schemas.ToText(label, []float64{1})
	}
	return l
}

// add extends the space by a label if necessary, and returns its value in a row.
func (l *labelSpace) add(label string) (x float64) {
	switch c := &l.column; c.Kind {
	case schemas.Boolean:
		if label == l.positive {
			x = 1
		}
	case schemas.Numeric:
		x, _ = strconv.ParseFloat(label, 64) // the file's reader has checked it
	case schemas.Category:
		if x = float64(l.names.of(label)); int(x) == len(c.Categories) {
			c.Categories = append(c.Categories, label)
		}
	default:
		// The unused ids fill a short list, so that an item without a score is never a hit.
		x = float64(topK + l.names.of(label))
	}
	l.cover(x)
	return x
}

func (l *labelSpace) addPrediction(p prediction) {
	for _, name := range p.names {
		l.add(name)
	}
	if l.column.Kind == schemas.Numeric {
		l.cover(p.values[0])
	}
}

func (l *labelSpace) cover(x float64) {
	if !l.started {
		l.column.Min, l.column.Max, l.started = x, x, true
	}
	l.column.Min, l.column.Max = min(l.column.Min, x), max(l.column.Max, x)
}

// write converts a prediction to a model's outputs.
func (l *labelSpace) write(s scorecard.Scorer, p prediction, outputs []float32) {
	switch l.column.Kind {
	case schemas.Boolean:
		outputs[0] = s.Logit(p.values[0])
	case schemas.Numeric:
		copy(outputs, s.OutputsFor(p.values[0]))
	case schemas.Category:
		unlisted := s.Logit(0)
		for class := range outputs {
			outputs[class] = unlisted
		}
		for i, class := range p.names {
			outputs[l.names[class]] = s.Logit(p.values[i])
		}
	default:
		clear(outputs)
		for rank, item := range p.names {
			outputs[topK+l.names[item]] = float32(topK - rank)
		}
	}
}
