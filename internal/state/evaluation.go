package state

import (
	"fmt"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/eval"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/gate"
	"choir.example/internal/job/trainermetrics"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/protocol"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// Evaluation holds a model's evaluation counts, summed over all nodes that had examples to
// evaluate. The Nodes field is the number of these nodes, or 0 if the model was evaluated on public
// rows. If fewer nodes than the minimum cohort had examples, all fields are left empty to protect
// those nodes' privacy.
//
// To save space, the fields Positives, Negatives and Sums are cleared once they are no longer
// needed. The AUC and Values fields are kept.
type Evaluation struct {
	Nodes, Examples, Correct, Loss int64
	Positives, Negatives           []int64 `json:",omitempty"`
	// area under the ROC curve in millionths, computed from the histograms
	AUC int64
	// additional sums that depend on the learning task; see model.Evaluation
	Sums []int64 `json:",omitempty"`
	// Values holds the metrics of the job's learning task, in millionths; see [Evaluation.Figures].
	// It is nil for rounds of protocol version 1.
	Values []int64 `json:",omitempty"`
	// Reported holds the means of the metrics that external trainers report, in millionths, by
	// name. They are for information only.
	Reported map[string]int64 `json:",omitempty"`
	// MeanRatio is the mean prediction divided by the mean label, in millionths, or 0 if not
	// measured. It is for information only.
	MeanRatio uint32 `json:",omitempty"`
	// Distance measures how far a variant's predictions are from those of the float32 model, in
	// millionths, or is 0 if not measured. See gate.Distance.
	Distance uint32 `json:",omitempty"`
	// Baseline holds the metrics of a model that ignores its inputs, on the same rows. Apply
	// decides nothing with it.
	Baseline baseline.Metrics `json:",omitzero"`

	estimate bool // see Estimate.legacyEvaluation; such an evaluation is never stored
}

// counts converts e to a model.Evaluation, from which package task computes metrics.
func (e *Evaluation) counts() model.Evaluation {
	return model.Evaluation{
		Examples: e.Examples, Correct: e.Correct, Loss: e.Loss, Positives: e.Positives,
		Negatives: e.Negatives, Sums: e.Sums,
	}
}

// Figures returns the evaluation's metrics in millionths, in the order of labelTask.Figures. It
// returns nil if nothing was evaluated.
func (e *Evaluation) Figures(labelTask task.Task) []int64 {
	if e.Values != nil {
		return e.Values
	}
	counts := e.counts()
	values := task.Values(labelTask, &counts)
	// Use the stored AUC as the first metric. It cannot always be computed again, because the
	// histograms may have been dropped.
	if len(values) > 0 && e.AUC > 0 {
		values[0] = e.AUC
	}
	return values
}

// Shown is Figures for display. Before protocol 7, a trainer with its own data sent 0 for an
// accuracy or a loss that it did not measure, and capped the loss. Those values become task.Unknown.
func (e *Evaluation) Shown(labelTask task.Task) []int64 {
	values := slices.Clone(e.Figures(labelTask))
	if !e.IsFromTrainers(labelTask) {
		return values
	}
	if e.Correct == 0 {
		values[0] = task.Unknown
	}
	if loss := &values[len(values)-1]; *loss == 0 || *loss == eval.MaxCrossEntropy*1e6 {
		*loss = task.Unknown
	}
	return values
}

// IsFromTrainers reports whether trainers evaluated their own data. There is then no metric between
// the accuracy and the loss, which need not be a cross entropy.
func (e *Evaluation) IsFromTrainers(labelTask task.Task) bool {
	values := e.Figures(labelTask)
	isKnown := func(value int64) bool { return value != task.Unknown }
	return len(values) > 2 && labelTask.Figures()[0].Key == "accuracy" &&
		!slices.ContainsFunc(values[1:len(values)-1], isKnown)
}

// dropHistograms clears the fields Positives, Negatives and Sums, which are by far the largest.
func (e *Evaluation) dropHistograms() { e.Positives, e.Negatives, e.Sums = nil, nil, nil }

// readEvaluation validates the summed evaluation in a Raft command and converts it to an
// Evaluation. It rejects a sum over fewer nodes than the minimum cohort. `updates` is the number of
// updates in the round, or 0 for an evaluation on public rows. `version` is the protocol version
// under which the leader wrote the evaluation.
//
// Commands from older versions of choir do not record how many nodes had examples. For these
// commands, Evaluation.Nodes is set to the number of updates.
func (t *transition) readEvaluation(
	labelTask task.Task, s *choirv1.EvaluationSum, updates, minimum, version uint32,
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
			err = fmt.Errorf("%w: the evaluation covers %d nodes; expected %d", ErrFormat, s.Nodes, updates)
		}
	}
	if err != nil {
		return e, err
	}
	e = Evaluation{
		Nodes: int64(s.Nodes), Examples: s.Examples, Correct: s.Correct, Loss: s.Loss,
		Positives: s.Positives, Negatives: s.Negatives, Sums: s.Sums, MeanRatio: s.MeanRatioPpm,
		Distance: s.DistancePpm, Baseline: baseline.MetricsOf(s.Baseline),
	}
	m := e.counts()
	switch err := labelTask.Check(&m, limit); {
	case err != nil:
		return e, fmt.Errorf("%w: evaluation: %w", ErrFormat, err)
	case !slices.Equal(m.Sums, updatecodec.EvaluationForProtocol(t.Speaks(), labelTask, m).Sums):
		return e, fmt.Errorf("%w: evaluation: the sums for %d examples do not have the format of the "+
			"current protocol version", ErrFormat, m.Examples)
	case !gate.ValidDistance(e.Distance) || e.Distance > 0 && e.Examples == 0:
		return e, fmt.Errorf("%w: evaluation: the distance from the float32 model (%d millionths) is "+
			"invalid for %d examples",
			ErrFormat,
			e.Distance, e.Examples)
	}
	if protocol.LeaderDecisions.In(version) {
		err = e.readMetrics(labelTask, s)
	} else {
		err = t.legacyMetrics(labelTask, &e, s)
	}
	if err != nil {
		return e, err
	}
	// A sum over only some of the examples must not reach the audit log or an operator.
	if task.LacksLoss(labelTask, e.Values) {
		e.Loss = 0
	}
	if task.Primary(labelTask, e.Values) > 0 {
		e.Correct = 0
	}
	e.Reported, err = readTrainerMetrics(s.Reported)
	return e, err
}

