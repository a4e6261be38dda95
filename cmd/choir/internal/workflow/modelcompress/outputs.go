package modelcompress

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"choir.example/cmd/choir/internal/matrixfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// targets checks that the teacher's recorded outputs match the rows, and converts them in place to
// the values that the student is trained to predict. These are logits for a classifier, and a
// number in the label's unit for a regressor.
func (r *Recorded) targets(name string, rows []schemas.Row) ([][]float32, error) {
	m, s := r.Outputs, r.Schema
	if len(m.Rows) == len(rows)+1 {
		m.TakeHeader(s.LabelColumn().Categories)
	}
	if len(m.Rows) != len(rows) {
		return nil, usererr.WithHint(
			fmt.Errorf("%s has outputs for %d rows; expected %d", name, len(m.Rows), len(rows)),
			"write exactly one line for each public row, in the same order")
	}
	outputs, err := outputMatrix{m}.convert(r.Scores, s)
	if err == nil {
		err = checkAligned(s, rows, outputs)
	}
	if hinted := (*usererr.Hinted)(nil); errors.As(err, &hinted) {
		return nil, usererr.WithHint(fmt.Errorf("%s: %v", name, err), hinted.Hint)
	}
	return outputs, err
}

// outputMatrix holds a teacher's recorded outputs, one row per example.
type outputMatrix struct{ *matrixfile.Matrix }

func (m outputMatrix) convert(kind ScoreKind, s *schemas.Schema) ([][]float32, error) {
	if isRegression(s) {
		return m.Rows, m.checkNumbers(kind, s.LabelColumn())
	}
	classes := s.LabelColumn().Categories
	if s.LabelColumn().Kind == schemas.Boolean {
		classes = []string{"false", "true"}
	}
	if width := len(m.Rows[0]); width != len(classes) && (width != 1 || len(classes) != 2) {
		return nil, usererr.WithHint(fmt.Errorf("each row has %d outputs, but label %s has %d classes",
			width,
			s.Label, len(classes)), "write exactly one column per class, in the schema's order; if the "+
			"teacher outputs only a class, write 1 for that class and 0 for the others")
	}
	if err := m.ReorderColumns(classes); err != nil {
		return nil, err
	}
	probabilities, err := m.areProbabilities(kind)
	if err != nil {
		return nil, err
	}
	for i, row := range m.Rows {
		m.Rows[i] = logits(row, probabilities, s.Classes())
	}
	return m.Rows, nil
}

// checkNumbers returns an error unless each row holds one number in the label's unit.
func (m outputMatrix) checkNumbers(kind ScoreKind, label *schemas.Column) error {
	outside := 0
	for _, row := range m.Rows {
		if v := float64(row[0]); v < label.Min || v > label.Max {
			outside++
		}
	}
	switch {
	case kind != "":
		return usererr.Usage("--teacher-gives applies only to classification, "+
			"but label "+label.Name+" is numeric", "")
	case len(m.Rows[0]) != 1:
		return usererr.WithHint(fmt.Errorf("each row has %d outputs, but label %s is a single number",
			len(m.Rows[0]), label.Name), "write only the predicted number, without an index column")
	case outside > len(m.Rows)/4:
		return usererr.WithHint(fmt.Errorf("%d of %d outputs are outside the range of label %s, %v to %v",
			outside, len(m.Rows), label.Name, label.Min, label.Max),
			"write the predictions unscaled, in the label's unit")
	}
	return nil
}

// areProbabilities reports whether the outputs are probabilities rather than logits. If `kind` is
// empty, the answer is inferred from the values. Otherwise the values are checked against `kind`.
func (m outputMatrix) areProbabilities(kind ScoreKind) (bool, error) {
	outside := slices.IndexFunc(m.Rows,
		func(row []float32) bool { return slices.Min(row) < 0 || slices.Max(row) > 1 })
	uneven := slices.IndexFunc(m.Rows, func(row []float32) bool {
		sum := float32(0)
		for _, p := range row {
			sum += p
		}
		return len(row) > 1 && max(sum-1, 1-sum) > .02
	})
	switch {
	case kind == Logits:
		return false, nil
	case kind != "" && outside >= 0:
		return false, usererr.WithHint(fmt.Errorf("row %d has a value outside the range 0 to 1",
			outside+1),
			"write probabilities, or use --teacher-gives logits")
	case kind == "" && outside < 0 && uneven >= 0:
		return false, usererr.WithHint(
			fmt.Errorf("all values are between 0 and 1, but the values in row %d do not sum to 1", uneven+1),
			"specify --teacher-gives probabilities or --teacher-gives logits")
	}
	return outside < 0, nil
}

// minProbability is a lower bound on probabilities that keeps their logarithms finite.
const minProbability = 1e-6

// logits converts the teacher's outputs for one row to logits. A single output is taken as the
// score of the second (positive) of two classes. If width is 1, the result is that class's
// log-odds; otherwise it has one logit per class.
func logits(row []float32, probabilities bool, width int) []float32 {
	if len(row) == 1 && probabilities {
		row = []float32{1 - row[0], row[0]}
	} else if len(row) == 1 {
		row = []float32{0, row[0]}
	}
	if probabilities {
		for k, p := range row {
			row[k] = float32(math.Log(max(float64(p), minProbability)))
		}
	}
	if width == 1 {
		return []float32{row[1] - row[0]}
	}
	return row
}

// checkAligned detects recorded outputs that are not in the order of the rows. It returns an error
// unless the correlation between outputs and labels is more than three standard errors above 0. It
// skips the check if too few rows have labels.
func checkAligned(s *schemas.Schema, rows []schemas.Row, outputs [][]float32) error {
	const minLabels = 100
	width, n := len(outputs[0]), 0.0
	sums := make([]struct{ a, b, ab, aa, bb float64 }, width)
	for i, row := range rows {
		label := row[s.LabelPlace()]
		if math.IsNaN(label) {
			continue
		}
		n++
		predicted := predictedLabel(s, outputs[i])
		for k := range sums {
			a, b, t := label, float64(outputs[i][0]), &sums[k]
			if width > 1 {
				a = indicator(label == float64(k))
				b = math.Exp(float64(outputs[i][k] - outputs[i][int(predicted)]))
			}
			t.a, t.b, t.ab, t.aa, t.bb = t.a+a, t.b+b, t.ab+a*b, t.aa+a*a, t.bb+b*b
		}
	}
	var ab, aa, bb float64
	for _, t := range sums {
		ab, aa, bb = ab+t.ab-t.a*t.b/n, aa+t.aa-t.a*t.a/n, bb+t.bb-t.b*t.b/n
	}
	if n < minLabels || !(aa > 0) || ab*math.Sqrt(n) > 3*math.Sqrt(aa*bb) {
		return nil
	}
	return usererr.WithHint(errors.New("the outputs match the rows' labels no better than chance"),
		"write the outputs in row order and the classes in the schema's order; to train on these "+
			"outputs anyway, remove the labels from the rows")
}

func indicator(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
