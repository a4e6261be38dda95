package state

import (
	"fmt"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/eval/gate"
	"choir.example/internal/job/trainermetrics"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/protocol"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// Evaluation is a sum over the Nodes nodes that had examples. If they are fewer than the minimum
// cohort, it is empty and Nodes is 0. Nodes is also 0 for a public set. Histograms and further sums
// are dropped when they have done their work; AUC and Values stay.
type Evaluation struct {
	Nodes, Examples, Correct, Loss int64
	Positives, Negatives           []int64 `json:",omitempty"`
	AUC                            int64   // in millionths, computed from the histograms
	Sums                           []int64 `json:",omitempty"` // see model.Evaluation
	// figures of the label's task in millionths; nil in rounds of protocol V1
	Values []int64 `json:",omitempty"`
	// means of the trainers' own metrics in millionths, by name. They decide nothing.
	Reported map[string]int64 `json:",omitempty"`
	// mean answer over mean label in millionths, or 0. It decides nothing.
	MeanRatio uint32 `json:",omitempty"`
	// of a variant's answers from float32's in millionths, or 0; see gate.Distance
	Distance uint32 `json:",omitempty"`
}

// counts returns the sums as a task reads them.
func (e *Evaluation) counts() model.Evaluation {
	return model.Evaluation{
		Examples: e.Examples, Correct: e.Correct, Loss: e.Loss, Positives: e.Positives,
		Negatives: e.Negatives, Sums: e.Sums,
	}
}

// Figures returns the figures of the label's task in millionths, in their order, nil if nothing was
// evaluated.
func (e *Evaluation) Figures(labelTask task.Task) []int64 {
	if e.Values != nil {
		return e.Values
	}
	counts := e.counts()
	values := task.Values(labelTask, &counts)
	if len(values) > 0 && e.AUC > 0 { // the histograms may be gone
		values[0] = e.AUC
	}
	return values
}

// primaryMetric is the figure that gates bound.
func (e *Evaluation) primaryMetric(labelTask task.Task) int64 {
	if values := e.Figures(labelTask); len(values) > 0 {
		return values[0]
	}
	return task.Unknown
}

// Better reports whether the evaluated model is better than another one.
func (e Evaluation) Better(labelTask task.Task, than Evaluation) bool {
	return task.Better(labelTask, e.Figures(labelTask), than.Figures(labelTask))
}

// dropHistograms drops the histograms and the further sums, by far the largest part.
func (e *Evaluation) dropHistograms() { e.Positives, e.Negatives, e.Sums = nil, nil, nil }

// readEvaluation reads a sum of evaluations from the close of a round with this many updates; 0
// stands for a public set. It refuses a sum over fewer nodes than the minimum cohort. Closes in
// older logs do not say how many nodes had examples: there, Nodes counts all updates.
func (t *transition) readEvaluation(
	labelTask task.Task, s *choirv1.EvaluationSum, updates, minimum uint32,
) (e Evaluation, err error) {
	limit := int64(s.Nodes) * fedavg.MaxExamples
	if s.Updates > 0 {
		err = checkNodes(s, updates, minimum)
	} else {
		limit = int64(updates) * fedavg.MaxExamples
		if updates == 0 {
			limit = int64(fedavg.MaxUpdates) * fedavg.MaxExamples
		}
		if s.Nodes != uint64(updates) {
			err = fmt.Errorf("%w: evaluation over %d nodes, want %d", ErrFormat, s.Nodes, updates)
		}
	}
	if err != nil {
		return e, err
	}
	e = Evaluation{
		Nodes: int64(s.Nodes), Examples: s.Examples, Correct: s.Correct, Loss: s.Loss,
		Positives: s.Positives, Negatives: s.Negatives, Sums: s.Sums, MeanRatio: s.MeanRatioPpm,
		Distance: s.DistancePpm,
	}
	m := e.counts()
	switch err := labelTask.Check(&m, limit); {
	case err != nil:
		return e, fmt.Errorf("%w: evaluation: %w", ErrFormat, err)
	case !slices.Equal(m.Sums, updatecodec.EvaluationForProtocol(t.Speaks(), labelTask, m).Sums):
		return e, fmt.Errorf("%w: evaluation: windows that do not fit %d examples", ErrFormat, m.Examples)
	case !gate.ValidDistance(e.Distance) || e.Distance > 0 && e.Examples == 0:
		return e, fmt.Errorf("%w: evaluation: a distance of %d millionths on %d examples", ErrFormat,
			e.Distance, e.Examples)
	case s.AucMillionths != 0 || len(s.Figures) > 0:
		return e, fmt.Errorf("%w: evaluation with an AUC; it follows from the histograms", ErrFormat)
	}
	t.addMetrics(labelTask, &e)
	e.Reported, err = readTrainerMetrics(s.Reported)
	return e, err
}

// readTrainerMetrics reads the trainers' metrics, which must be sorted by name.
func readTrainerMetrics(means []*choirv1.Figure) (map[string]int64, error) {
	if len(means) == 0 {
		return nil, nil
	}
	all := map[string]int64{}
	for i, m := range means {
		if i == trainermetrics.MaxInUpdate || !trainermetrics.ValidName(m.Key) || i > 0 &&
			means[i-1].Key >= m.Key {
			return nil, fmt.Errorf("%w: metric %.50q is badly named, out of order, or one too many",
				ErrFormat, m.Key)
		}
		all[m.Key] = m.Millionths
	}
	return all, nil
}

// checkNodes refuses a sum over nodes that hides too few of them behind each other.
func checkNodes(s *choirv1.EvaluationSum, updates, minimum uint32) error {
	switch {
	case s.Updates != uint64(updates):
		return fmt.Errorf("%w: evaluation in a round of %d updates, want %d", ErrFormat, s.Updates,
			updates)
	case s.Nodes > s.Updates || int64(s.Nodes) > max(s.Examples, 0):
		return fmt.Errorf("%w: evaluation of %d examples over %d nodes of %d",
			ErrFormat, s.Examples, s.Nodes, s.Updates)
	case s.Nodes > 0 && s.Nodes < uint64(minimum):
		return fmt.Errorf("%w: evaluation over %d nodes, the minimum cohort is %d",
			ErrCohort, s.Nodes, minimum)
	case s.Nodes == 0 && len(s.Positives) > 0:
		return fmt.Errorf("%w: histograms of no nodes", ErrFormat)
	}
	return nil
}

// addMetrics computes what follows from an evaluation's sums. Protocol V1 knows only the AUC, which
// is one half there if only positive or only negative examples were evaluated.
func (t *transition) addMetrics(labelTask task.Task, e *Evaluation) {
	counts := e.counts()
	if !protocol.AllLabelKinds.In(t.Speaks()) {
		if labelTask.Figures()[0].Key == "auc" {
			e.AUC = counts.AUCMillionths()
		}
		return
	}
	if !isZero(e.Positives) && !isZero(e.Negatives) {
		e.AUC = counts.AUCMillionths()
	}
	e.Values = task.Values(labelTask, &counts)
}

func isZero(counts []int64) bool {
	return !slices.ContainsFunc(counts, func(n int64) bool { return n != 0 })
}
