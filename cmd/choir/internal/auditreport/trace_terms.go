package auditreport

import (
	"reflect"
	"slices"
	"time"

	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
)

// After a round has run, a job's terms can still change, and officers can approve or halt the job.
// A trace therefore shows the terms and decisions that applied when its rounds ran, rather than the
// latest ones.

// TracedTerms holds an earlier version of a job's terms, and lists the rounds that ran under it.
type TracedTerms struct {
	Rounds []uint64         `json:"rounds"`
	Terms  *oversight.Terms `json:"terms"`
}

// Decision is an officer's decision to approve or halt a job.
type Decision struct {
	Action  string    `json:"action"`
	Officer string    `json:"officer"`
	Time    time.Time `json:"time"`
	Reason  string    `json:"reason,omitempty"`
	Until   string    `json:"until,omitempty"` // last day on which an approval is valid
	// Later is true if the officer made the decision after all the rounds in the trace. In the
	// trace of a release, the decision must also have come after the release.
	Later bool `json:"later,omitempty"`
	// OtherTerms is true if the officer approved a different version of the job terms from the one
	// that was in force in the trace's last round.
	OtherTerms bool `json:"other_terms,omitempty"`

	record int
	terms  [32]byte // digest of the approved terms
}

// attempt is one attempt at a round, with the job terms in force when it opened.
type attempt struct {
	round  uint64
	record int
	terms  *oversight.Terms
}

// addAttempt records an attempt at a round, with the job terms that were in force. If the terms
// have not changed since the previous attempt, both attempts point to the same copy.
func (tr *Tracer) addAttempt(record int, r *audit.RoundOpened) {
	a, before := attempt{r.Round, record, tr.termsInForce[r.Job].InForce()}, tr.attempts[r.Job]
	if n := len(before); n > 0 && reflect.DeepEqual(before[n-1].terms, a.terms) {
		a.terms = before[n-1].terms
	}
	tr.attempts[r.Job] = append(before, a)
}

// lastAttempts returns the final attempt at each of the given rounds of a job. The rounds must have
// finished, and must be listed in ascending order.
func (tr *Tracer) lastAttempts(job string, rounds []uint64) (last []attempt) {
	for _, a := range tr.attempts[job] {
		if _, wanted := slices.BinarySearch(rounds, a.round); !wanted {
			continue
		}
		if n := len(last); n > 0 && last[n-1].round == a.round {
			last = last[:n-1]
		}
		last = append(last, a)
	}
	return last
}

// restrictTo keeps only the job terms and officers' decisions that are relevant to the given
// attempts. It also sets Decision.Later for each decision that follows both the last attempt and
// audit record number `end`. To trace a release, pass the index of the release's record as `end`.
func (j *JobTrace) restrictTo(attempts []attempt, end int) {
	if len(attempts) == 0 {
		return
	}
	last := attempts[len(attempts)-1]
	j.Terms, end = last.terms, max(end, last.record)
	for _, a := range attempts {
		if a.terms == nil || a.terms.Updates == j.Terms.Updates {
			break
		}
		if n := len(j.Earlier); n == 0 || j.Earlier[n-1].Terms.Updates != a.terms.Updates {
			j.Earlier = append(j.Earlier, TracedTerms{})
		}
		e := &j.Earlier[len(j.Earlier)-1]
		e.Terms, e.Rounds = a.terms, slices.Compact(append(e.Rounds, a.round))
	}
	for i, d := range j.Decisions {
		j.Decisions[i].Later = d.record > end
		j.Decisions[i].OtherTerms = d.Action == audit.DecideApprove && d.terms != j.Terms.Digest()
	}
	j.Decisions = slices.DeleteFunc(j.Decisions,
		func(d Decision) bool { return d.Later && d.OtherTerms })
}
