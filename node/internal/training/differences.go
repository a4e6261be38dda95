package training

import (
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/difference"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// addDifferences derives the differences of a masked update from its evaluations. `stats` holds the
// first model's column statistics. r is nil in a training round, whose evaluation then stays on the
// node.
func (w *Trainer) addDifferences(
	t *choirv1.Task, s *ParsedJob, stats *schemas.Statistics, r *reviewer, u *fedavg.Update,
) error {
	layout := s.ForTask(t).Differences(t.Kind, len(t.Candidates))
	if layout.Models == 0 || u.Evaluations[0].Examples == 0 {
		return nil
	}
	first := &u.Evaluations[0]
	labels := difference.NewLabels(stats)
	if _, err := w.rows.Evaluate(stats, labels, labels, s.Network.Outputs()); err != nil {
		return err
	}
	report := difference.Report{Stats: stats, Constant: labels.Errors(first),
		Step: difference.MetricStep(stats, first)}
	for i := range u.Evaluations {
		m := difference.Model{Skipped: u.Evaluations[i].Examples < first.Examples}
		if !m.Skipped {
			m.Errors = difference.ErrorsOf(stats, &u.Evaluations[i])
		}
		report.Models = append(report.Models, m)
	}
	if r != nil {
		r.addTo(&report, layout.Reviews)
	} else {
		*first = model.Evaluation{}
	}
	weight, err := w.publicWeight(t, s, u)
	u.Differences = layout.Encode(report, weight, w.CardSecret)
	return err
}

// addTo adds the variants' distances and the results of the reviewed models to a report.
func (r *reviewer) addTo(report *difference.Report, reviewed int) {
	for i, distance := range r.comparer.all {
		report.Models[i].Distance = distance
	}
	report.Reviews = make([]difference.Review, reviewed)
	for i, sheet := range r.cards.sheets {
		report.Reviews[i].Card = sheet.Card()
	}
	for i, c := range r.own.Gains {
		report.Reviews[i].Gain = c.Gain
		report.Reviews[i].Worse = r.own.VotesWorse(c)
	}
}
