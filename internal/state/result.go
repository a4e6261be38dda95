package state

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/eval/stopping"
	"choir.example/internal/present/advice"
	"choir.example/internal/reasons"
)

// Withheld returns "" if any variant of the release was published. Otherwise it returns the reason
// why the float32 variant was not published. The quality gates compare all other variants with the
// float32 one. The float32 variant itself is withheld only if its primary metric, such as the AUC,
// could not be computed.
func (r Release) Withheld() string {
	for _, v := range r.Variants {
		if v.Published {
			return ""
		}
	}
	return r.Variants[0].Reason
}

// Notes returns messages that describe how a job's training ended, with advice if it ended too
// early or went wrong.
func (j *Job) Notes() []advice.Text {
	spec := j.MustSpec()
	stops := spec.MinGainPpm > 0
	switch {
	case j.IsQuery() || j.State != JobFinished && (j.Wakes == 0 || j.Ending.Interrupted):
		return nil
	case j.changedNoWeight():
		return advice.Prose(stopping.UnchangedNote)
	case j.State != JobFinished && !stops:
		return nil
	}
	notes := j.voidNotes()
	labelTask := j.task()
	_, curve := j.Curve()
	trend, evidence := stopping.TrendOf(labelTask, j.StopRule(spec).Pools(curve))
	if j.Declared().Differences { // the curve's levels are rough
		evidence = map[stopping.Trend]string{stopping.Improving: "the validation loss was still falling",
			stopping.Diverging: "the validation loss has risen far above its lowest value"}[trend]
	}
	if r := j.Closed(j.Trained); len(curve) == 0 && r != nil && r.Masks != nil && r.Masks.Blind {
		trend = stopping.Unmeasured
	}
	// Keep this wording. It is part of the JSON output that compat/shop.sh compares.
	longer := advice.New("train on with ",
		advice.Choir("job continue JOB --rounds N", j.Name, max(len(curve)+1, 10)))
	early := stops && j.Early > 0 && trend != stopping.Unmeasured
	last := j.Closed(j.Early)
	plateaued := j.Early > 0 && last != nil && j.plateauedIn(spec, last)
	switch {
	case early && plateaued:
		why := cmp.Or(last.Stop, j.StopRule(spec).WhyEnded(j.Early))
		notes = append(notes, why.Advice())
	case early:
		notes = append(notes, advice.New(fmt.Sprintf(
			"training stopped after round %d because too few nodes have budget_rounds left", j.Early)))
		longer = advice.New("submit a new job that has a higher budget_rounds and the setting start: ",
			spec.Model)
	}
	if trend == stopping.Improving && (j.Wakes > 0 || plateaued) ||
		trend == stopping.Unmeasured && !stops || trend == stopping.Settled {
		return notes
	}
	return append(notes, trend.Note(evidence, longer))
}

// changedNoWeight reports whether every training round produced the model that it started from.
func (j *Job) changedNoWeight() bool {
	rounds := j.trainingRounds()
	return len(rounds) > 0 &&
		!slices.ContainsFunc(rounds, func(r *Round) bool { return r.Next != r.Model })
}

// SchemaNotes returns a note for the user if nodes still serve a model that predates a change to
// the job's schema. The note prevents a misreading of the job's status, which counts the rows that
// do not fit the new schema. Those counts do not apply to the served model.
func (s *State) SchemaNotes(j *Job) []string {
	r, ok := s.Baseline(j.MustSpec())
	first := r
	for first.From > 0 && first.From < first.Version {
		first, _ = s.Release(r.Model, first.From)
	}
	if !ok || !j.hadOtherSchema(first.Version) || s.IsRecalled(r) {
		return nil
	}
	return []string{fmt.Sprintf("nodes serve release %d, which predates the update of the job's "+
		"schema; predictions use the old schema until a new run is released", r.Version)}
}

// Made returns the job's last release, whether or not it was published.
func (s *State) Made(j *Job) (Release, bool) {
	if j.Release == 0 {
		return Release{}, false
	}
	return s.Release(j.MustSpec().Model, j.Release)
}

// Result returns the version of the job's last release, or 0 if it has none or that release was not
// published. It also returns a text that explains the job's current state.
func (s *State) Result(j *Job) (published uint64, reason string) {
	if made, ok := s.Made(j); ok && made.Withheld() == "" {
		published = made.Version
	}
	return published, s.Why(j).String()
}

// Why returns the explanation of a job's current state, as text and as a machine-readable code. The
// text is the same as that of [State.Result]. Why returns nil if there is nothing to explain.
func (s *State) Why(j *Job) *reasons.Reason {
	own, release := s.reasonAfterRecall(j)
	made, ok := s.Made(j)
	if ok && made.Withheld() != "" && (j.State == JobFinished || j.Wakes > 0) {
		release = "nothing was published: " + made.Withheld()
	}
	var held *reasons.Reason
	if r, ok := s.HeldRelease(j); ok {
		held = r.WhyHeld()
		release = ""
	}
	return reasons.Join(own, held, reasons.Plain(release), reasons.Plain(s.restingUntil(j)),
		reasons.Plain(j.Halted))
}
