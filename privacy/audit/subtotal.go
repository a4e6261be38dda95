package audit

import "slices"

// kindSumAdded is the kind of SumAdded records.
const kindSumAdded Kind = 85

// SumAdded precedes RoundClosed in the statistics and evaluation rounds of a masked device job. Few
// devices are online together, so such a round adds up the sums of several attempts. Each device
// ensures that it adds a row to only one of them.
type SumAdded struct {
	Job     string
	Round   uint64
	Attempt uint32
	// Earlier is the number of updates in the earlier attempts to which this attempt's sum is added.
	Earlier uint64
	// Partial is true if the attempt closes without a result, and another attempt follows.
	Partial bool
}

// Kind returns kindSumAdded.
func (*SumAdded) Kind() Kind { return kindSumAdded }

func (r *SumAdded) visit(v visitor) {
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	v.uint(&r.Earlier)
	v.bool(&r.Partial)
}

// usesRowsOnce reports whether the job's last round may be unmasked in several attempts.
func (j *jobHistory) usesRowsOnce() bool {
	return j.last.masks != nil && j.terms.forDevices() && !j.terms.Protects() &&
		j.last.RoundKind != roundTraining
}

// addSum checks that a total covers only attempts at one round, with the same candidate models.
func (h *history) addSum(r *SumAdded) error {
	j, a, err := h.findMaskedAttempt(r, r.Job, r.Round, r.Attempt, phaseCharged, stepCounted)
	if err != nil {
		return err
	}
	switch before := j.partial; {
	case !j.usesRowsOnce() || a.added != nil:
		return a.errorf(r, "the round does not add up several attempts, or the record is repeated")
	case r.Earlier == 0:
	case before == nil || before.Round != a.Round || !slices.Equal(before.Candidates, a.Candidates):
		return a.errorf(r, "no earlier attempt at the round has a sum for the same models")
	case r.Earlier != before.added.Earlier+uint64(before.count):
		return a.errorf(r, "the earlier attempts did not count %d updates", r.Earlier)
	}
	a.added = r
	return nil
}

// closePartial ends an attempt whose sum is kept for the round's next attempt.
func (j *jobHistory) closePartial(r *RoundClosed) error {
	a := j.last
	if *r != (RoundClosed{Job: r.Job, Round: r.Round, Attempt: r.Attempt, Count: r.Count,
		Weight: r.Weight, Sum: r.Sum}) {
		return a.errorf(r, "the record has results, although the round's sum is incomplete")
	}
	a.phase, j.partial, j.unmasked = phaseOver, a, false
	return nil
}
