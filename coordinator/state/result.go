package state

import (
	"fmt"

	"choir.example/internal/eval/stopping"
	"choir.example/internal/reasons"
)

// Withheld says why no variant of the release was published, empty if one was. All variants are
// compared with float32, so float32 itself is published whenever it has an AUC.
func (r Release) Withheld() string {
	for _, v := range r.Variants {
		if v.Published {
			return ""
		}
	}
	return r.Variants[0].Reason
}

// Notes say how the training of a job has ended, and what to do if it ended too soon or went wrong.
func (j *Job) Notes() (notes []string) {
	spec := j.MustSpec()
	stops := spec.MinGainPpm > 0
	if j.IsQuery() || j.State != JobFinished && (j.Wakes == 0 || !stops || j.Ending.Interrupted) {
		return nil
	}
	notes = j.voidNotes()
	labelTask := j.task()
	curve := j.curve(labelTask)
	trend, evidence := stopping.TrendOf(labelTask, curve)
	if r := j.Closed(j.Trained); len(curve) == 0 && r != nil && r.Masks != nil && r.Masks.Blind {
		trend = stopping.Unmeasured
	}
	longer := fmt.Sprintf("train on with choir job continue %s --rounds %d", j.Name,
		max(len(curve)+1, 10))
	early := stops && j.Early > 0 && trend != stopping.Unmeasured
	switch {
	case early && j.hasPlateaued(spec):
		notes = append(notes, fmt.Sprintf(
			"training stopped with round %d, because its last %d rounds brought no gain",
			j.Early, spec.Patience))
	case early:
		notes = append(notes, fmt.Sprintf(
			"training stopped with round %d, because too few nodes have budget_rounds left", j.Early))
		longer = "submit a job with more budget_rounds and start: " + spec.Model
	}
	if trend == stopping.Improving && (j.Wakes > 0 || j.Early > 0 && j.hasPlateaued(spec)) ||
		trend == stopping.Unmeasured && !stops || trend == stopping.Settled {
		return notes
	}
	return append(notes, trend.Note(evidence, longer))
}

// SchemaNotes says so if nodes serve a model from before an update of the job's schema. The job's
// counts of what its schema leaves out are then not about that model.
func (s *State) SchemaNotes(j *Job) []string {
	r, ok := s.Baseline(j.MustSpec())
	first := r
	for first.From > 0 && first.From < first.Version {
		first, _ = s.Release(r.Model, first.From)
	}
	if !ok || !j.hadOtherSchema(first.Version) || s.IsRecalled(r) {
		return nil
	}
	return []string{fmt.Sprintf("nodes serve release %d, which is from before the update of the "+
		"job's schema; they answer by the old schema until a run is released", r.Version)}
}

// Made returns the job's last release, published or not.
func (s *State) Made(j *Job) (Release, bool) {
	if j.Release == 0 {
		return Release{}, false
	}
	return s.Release(j.MustSpec().Model, j.Release)
}

// Result returns the outcome of a job: the version that it published, 0 if none, and the reason for
// its state.
func (s *State) Result(j *Job) (published uint64, reason string) {
	if made, ok := s.Made(j); ok && made.Withheld() == "" {
		published = made.Version
	}
	return published, s.Why(j).String()
}

// Why returns the reason of Result with its code, or nil if there is none.
func (s *State) Why(j *Job) *reasons.Reason {
	own, release := s.reasonAfterRecall(j)
	made, ok := s.Made(j)
	if ok && made.Withheld() != "" && (j.State == JobFinished || j.Wakes > 0) {
		release = "nothing was published: " + made.Withheld()
	}
	return reasons.Join(own, reasons.Plain(release), reasons.Plain(s.restingUntil(j)),
		reasons.Plain(j.Halted))
}
