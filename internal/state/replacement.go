package state

import (
	"cmp"
	"maps"
	"slices"

	"choir.example/privacy/audit"
)

// Replacement records that a moved node's successor has taken its place in fixed sets. The set's
// sums still cover the same rows, so no regrouping is needed.
type Replacement struct {
	From, Node string
	Leaf       uint64 // position of the audit.KeyReplaced record
	// Index is the Raft index of the succession. Unlike Leaf, it is not reused after a restore.
	Index uint64
}

// replaceKey records an encoded audit.KeyReplaced, just before its succession. If the successor may
// not take the old node's place, it does nothing, and masked jobs need a regrouping.
func (t *transition) replaceKey(s audit.Succession, encoded []byte) {
	record, _ := audit.Decode(encoded)
	r, ok := record.(*audit.KeyReplaced)
	if !ok || s != (audit.Succession{Node: r.Node, From: r.From, Basis: audit.BasisFinal}) ||
		r.Check(t.Cluster, t.keyOf) != nil || t.hasOwnPlace(r.Node) {
		return
	}
	t.record(r)
	t.Replacements = append(slices.Clip(t.Replacements),
		Replacement{From: r.From, Node: r.Node, Leaf: t.Log.Size() - 1, Index: t.index})
	for _, key := range slices.Sorted(maps.Keys(t.Tables)) {
		table := t.Tables[key]
		table.Sets = t.afterMoves(table.Sets)
		for _, name := range slices.Sorted(maps.Keys(table.Copies)) {
			table.Copies = put(table.Copies, name, t.afterMoves(table.Copies[name]))
		}
		t.Tables = put(t.Tables, key, table)
	}
	for _, name := range slices.Sorted(maps.Keys(t.Jobs)) {
		if t.Jobs[name].Active() == nil {
			j, _ := t.editJob(name) // the job exists
			t.followMoves(j)
		}
	}
}

// hasOwnPlace reports whether a node is in a fixed set, or may enter one when an open round ends.
// It then cannot take another node's place too, because the sets would overlap.
func (s *State) hasOwnPlace(node string) bool {
	has := func(sets ...[]string) bool {
		return slices.Contains(slices.Concat(s.afterMoves(sets)...), node)
	}
	for _, j := range s.Jobs {
		r := j.Active()
		if has(j.Fixed...) || has(j.Former...) || r != nil && r.Masks != nil && has(r.Cohort) {
			return true
		}
	}
	for _, table := range s.Tables {
		copies := slices.Concat(slices.Collect(maps.Values(table.Copies))...)
		if has(table.Sets...) || has(copies...) {
			return true
		}
	}
	return false
}

// followMoves puts successors in the place of their predecessors. j must be a copy that editJob
// returned, and have no open round, which would still use the old names.
func (s *State) followMoves(j *Job) {
	before := j.Fixed
	j.Fixed, j.Former = s.afterMoves(j.Fixed), s.afterMoves(j.Former)
	for i, set := range before {
		if loss, ok := j.Best.Sets[set[0]]; ok && j.Fixed[i][0] != set[0] {
			j.Best.Sets = put(without(j.Best.Sets, set[0]), j.Fixed[i][0], loss)
		}
	}
}

// afterMoves returns the sets with each moved node replaced by its latest successor.
func (s *State) afterMoves(sets [][]string) [][]string {
	if len(s.Replacements) == 0 || len(sets) == 0 {
		return sets
	}
	latest := map[string]string{}
	for _, r := range slices.Backward(s.Replacements) {
		latest[r.From] = cmp.Or(latest[r.Node], r.Node)
	}
	renamed := make([][]string, len(sets))
	for i, set := range sets {
		for _, node := range set {
			renamed[i] = append(renamed[i], cmp.Or(latest[node], node))
		}
		slices.Sort(renamed[i])
	}
	return renamed
}
