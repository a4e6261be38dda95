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

// Snapshot is the full content of a node's ledger, in the form that backups contain. Its maps and
// slices are shared, so code that changes a Snapshot must replace them rather than modify them in
// place.
type Snapshot struct {
	// Alone is the privacy budget spent in the worst case: only this node adds its share of the
	// noise, and the other nodes add none.
	Alone dp.Account `json:"alone"`
	// Honest is the privacy budget spent, assuming that the pinned peers add their share of the
	// noise.
	Honest      dp.Account            `json:"honest"`
	Jobs        map[string]JobAccount `json:"jobs,omitempty"`
	Unprotected []string              `json:"unprotected,omitempty"`
	Succession  SuccessionState       `json:"estate"`
}

// JobAccount records the privacy budget that a node has spent on one job, and the noised statistics
// that it computed for the job.
type JobAccount struct {
	protect.NoisedStats
	Model string `json:"model"`
	// User is the column that identifies users in a job with user-level privacy. It is empty if the
	// job protects individual rows, and for jobs from before protocol version 3.
	User   string `json:"user,omitempty"`
	Rounds int64  `json:"rounds,omitempty"` // number of training rounds charged
	// Days maps each day to the number of training rounds that have read that day's rows. It is
	// used for private jobs that read only recent days.
	Days dp.Counts `json:"days,omitzero"`
	// Entered counts, for each day, how often the rows of that day were used to compute noised
	// statistics.
	Entered dp.Counts `json:"entered,omitzero"`
}

// SuccessionState is the part of a ledger that tracks restores and retirement.
type SuccessionState struct {
	// Serial is incremented whenever the ledger changes, so that an outdated copy of the ledger can
	// be detected.
	Serial uint64 `json:"serial,omitempty"`
	Holds  []Hold `json:"holds,omitempty"`
	// Lifted lists the Hold entries that have ended because this node took over the privacy
	// spending of the rows' previous node. That node can no longer spend budget, so restoring its
	// backups again needs no new Hold.
	Lifted []Hold `json:"lifted,omitempty"`
	// Foreign lists the ended Hold entries for rows that came from another federation. This
	// federation's audit log does not show the privacy budget spent on those rows. If the ledger is
	// lost, these entries are therefore reinstated.
	Foreign []Hold `json:"foreign,omitempty"`
	// Entered lists the private jobs that used this node's rows on another machine, before the rows
	// were restored here. The list comes from the audit log. This node lacks the noised row counts of
	// those jobs, because only the other machine stored them.
	Entered []string `json:"entered,omitempty"`
	// Logged holds the privacy spending that the audit log records for the node's rows, by job
	// name.
	Logged map[string]protect.Spent `json:"logged,omitempty"`

	// Successor is the node that takes over this node's ledger. It is empty unless this node has
	// retired.
	Successor string `json:"successor,omitempty"`
	RetiredMS int64  `json:"retired_ms,omitempty"`
}

// A Hold blocks private jobs from using rows whose privacy spending is uncertain. For example,
// after rows are restored from a backup, the old machine may have spent more than the backup's
// ledger shows. The Hold treats the budget as exhausted for all rows that arrived up to and
// including a given day (Until).
type Hold struct {
	// Node and Key identify the node that had the rows before. They are empty if the backup
	// contained no ledger.
	Node  string `json:"node,omitempty"`
	Key   []byte `json:"key,omitempty"`
	Until dp.Day `json:"until"`
	// Quiet is true if no privacy budget appears to be at stake: neither the old nor the new
	// machine has a privacy policy, and the backup records no private job. If the audit log shows
	// no private job either, the Hold is lifted automatically.
	Quiet bool `json:"quiet,omitempty"`
	// Kept is true if the rows belonged to an earlier node in this directory, which left its rows
	// and ledger here when it left the federation. The ledger is then complete. The Hold lasts only
	// until the coordinators have recorded which node has the rows now.
	Kept bool `json:"kept,omitempty"`
	// Lost is true if the node's ledger was lost. The Hold then blocks all rows, including those
	// that arrive after Until.
	Lost bool `json:"lost,omitempty"`
	// Claim is a request to lift the Hold, encoded as an audit.Succeeded record. It asks the
	// coordinators to record this node as the successor of the node that had the rows before.
	Claim []byte `json:"claim,omitempty"`
	// Refused is the reason why the last request to lift the Hold was rejected.
	Refused string `json:"refused,omitempty"`
}

// RefusalReason explains why the node may not spend privacy budget on the rows of the given days.
// The first result is for the node owner, and the second is for the coordinators. It returns "" and
// nil if spending is allowed.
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

// HasProtectedRows reports whether a Hold still blocks any restored rows that need privacy
// protection. Rows need protection if they were covered by a privacy policy or used in a private
// job.
func (e SuccessionState) HasProtectedRows() bool {
	return slices.ContainsFunc(e.Holds, func(h Hold) bool { return !h.Quiet })
}

// findHold returns the index of the Hold whose node has the given public key, or -1 if there is
// none.
func findHold(holds []Hold, key []byte) int {
	return slices.IndexFunc(holds, func(h Hold) bool { return bytes.Equal(h.Key, key) })
}

// hold adds a Hold (h), which blocks private jobs from using rows that came from another node. It
// does nothing if this node has already taken over that node's privacy spending. If there is
// already a Hold for that node, the two are merged, and any pending request to lift the Hold is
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

// mergeMax merges another ledger for the same rows into b, keeping the higher value of each count.
// The result is an upper bound on the budget spent on any row. If only one of the ledgers covers a
// row, that ledger has all of the row's charges, so the bound still holds.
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

// covers reports whether b is at least as up to date as `earlier`, another snapshot of the same
// ledger. Both the serial number and the spending of b must be at least those of `earlier`.
func (b Snapshot) covers(earlier Snapshot) bool {
	same := func(a, e dp.Account) bool { return reflect.DeepEqual(a.Max(e), a.Max(a)) }
	return b.Succession.Serial >= earlier.Succession.Serial && same(b.Alone, earlier.Alone) &&
		same(b.Honest, earlier.Honest)
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
