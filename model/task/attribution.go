package task

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// ReasonsShown is the maximum number of columns that Reasons returns per row.
const ReasonsShown = 3

// reasons returns, for each row of x, the names of the columns that contributed most to the
// prediction, strongest first. For a boolean label these are the columns that favour true;
// otherwise they favour the predicted class.
//
// It uses occlusion: a column's contribution is the decrease in the logit, or in the log
// probability of the class, when the column's value is replaced by a missing value. If too few
// columns contribute, the row is padded with empty names.
func reasons(p Predictor, s *schemas.Schema, outputs int, x []float32) Tensor {
	return occlusionReasons(p, s, outputs, x, blankFeatures(s))
}

// ReasonsOfModel returns, for each row of x, the columns that contributed most to the prediction of
// model m. Unlike the function Reasons, it also supports models with raw (unstandardised) inputs.
// For such a model, it measures a column's contribution by substituting the column's imputed value.
// It cannot substitute zero, because the model would read zero as a real value.
func ReasonsOfModel(p Predictor, m *model.Model, x []float32) Tensor {
	if schemas.IsRaw(m.Schema) {
		return occlusionReasons(p, m.Schema, m.Network.Outputs(), x, schemas.StandIns(m.Statistics))
	}
	return reasons(p, m.Schema, m.Network.Outputs(), x)
}

// occlusionReasons returns the columns that contributed most to each row's prediction. To measure a
// column's contribution, it replaces the column's features with neutral values (taken from `blank`)
// and predicts again.
func occlusionReasons(p Predictor, s *schemas.Schema, outputs int, x, blank []float32) Tensor {
	// Only the first s.Classes() outputs of each row are used. Any further outputs are the bounds
	// of a prediction interval.
	width, classes := s.Features(), s.Classes()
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

// blankFeatures returns a neutral value for each feature. To measure a column's contribution to a
// prediction, the caller replaces the column's features with these values.
//
// The neutral value is normally 0. For a feature that the model sorts into bins, it is NaN. NaN
// belongs to no bin, so the model averages over all bins. The bin for missing values would not be
// neutral, because a missing value can itself influence the prediction.
func blankFeatures(s *schemas.Schema) []float32 {
	blank := make([]float32, s.Features())
	for i, b := range s.Bins() {
		if b.Count > 0 {
			blank[i] = float32(math.NaN())
		}
	}
	return blank
}

// logScore returns how strongly a row of outputs supports a prediction: the logit for a boolean
// label, or otherwise the log probability of the predicted class.
func logScore(outputs []float32, prediction int) float64 {
	if len(outputs) == 1 {
		return float64(outputs[0])
	}
	p := make([]float64, len(outputs))
	argmaxProbability(outputs, p)
	return math.Log(p[prediction])
}
