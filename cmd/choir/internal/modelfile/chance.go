package modelfile

import (
	"fmt"
	"io"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/task"
)

// The check for chance reads up to chanceRows rows, and fewer if they take more than chanceFLOPs.
const (
	chanceRows  = 2000
	chanceFLOPs = 2e11
)

// warnOfChance warns if a model does not clearly beat guessing on the rows. The usual cause is a
// graph that expects other inputs than the raw values.
func warnOfChance(w io.Writer, m *model.Model, rows []schemas.Row) error {
	m, external := m.Native()
	if external != nil || len(rows) == 0 {
		return nil
	}
	t, err := task.OfModel(m)
	if err != nil {
		return err
	}
	rows = spread(rows, int(min(chanceRows, max(20, chanceFLOPs/(m.Network.FLOPs()+1)))))
	e := task.EvaluateByBatch(t, m.Predictor(), m.Network.Outputs(), m.Statistics, rows)
	key, chance, noise := guessing(m.Schema, rows)
	at := slices.IndexFunc(t.Figures(), func(f task.Figure) bool { return f.Key == key })
	value := task.Values(t, &e)[at]
	if value == task.Unknown || chance >= 1 || float64(value)/1e6 > min(chance+2*noise, .99) {
		return nil
	}
	fmt.Fprintf(w, "warning: the model is no better than chance on %d validation rows: %s is %.3f, "+
		"and guessing gets %.3f\n", len(rows), t.Figures()[at].Title, float64(value)/1e6, chance)
	fmt.Fprintln(w, "hint: an imported model gets raw values, and pixels from 0 to 255; its file "+
		"must hold any normalisation. Check the order of columns, categories and classes")
	return nil
}

// spread returns up to n rows at even distances.
func spread[Row any](rows []Row, n int) []Row {
	picked := make([]Row, min(n, len(rows)))
	for i := range picked {
		picked[i] = rows[int64(i)*int64(len(rows))/int64(len(picked))]
	}
	return picked
}

// guessing names a figure, and returns what a model that ignores its inputs gets on the rows, with
// the standard error.
func guessing(s *schemas.Schema, rows []schemas.Row) (key string, chance, noise float64) {
	n, counts, most := float64(len(rows)), map[float32]float64{}, 0.
	for _, row := range rows {
		counts[row.Label(s)]++
		most = max(most, counts[row.Label(s)])
	}
	switch s.LabelColumn().Kind {
	case schemas.Numeric:
		return "r2", 0, 0
	case schemas.Boolean: // the deviation of the Mann-Whitney statistic
		return "auc", .5, math.Sqrt((n + 1) / (12 * counts[0] * counts[1]))
	case schemas.ID:
		key, chance = "hr@10", min(1, 10/float64(s.Classes()-1))
	default:
		key, chance = "accuracy", most/n
	}
	return key, chance, math.Sqrt(chance * (1 - chance) / n)
}
