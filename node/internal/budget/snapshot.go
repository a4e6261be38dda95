package budget

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"choir.example/internal/job/protect"
	"choir.example/internal/reasons"
	"choir.example/privacy/dp"
)

// Snapshot is all that a node's ledger holds, in the form in which backups carry it. Changes
// replace its maps and slices.
type Snapshot struct {
	Alone       dp.Account            `json:"alone"`  // against everybody
	Honest      dp.Account            `json:"honest"` // if pinned peers were honest
	Jobs        map[string]JobAccount `json:"jobs,omitempty"`
	Unprotected []string              `json:"unprotected,omitempty"`
	Succession  SuccessionState       `json:"estate"`
}

// JobAccount is what a node has paid in one job.
type JobAccount struct {
	protect.NoisedStats
	Model  string `json:"model"`
	User   string `json:"user,omitempty"`   // the job's unit; empty for rows, and before protocol 3
	Rounds int64  `json:"rounds,omitempty"` // trainings that were paid
	// of a job with a window: the trainings that the rows of each day have paid
	Days    dp.Counts `json:"days,omitzero"`
	Entered dp.Counts `json:"entered,omitzero"` // the same for its statistics
}

// SuccessionState is the part of a ledger that is about restores and retirement.
type SuccessionState struct {
	Serial uint64 `json:"serial,omitempty"` // counts the ledger's changes, to tell an older copy
	Holds  []Hold `json:"holds,omitempty"`
	Lifted []Hold `json:"lifted,omitempty"` // those whose node can spend no more
	// those that were lifted although the log does not know their node
	Foreign []Hold `json:"foreign,omitempty"`
	// jobs that the log says the rows have entered; only the old machine had their noised count
	Entered []string `json:"entered,omitempty"`
	// by the name of each job: what the log says the rows have paid in it
	Logged map[string]protect.Spent `json:"logged,omitempty"`

	Successor string `json:"successor,omitempty"` // set once the node has retired
	RetiredMS int64  `json:"retired_ms,omitempty"`
}

// A Hold makes all days up to one count as spent, because another machine may have spent more on
// their rows than the ledger knows.
type Hold struct {
	Node  string `json:"node,omitempty"` // empty, like Key, if the backup had no ledger
	Key   []byte `json:"key,omitempty"`
	Until dp.Day `json:"until"`
	// Quiet is set if neither machine has a policy and the backup knows no private job. Then it
	// suffices that the log shows none either.
	Quiet bool `json:"quiet,omitempty"`
	// Kept is set if the node has left this very directory. Then the ledger knows all that it spent,
	// and only the log must still learn who has the rows.
	Kept bool `json:"kept,omitempty"`
	// Lost is set if the node's ledger was lost. Then later days count as spent, too.
	Lost    bool   `json:"lost,omitempty"`
	Claim   []byte `json:"claim,omitempty"`   // audit.Succeeded, for the coordinators
	Refused string `json:"refused,omitempty"` // why the last claim has not lifted it
}

// RefusalReason says why the rows of some days may pay nothing: to the owner, and to coordinators.
// Both are empty if they may.
func (e SuccessionState) RefusalReason(days dp.Window) (text string, public *reasons.Reason) {
	if e.Successor != "" {
		return fmt.Sprintf("this node has passed its privacy ledger to %s, and takes part in no "+
			"private job", e.Successor), reasons.New(reasons.Retired)
	}
	if lost := e.loss(); lost != nil {
		return lost.Text, lost.Public
	}
	for _, h := range e.Holds {
		if days.From <= h.Until || days.From >= days.To {
			return fmt.Sprintf("its rows up to %v count as spent since a restore; choir node status "+
				"names the cure", h.Until), reasons.New(reasons.SpendingUnknown)
		}
	}
	return "", nil
}

// HasProtectedRows reports whether a hold says that the rows were protected.
func (e SuccessionState) HasProtectedRows() bool {
	return slices.ContainsFunc(e.Holds, func(h Hold) bool { return !h.Quiet })
}

// findHold returns the index of the hold of a key, or -1.
func findHold(holds []Hold, key []byte) int {
	return slices.IndexFunc(holds, func(h Hold) bool { return bytes.Equal(h.Key, key) })
}

// hold adds a hold, unless its node is known to spend no more. It keeps the owner's claim about a
// known node.
func (e *SuccessionState) hold(h Hold) {
	if h.Key != nil && findHold(e.Lifted, h.Key) >= 0 {
		return
	}
	if i := findHold(e.Holds, h.Key); i >= 0 {
		old := e.Holds[i]
		h.Until, h.Quiet = max(h.Until, old.Until), h.Quiet && old.Quiet
		h.Lost = old.Lost
		if h.Key != nil && h.Refused == "" {
			h.Claim, h.Refused = old.Claim, old.Refused
		}
	}
	e.put(h)
}

func (e *SuccessionState) put(h Hold) { e.Holds = append(withoutHold(e.Holds, h.Key), h) }

func withoutHold(holds []Hold, key []byte) []Hold {
	return slices.DeleteFunc(slices.Clone(holds), func(h Hold) bool { return bytes.Equal(h.Key, key) })
}

// mergeMax makes the ledger at least as high as another state of the same rows. Rows that the two
// do not share have paid only one of them, so the larger number bounds every row.
func (b *Snapshot) mergeMax(to Snapshot) {
	b.Alone, b.Honest = b.Alone.Max(to.Alone), b.Honest.Max(to.Honest)
	jobs := map[string]JobAccount{}
	maps.Copy(jobs, b.Jobs)
	for key, theirs := range to.Jobs {
		j, known := jobs[key]
		if !known || j.Units == 0 && j.Statistics == nil {
			j.NoisedStats = theirs.NoisedStats
		}
		j.Model, j.User = cmp.Or(j.Model, theirs.Model), cmp.Or(j.User, theirs.User)
		j.Rounds, j.Days = max(j.Rounds, theirs.Rounds), j.Days.Max(theirs.Days)
		j.Entered = j.Entered.Max(theirs.Entered)
		jobs[key] = j
	}
	b.Jobs, b.Unprotected = jobs, union(b.Unprotected, to.Unprotected)
	b.Succession.Entered = union(b.Succession.Entered, to.Succession.Entered)
	if len(to.Succession.Logged) > 0 {
		logged := maps.Clone(to.Succession.Logged)
		for job, own := range b.Succession.Logged {
			logged[job] = own.Max(logged[job])
		}
		b.Succession.Logged = logged
	}
}

// covers reports whether the ledger can be a later state of another.
func (b Snapshot) covers(earlier Snapshot) bool {
	same := func(a, e dp.Account) bool { return reflect.DeepEqual(a.Max(e), a.Max(a)) }
	return b.Succession.Serial >= earlier.Succession.Serial && same(b.Alone, earlier.Alone) &&
		same(b.Honest, earlier.Honest)
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
