package task

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// ReasonsShown is how many columns Reasons names for a row.
const ReasonsShown = 3

// Reasons names for each row of x the columns that spoke for its answer, the strongest first: yes
// for a boolean label, the named class for others. A column's weight is how much the answer's
// logit, or the logarithm of its probability, falls when the column's value is missing. Rows with
// fewer such columns have empty names at the end.
func Reasons(p Predictor, s *schemas.Schema, outputs int, x []float32) Tensor {
	return occlusionReasons(p, s, outputs, x, blankFeatures(s))
}

// ReasonsOfModel is Reasons for a predictor of m. It also suits raw inputs, where zero is a value
// like any other: a column is compared with its stand-in for a missing value.
func ReasonsOfModel(p Predictor, m *model.Model, x []float32) Tensor {
	if schemas.IsRaw(m.Schema) {
		return occlusionReasons(p, m.Schema, m.Network.Outputs(), x, schemas.StandIns(m.Statistics))
	}
	return Reasons(p, m.Schema, m.Network.Outputs(), x)
}

// occlusionReasons compares each column with its part of the row blank.
func occlusionReasons(p Predictor, s *schemas.Schema, outputs int, x, blank []float32) Tensor {
	width, classes := s.Features(), s.Classes() // a window may follow the classes
	rows := len(x) / width
	out, without := make([]float32, rows*outputs), make([]float32, rows*outputs)
	p.Predict(x, out)
	predictions, whole := make([]int, rows), make([]float64, rows)
	for i := range rows {
		row := out[i*outputs:][:classes]
		predictions[i] = slices.Index(row, slices.Max(row))
		whole[i] = logScore(row, predictions[i])
	}
	type reason struct {
		column string
		weight float64
	}
	found, x, features := make([][]reason, rows), slices.Clone(x), s.FeatureColumns()
	kept := make([]float32, width)
	for from := 0; from < width; {
		to := from + 1
		for to < width && features[to].Name == features[from].Name {
			to++
		}
		part := func(i int) []float32 { return x[i*width+from : i*width+to] }
		kept = kept[:0]
		for i := range rows {
			kept = append(kept, part(i)...)
			copy(part(i), blank[from:to])
		}
		p.Predict(x, without)
		for i := range rows {
			fall := whole[i] - logScore(without[i*outputs:][:classes], predictions[i])
			if fall > 0 {
				found[i] = append(found[i], reason{features[from].Name, fall})
			}
			copy(part(i), kept[i*(to-from):])
		}
		from = to
	}
	names := Tensor{Name: "reasons", Width: ReasonsShown, Texts: make([]string, rows*ReasonsShown)}
	for i, row := range found {
		slices.SortStableFunc(row, func(a, b reason) int { return cmp.Compare(b.weight, a.weight) })
		for k, r := range row[:min(len(row), ReasonsShown)] {
			names.Texts[i*ReasonsShown+k] = r.column
		}
	}
	return names
}

// blankFeatures returns the inputs of a row without values. A missing value has a bin of its own,
// and can be a reason. NaN has none, so a model of bins averages over all of them.
func blankFeatures(s *schemas.Schema) []float32 {
	blank := make([]float32, s.Features())
	for i, b := range s.Bins() {
		if b.Count > 0 {
			blank[i] = float32(math.NaN())
		}
	}
	return blank
}

// logScore is how strongly a row of outputs speaks for an answer: the logit of yes, or the
// logarithm of a class's probability.
func logScore(outputs []float32, prediction int) float64 {
	if len(outputs) == 1 {
		return float64(outputs[0])
	}
	p := make([]float64, len(outputs))
	argmaxProbability(outputs, p)
	return math.Log(p[prediction])
}
