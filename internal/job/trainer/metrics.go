package trainer

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"

	"choir.example/internal/job/trainermetrics"
	"choir.example/model"
	"choir.example/model/task"
)

// ExactMetrics holds the metrics of one reply, without rounding.
type ExactMetrics struct {
	Examples int                `json:"examples"`
	Metrics  map[string]float64 `json:"metrics,omitempty"`
	Dropped  []string           `json:"dropped,omitempty"` // names of the invalid metrics
	Warnings []string           `json:"warnings,omitempty"`

	// Only Session.Evaluate sets the remaining fields.
	Loss     float64 `json:"-"` // mean over the examples; any finite number
	NoLoss   bool    `json:"-"` // the evaluator has no loss
	Correct  float64 `json:"-"` // not a whole number if the evaluator reports an accuracy instead
	Accuracy float64 `json:"-"`
	// If neither of these is true, the reply does not say whether its Correct of 0 is a count.
	HasCorrect bool `json:"-"` // the evaluator counts correct predictions
	Uncounted  bool `json:"-"` // the evaluator does not count them
}

// setEvaluation copies the results of an evaluation from its reply.
func (m *ExactMetrics) setEvaluation(r *reply) {
	m.Loss = r.Loss
	m.NoLoss = r.NoLoss
	m.Correct = float64(r.Correct)
	m.Accuracy = m.Correct / float64(max(r.Examples, 1))
	if r.Accuracy != nil {
		m.Accuracy = min(max(*r.Accuracy, 0), 1)
		m.Correct = float64(m.Accuracy * float64(r.Examples))
	}
	m.HasCorrect = m.Correct > 0 || r.HasCorrect != nil && *r.HasCorrect
	m.Uncounted = !m.HasCorrect && r.HasCorrect != nil
}

// evaluation returns the sums that a node sends for the reply that m was set from.
func (m *ExactMetrics) evaluation(r *reply) model.Evaluation {
	correct := r.Correct
	if !m.HasCorrect {
		correct = -1
	}
	loss := m.Loss
	if m.NoLoss {
		loss = math.NaN()
	}
	return task.Reported(r.Examples, correct, loss)
}

// maxWarnings limits the trainer's warnings in a reply, and in a round's training or evaluation.
const maxWarnings = 8

// Evaluates reports whether the trainer has announced an evaluator in its handshake.
func (p *Program) Evaluates() bool { return p.evaluates.Load() }

// ReadRounds reports whether training has depended on Session.Rounds, according to the trainer.
func (p *Program) ReadRounds() bool { return p.readRounds.Load() }

// metricsOf returns the custom metrics in a trainer's reply. It returns nil if the session is not
// configured to collect them (see Session.Reports).
func (s *Session) metricsOf(r *reply, prefix string, examples int) []trainermetrics.Metric {
	numbers, _ := r.Metrics.(map[string]any)
	if !s.Reports {
		return nil
	}
	list, dropped := trainermetrics.Of(numbers, prefix, examples)
	s.Exact = ExactMetrics{Examples: examples, Metrics: map[string]float64{}, Dropped: dropped}
	unsent, _ := r.Dropped.([]any)
	for _, name := range unsent {
		s.Exact.Dropped = append(s.Exact.Dropped, fmt.Sprint(name))
	}
	s.Exact.Warnings = r.warnings()
	for _, m := range list {
		s.Exact.Metrics[m.Name], _ = numbers[m.Name[len(prefix):]].(float64)
		s.program.accepted.add(m.Name)
	}
	for _, name := range dropped {
		s.program.dropped.add(fmt.Sprintf("%.50q", name))
	}
	return list
}

// warnings returns the first warnings of a reply.
func (r *reply) warnings() (texts []string) {
	all, _ := r.Warnings.([]any)
	for _, text := range all[:min(len(all), maxWarnings)] {
		texts = append(texts, fmt.Sprintf("trainer: %.200s", fmt.Sprint(text)))
	}
	return texts
}

// Metrics lists the names of all metrics that the trainer has reported since the Program was
// created.
func (p *Program) Metrics() string { return p.accepted.String() }

// Dropped returns a warning that lists the metrics that were dropped because they exceeded the
// limits. It returns "" if none were dropped.
func (p *Program) Dropped() string { return droppedWarning(p.dropped.String()) }

// WarningsOf returns the distinct warnings in the reports, including one about dropped metrics.
func WarningsOf(reports []ExactMetrics) (texts []string) {
	var names nameSet
	for _, r := range reports {
		texts = append(texts, r.Warnings...)
		for _, name := range r.Dropped {
			names.add(fmt.Sprintf("%.50q", name))
		}
	}
	slices.Sort(texts)
	if texts = slices.Compact(texts); len(texts) > maxWarnings {
		texts = append(texts[:maxWarnings], "the trainer's log has more warnings")
	}
	if dropped := droppedWarning(names.String()); dropped != "" {
		texts = append(texts, dropped)
	}
	return texts
}

func droppedWarning(names string) string {
	if names == "" {
		return ""
	}
	return fmt.Sprintf("the trainer's metrics %s were dropped. A trainer may report at most %d "+
		"metrics. Values must be finite numbers below 1e12, and names must consist of 1 to 40 "+
		"letters, digits, spaces or _./@:+-",
		names, trainermetrics.MaxInReply)
}

// nameSet is a set of names with a size limit. It is safe for concurrent use.
type nameSet struct {
	mu     sync.Mutex
	sorted []string
	more   bool
}

func (n *nameSet) add(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch i, found := slices.BinarySearch(n.sorted, name); {
	case found:
	case len(n.sorted) == trainermetrics.MaxInUpdate:
		n.more = true
	default:
		n.sorted = slices.Insert(n.sorted, i, name)
	}
}

func (n *nameSet) String() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.more {
		return strings.Join(n.sorted, ", ") + " and more"
	}
	return strings.Join(n.sorted, ", ")
}
