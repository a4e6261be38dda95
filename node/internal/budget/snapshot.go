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

// Snapshot is the full content of a node's ledger, in the form that backups contain. Changes
// replace its maps and slices rather than modify them in place.
type Snapshot struct {
	Alone       dp.Account            `json:"alone"`  // worst case: no peer is trusted
	Honest      dp.Account            `json:"honest"` // assuming that pinned peers are honest
	Jobs        map[string]JobAccount `json:"jobs,omitempty"`
	Unprotected []string              `json:"unprotected,omitempty"`
	Succession  SuccessionState       `json:"estate"`
}

// JobAccount records a node's noised statistics and charges for one job.
type JobAccount struct {
	protect.NoisedStats
	Model string `json:"model"`
	// User is the job's user column. It is empty if the job protects individual rows, and for jobs
	// from before protocol version 3.
	User   string `json:"user,omitempty"`
	Rounds int64  `json:"rounds,omitempty"` // number of training rounds charged
	// Days counts the training rounds charged to each day, for a job with a window.
	Days    dp.Counts `json:"days,omitzero"`
	Entered dp.Counts `json:"entered,omitzero"` // like Days, for noised statistics
}

// SuccessionState is the part of a ledger that tracks restores and retirement.
type SuccessionState struct {
	Serial uint64 `json:"serial,omitempty"` // incremented on each change, to detect older copies
	Holds  []Hold `json:"holds,omitempty"`
	// former holds; the nodes that they name can no longer spend budget
	Lifted []Hold `json:"lifted,omitempty"`
	// Foreign lists the holds on rows that came from another federation. They were lifted even
	// though this federation's audit log has no record of their node.
	Foreign []Hold `json:"foreign,omitempty"`
	// Entered lists the jobs that used the rows according to the audit log. Only the old machine
	// had the noised row counts of these jobs.
	Entered []string `json:"entered,omitempty"`
	// Logged maps job names to what the rows have spent in each job according to the audit log.
	Logged map[string]protect.Spent `json:"logged,omitempty"`

	Successor string `json:"successor,omitempty"` // set once the node has retired
	RetiredMS int64  `json:"retired_ms,omitempty"`
}

// A Hold treats the budget of all days up to and including Until as exhausted, because another
// machine may have spent more on those days' rows than this ledger records.
type Hold struct {
	Node  string `json:"node,omitempty"` // Node and Key are empty if the backup had no ledger
	Key   []byte `json:"key,omitempty"`
	Until dp.Day `json:"until"`
	// Quiet is true if neither machine has a privacy policy and the backup records no private job.
	// Such a hold is lifted automatically if the audit log shows no private job either.
	Quiet bool `json:"quiet,omitempty"`
	// Kept is true if the node named in the hold left the federation and kept its rows in this same
	// directory. The ledger is then complete, and the audit log only needs to record which node has
	// the rows now.
	Kept bool `json:"kept,omitempty"`
	// Lost is true if the node's ledger was lost. The hold then also covers the days after Until.
	Lost    bool   `json:"lost,omitempty"`
	Claim   []byte `json:"claim,omitempty"`   // encoded audit.Succeeded, to send to the coordinators
	Refused string `json:"refused,omitempty"` // why the last claim was rejected
}

// RefusalReason explains why the given days cannot be charged. The first result is for the node
// owner, and the second is for the coordinators. It returns "" and nil if the days can be charged.
func (e SuccessionState) RefusalReason(days dp.Window) (text string, public *reasons.Reason) {
	if e.Successor != "" {
		return fmt.Sprintf("this node has transferred its privacy ledger to %s, so it declines all "+
			"private jobs", e.Successor), reasons.New(reasons.Retired)
	}
	if lost := e.loss(); lost != nil {
		return lost.Text, lost.Public
	}
	for _, h := range e.Holds {
		if days.From <= h.Until || days.From >= days.To {
			return fmt.Sprintf("rows were restored from a backup, so the privacy budget of the rows up to "+
				"%v counts as spent; run choir node status to see the fix",
				h.Until), reasons.New(reasons.SpendingUnknown)
		}
	}
	return "", nil
}

// HasProtectedRows reports whether any hold is on rows that were covered by a privacy policy or
// used in a private job.
func (e SuccessionState) HasProtectedRows() bool {
	return slices.ContainsFunc(e.Holds, func(h Hold) bool { return !h.Quiet })
}

// findHold returns the index of the hold for the given node key, or -1 if there is none.
func findHold(holds []Hold, key []byte) int {
	return slices.IndexFunc(holds, func(h Hold) bool { return bytes.Equal(h.Key, key) })
}

// hold adds h to the holds, unless the node that h names is known to be unable to spend more
// budget. If a hold for the same node exists, the two are merged and the node owner's claim is
// kept.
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

// mergeMax raises each count in b to at least its value in another ledger of the same rows. A row
// that is in only one of the ledgers was charged only there, so the maximum is an upper bound for
// every row.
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

// covers reports whether b could have developed from the earlier snapshot, that is, whether its
// serial number and its spending are at least as high.
func (b Snapshot) covers(earlier Snapshot) bool {
	same := func(a, e dp.Account) bool { return reflect.DeepEqual(a.Max(e), a.Max(a)) }
	return b.Succession.Serial >= earlier.Succession.Serial && same(b.Alone, earlier.Alone) &&
		same(b.Honest, earlier.Honest)
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
