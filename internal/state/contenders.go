package state

import (
	"slices"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// Apply checks each release against these functions, also in old logs, so a change needs a protocol
// feature. Only the choice between the contenders is the leader's.

// Contender is a model that a job may release after its evaluation round.
type Contender struct {
	Round    uint64 // training round that produced the model
	Variants []Digest
	First    int // index of Variants[0] in Round.Candidates
}

// Contenders returns the job's closed evaluation round, or nil, and the models that the job may
// release: that of the last training round and, if the job releases its best round, that round's.
func (j *Job) Contenders(spec *choirv1.JobSpec) (*Round, []Contender) {
	r := j.Closed(spec.Rounds + 1)
	if r == nil {
		return nil, nil
	}
	// The candidates are the variants of the last round's model, those of the best round's model,
	// and the served model.
	ids := r.Candidates
	if j.endsWithServed(r) {
		ids = ids[:len(ids)-1]
	}
	at := slices.Index(ids, j.Best.Model)
	if !jobspec.ReleasesBest(spec) || at <= 0 {
		return r, []Contender{{j.Trained, ids, 0}}
	}
	return r, []Contender{{j.Trained, ids[:at], 0}, {j.Best.Round, ids[at:], at}}
}

// endsWithServed reports whether the last candidate of an evaluation round is only there for
// comparison.
func (j *Job) endsWithServed(r *Round) bool {
	last := len(r.Candidates) - 1
	return r.HasRival || last > 0 && r.Candidates[last] == j.Served
}

// winner returns the contender that the leader has chosen, given the round that produced it.
func (s *State) winner(j *Job, spec *choirv1.JobSpec, round uint64) (Contender, bool) {
	if !protocol.LeaderDecisions.In(s.Speaks()) {
		return j.LegacyWinner(spec)
	}
	_, all := j.Contenders(spec)
	for _, c := range all {
		if c.Round == round {
			return c, true
		}
	}
	return Contender{}, false
}

// releasableModel returns the float32 model that the given training round produced. It returns
// false if the job may not release that model. A job may release the model of its last round and,
// if so configured, that of its best round.
func (j *Job) releasableModel(spec *choirv1.JobSpec, round uint64) (model Digest, ok bool) {
	switch {
	case j.IsBacktesting():
	case round == j.Trained:
		return j.Model, true
	case round == j.Best.Round && round > 0 && jobspec.ReleasesBest(spec):
		return j.Best.Model, true
	}
	return Digest{}, false
}
