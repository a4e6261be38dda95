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

// Requirements describes the data and memory that a job needs on the node.
type Requirements struct {
	job    *Spec
	schema *schemas.Schema // the job's schema; nil if the job trains on raw tensors
	memory int64           // bytes needed for the job's model
	// `terms` identifies the job's privacy-related settings (the job terms) at the time when these
	// requirements were recorded. If a later task has different terms, the job has been updated.
	terms []byte
}

// checkExamples returns an error if the node cannot participate in a job with its current data.
func (w *Trainer) checkExamples(of Requirements) error {
	if err := cmp.Or(w.admit(of.job), w.checkData(of.job, of.schema),
		refusalOf(w.Examples.CheckModel(of.memory, 0))); err != nil || of.schema == nil {
		return err
	}
	return cmp.Or(of.job.guard.checkRows(w, of), w.checkEncoders(of.job),
		w.checkBacklog(of.job, of.schema))
}

// memoryFor estimates the memory in bytes for a task's model. For a statistics round, it returns
// the memory that training will need later.
func memoryFor(t *choirv1.Task, s *ParsedJob) int64 {
	if s.Query != nil {
		return s.Query.Memory()
	}
	if t.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE {
		return footprint.Evaluation(s.Algorithm)
	}
	return footprint.Node(s.Algorithm, max(t.Key.GetRound(), 1))
}

// HeldBytes estimates the memory that a task's update occupies while it waits for secure
// aggregation, or returns 0 for an unmasked job. The estimate includes the masked payload, which is
// created only after training.
func HeldBytes(s *ParsedJob, t *choirv1.Task) (bytes int64) {
	if s.Masks().On {
		shape := s.ForTask(t).ShapeOf(t.Kind, t.Key.GetRound(), len(t.Candidates))
		bytes = 16*int64(shape.Scalars) + 40<<10*int64(shape.Evaluations)
		for _, length := range shape.Vectors {
			bytes += 8 * int64(length)
		}
		if p := shape.Tiles; p != nil {
			exact := int64(p.Len() - p.Rounded())
			bytes += int64(p.Vectors()) * (8*int64(p.Rounded()) + 22*exact)
		}
	}
	return bytes
}

// RequirementsOf returns the requirements of a task's job, to be passed to UnfitReason.
func (w *Trainer) RequirementsOf(t Task) (Requirements, error) {
	s, err := w.parseJob(t.Spec)
	if err != nil {
		return Requirements{}, err
	}
	return Requirements{t.Spec, s.Schema, memoryFor(t.Task, s), t.Terms}, nil
}

// Job returns the name of the job.
func (of Requirements) Job() string { return of.job.Name }

// OutdatedBy reports whether a task shows that the job has been updated since the requirements were
// recorded.
func (of Requirements) OutdatedBy(t Task) bool {
	return of.Job() == t.Key.GetJob() && !bytes.Equal(of.terms, t.Terms)
}

// UnfitReason returns the message for the coordinators that explains why the node's current data,
// budget or policy is unsuitable for a job. It returns nil if the node can participate. It has no
// side effects.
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
