package training

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/model"
)

// addMisses counts the validation rows whose class or item the job's schema does not list as wrong
// predictions. Withholding rare values would otherwise improve the metrics.
func (w *Trainer) addMisses(s *ParsedJob, e *model.Evaluation) error {
	kind := s.Schema.LabelColumn().Kind
	listed := kind == schemas.Category || kind == schemas.ID
	if !listed || e.Examples == 0 {
		return nil
	}
	n, err := w.rows.Unlisted()
	scorecard.AddMisses(kind, e, n)
	return err
}
