package auditreport

import (
	"reflect"
	"slices"
	"time"

	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
)

// An update gives a job other terms, and officers go on deciding. A trace shows what held for the
// rounds that it lists.

// TracedTerms are rounds that a job had before an update, with the terms of that time.
type TracedTerms struct {
	Rounds []uint64         `json:"rounds"`
	Terms  *oversight.Terms `json:"terms"`
}

// Decision is an officer's approval or halt.
type Decision struct {
	Action  string    `json:"action"`
	Officer string    `json:"officer"`
	Time    time.Time `json:"time"`
	Reason  string    `json:"reason,omitempty"`
	Until   string    `json:"until,omitempty"` // last day of an approval
	// it came after the traced rounds, and after their release
	Later bool `json:"later,omitempty"`
	// it is an approval that signs other terms than those of the last traced round
	OtherTerms bool `json:"other_terms,omitempty"`

	record int
	terms  [32]byte // digest of those that it approves
}

// An attempt at a round has the terms under which it opened.
type attempt struct {
	round  uint64
	record int
	terms  *oversight.Terms
}

// addAttempt notes the terms of an attempt. Attempts share them while they stay the same.
func (tr *Tracer) addAttempt(record int, r *audit.RoundOpened) {
	a, before := attempt{r.Round, record, tr.termsInForce[r.Job].InForce()}, tr.attempts[r.Job]
	if n := len(before); n > 0 && reflect.DeepEqual(before[n-1].terms, a.terms) {
		a.terms = before[n-1].terms
	}
	tr.attempts[r.Job] = append(before, a)
}

// lastAttempts returns the last attempts at some closed rounds of a job. The numbers ascend.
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

// restrictTo keeps the terms and decisions that apply to the attempts. Decisions after both the
// record with number end and the last attempt are marked as later.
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
