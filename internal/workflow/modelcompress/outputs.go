package modelcompress

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/matrixfile"
	"choir.example/internal/usererr"
)

// targets checks the recorded outputs against the rows, and converts them in place to logits as
// choir's models have them, or to a number in the label's unit.
func (r *Recorded) targets(name string, rows []schemas.Row) ([][]float32, error) {
	m, s := r.Outputs, r.Schema
	if len(m.Rows) == len(rows)+1 {
		m.TakeHeader(s.LabelColumn().Categories)
	}
	if len(m.Rows) != len(rows) {
		return nil, usererr.WithHint(
			fmt.Errorf("%s has outputs for %d rows, want %d", name, len(m.Rows), len(rows)),
			"write one line for each public row, in the same order, and skip none")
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

// outputMatrix has a teacher's outputs.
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
		return nil, usererr.WithHint(fmt.Errorf("%d outputs in a row, but label %s has %d classes", width,
			s.Label, len(classes)), "write a column for each class, in the schema's order, and no "+
			"other; if the teacher only names a class, write 1 for it and 0 for the others")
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

// checkNumbers refuses what is not one number in the label's unit for each row.
func (m outputMatrix) checkNumbers(kind ScoreKind, label *schemas.Column) error {
	outside := 0
	for _, row := range m.Rows {
		if v := float64(row[0]); v < label.Min || v > label.Max {
			outside++
		}
	}
	switch {
	case kind != "":
		return usererr.Usage("--teacher-gives is for classes, and label "+label.Name+" is a number", "")
	case len(m.Rows[0]) != 1:
		return usererr.WithHint(fmt.Errorf("%d outputs in a row, but label %s is one number",
			len(m.Rows[0]), label.Name), "write only the predicted number, without an index")
	case outside > len(m.Rows)/4:
		return usererr.WithHint(fmt.Errorf("%d of %d outputs are outside the range of label %s, %v to %v",
			outside, len(m.Rows), label.Name, label.Min, label.Max),
			"write them in the label's own unit, not scaled")
	}
	return nil
}

// areProbabilities tells probabilities from logits, or checks the declared kind.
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
		return false, usererr.WithHint(fmt.Errorf("row %d has a value outside 0 to 1", outside+1),
			"write probabilities, or use --teacher-gives logits")
	case kind == "" && outside < 0 && uneven >= 0:
		return false, usererr.WithHint(
			fmt.Errorf("all values are from 0 to 1, but those of row %d do not add up to 1", uneven+1),
			"say what they are: --teacher-gives probabilities, or --teacher-gives logits")
	}
	return outside < 0, nil
}

// minProbability stands in for 0, which has no logarithm.
const minProbability = 1e-6

// logits returns a row of outputs as width logits. A single output is that of the second class.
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

// checkAligned refuses outputs that have nothing to do with the labels of their rows: their
// correlation is within three standard errors of 0, or below. It accepts any outputs if there are
// few labels.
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
	return usererr.WithHint(errors.New("the outputs fit the rows' labels no better than chance"),
		"write them in the order of the rows, and the classes in the schema's order; "+
			"to teach them anyway, leave the labels out")
}

func indicator(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
