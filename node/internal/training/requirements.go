package training

import (
	"bytes"
	"cmp"
	"errors"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/footprint"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/node/internal/refusal"
	choirv1 "choir.example/proto/choir/v1"
)

// Requirements is what a job needs of the node's data.
type Requirements struct {
	job    *Spec
	schema *schemas.Schema // of the job; nil if it needs tensors
	memory int64           // bytes that its model takes
	terms  []byte          // as in the task
}

// checkExamples explains why the node cannot work for a job with its present data.
func (w *Trainer) checkExamples(of Requirements) error {
	if err := cmp.Or(w.admit(of.job), w.checkData(of.job, of.schema),
		refusalOf(w.Examples.CheckModel(of.memory, 0))); err != nil || of.schema == nil {
		return err
	}
	return cmp.Or(of.job.guard.checkRows(w, of), w.checkEncoders(of.job),
		w.checkBacklog(of.job, of.schema))
}

// memoryFor estimates what the model of a task takes. A statistics round already asks for what
// training will take.
func memoryFor(t *choirv1.Task, s *ParsedJob) int64 {
	if s.Query != nil {
		return s.Query.Memory()
	}
	if t.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE {
		return footprint.Evaluation(s.Algorithm)
	}
	return footprint.Node(s.Algorithm, max(t.Key.GetRound(), 1))
}

// HeldBytes is the memory for a task's update and its payload in a session; 0 without masks. The
// payload is made only after the training.
func HeldBytes(s *ParsedJob, t *choirv1.Task) (bytes int64) {
	if s.Masks().On {
		shape := s.ForTask(t).ShapeOf(t.Kind, t.Key.GetRound(), len(t.Candidates))
		bytes = 16*int64(shape.Scalars) + 40<<10*int64(shape.Evaluations)
		for _, length := range shape.Vectors {
			bytes += 8 * int64(length)
		}
	}
	return bytes
}

// RequirementsOf returns what a task's job needs of the node, for UnfitReason.
func (w *Trainer) RequirementsOf(t Task) (Requirements, error) {
	s, err := w.parseJob(t.Spec)
	if err != nil {
		return Requirements{}, err
	}
	return Requirements{t.Spec, s.Schema, memoryFor(t.Task, s), t.Terms}, nil
}

// Job returns the name of the job.
func (of Requirements) Job() string { return of.job.Name }

// OutdatedBy reports whether a task shows that the job has been updated since.
func (of Requirements) OutdatedBy(t Task) bool {
	return of.Job() == t.Key.GetJob() && !bytes.Equal(of.terms, t.Terms)
}

// UnfitReason tells coordinators why the node's present data, budget or policy do not suit a job.
// It returns nil if they do. It changes nothing.
func (w *Trainer) UnfitReason(of Requirements) *choirv1.Unfit {
	spent := w.checkBudget(of.job, w.today())
	why, unfit := errors.AsType[*refusal.Error](cmp.Or(spent, w.checkExamples(of)))
	if !unfit {
		return nil
	}
	m := &choirv1.Unfit{Job: of.job.Name, Spent: spent != nil, Terms: of.terms,
		Preparing: why.Preparing}
	m.Reason, m.Cause = reasonpb.Encode(why.Public)
	return m
}