// readMetrics takes the metrics that the leader has computed from an evaluation's sums.
func (e *Evaluation) readMetrics(labelTask task.Task, s *choirv1.EvaluationSum) error {
	want := 0
	maxAUC := int64(0)
	if s.Examples > 0 {
		want = len(labelTask.Figures())
		maxAUC = 1e6
	}
	if len(s.Values) != want || len(s.Figures) > 0 || s.AucMillionths < 0 || s.AucMillionths > maxAUC {
		return fmt.Errorf("%w: an evaluation of %d examples needs %d metrics, and an AUC of at most %d "+
			"millionths", ErrFormat, s.Examples, want, maxAUC)
	}
	e.Values = s.Values
	e.AUC = s.AucMillionths
	return nil
}

// readTrainerMetrics validates and converts the metrics of external trainers, which must be sorted
// by name.
func readTrainerMetrics(means []*choirv1.Figure) (map[string]int64, error) {
	if len(means) == 0 {
		return nil, nil
	}
	all := map[string]int64{}
	for i, m := range means {
		if i == trainermetrics.MaxInUpdate || !trainermetrics.ValidName(m.Key) || i > 0 &&
			means[i-1].Key >= m.Key {
			return nil, fmt.Errorf("%w: metric %.50q has an invalid name, is out of order, or exceeds the "+
				"maximum number of metrics",
				ErrFormat, m.Key)
		}
		all[m.Key] = m.Millionths
	}
	return all, nil
}

// checkNodes rejects a summed evaluation whose counts are inconsistent, or that covers too few
// nodes to hide each node's contribution.
func checkNodes(s *choirv1.EvaluationSum, updates, minimum uint32) error {
	switch {
	case s.Updates != uint64(updates):
		return fmt.Errorf("%w: the evaluation is for a round with %d updates; expected %d",
			ErrFormat, s.Updates,
			updates)
	case s.Nodes > s.Updates || int64(s.Nodes) > max(s.Examples, 0):
		return fmt.Errorf("%w: the evaluation has inconsistent counts: %d examples from %d nodes, with "+
			"%d updates",
			ErrFormat, s.Examples, s.Nodes, s.Updates)
	case s.Nodes > 0 && s.Nodes < uint64(minimum):
		return fmt.Errorf("%w: the evaluation covers %d nodes, but the minimum cohort is %d",
			ErrCohort, s.Nodes, minimum)
	case s.Nodes == 0 && len(s.Positives) > 0:
		return fmt.Errorf("%w: the evaluation has histograms but covers no nodes", ErrFormat)
	}
	return nil
}
