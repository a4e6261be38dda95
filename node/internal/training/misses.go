package training

import (
	"choir.example/internal/protocol"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// addMisses counts the validation rows whose class or item the job's schema does not list as wrong
// predictions. Withholding rare values would otherwise improve the metrics.
func (w *Trainer) addMisses(t *choirv1.Task, s *ParsedJob, e *model.Evaluation) error {
	labelTask, ok := s.Task.(interface {
		AddMisses(*model.Evaluation, int64)
	})
	if !ok || e.Examples == 0 || !protocol.UnlistedLabels.In(t.Protocol) {
		return nil
	}
	n, err := w.rows.Unlisted()
	labelTask.AddMisses(e, n)
	return err
}
