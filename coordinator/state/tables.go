package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	"choir.example/privacy/secagg"
)

// Two jobs on one table read the same rows, so the sums of one can be subtracted from those of the
// other. From protocol V5 on, the state therefore remembers for each table which nodes have sent
// plain reports, and which fixed sets have been summed. Both outlive the jobs.

// TableReports says in what form nodes have reported on one table. It never changes once it is in a
// state.
type TableReports struct {
	Plain []string   `json:",omitempty"` // sorted nodes that were in a round without masks or noise
	Sets  [][]string `json:",omitempty"` // the latest fixed set of each node that has one
}

// tableKey names the rows that a job reads: its table, or its model if a trainer has its own data.
func tableKey(s audit.Scope) string {
	if s.IsZero() || s.Question != "" {
		return ""
	}
	return cmp.Or(s.Table, "model "+s.Model)
}

// PlainReporters returns the nodes whose rows of a job's table have been reported without masks,
// also by a predecessor. j may be nil.
func (s *State) PlainReporters(j *Job) map[string]bool {
	if j == nil {
		return nil
	}
	nodes := s.Tables[j.Table].Plain
	found := s.linkedBySuccession(nodes)
	for _, node := range nodes {
		found[node] = true
	}
	return found
}

// notePlainReports records that coordinators may read the reports of some nodes, if the job is
// neither masked nor private.
func (t *transition) notePlainReports(j *Job, nodes []string) {
	if j.Table == "" || j.Declared().Guarded() {
		return
	}
	table := t.Tables[j.Table]
	isNew := func(node string) bool { _, ok := slices.BinarySearch(table.Plain, node); return !ok }
	if slices.ContainsFunc(nodes, isNew) {
		table.Plain = slices.Compact(slices.Sorted(slices.Values(slices.Concat(table.Plain, nodes))))
		t.Tables = put(t.Tables, j.Table, table)
	}
}

// shareSets records the sets that a job has just formed, and gives them to the other masked jobs on
// its table. A job with an open round gets them when that round ends.
func (t *transition) shareSets(j *Job, formed [][]string) {
	if j.Table == "" || len(formed) == 0 || !j.Declared().NeedsSets() {
		return
	}
	t.noteSets(j.Table, formed)
	for _, name := range slices.Sorted(maps.Keys(t.Jobs)) {
		if o := t.Jobs[name]; name != j.Name && o.Table == j.Table && o.Active() == nil {
			o, _ = t.editJob(name) // it exists
			t.inheritSets(o)
		}
	}
}

// noteSets adds sets to a table, in place of those that they overlap.
func (t *transition) noteSets(key string, sets [][]string) {
	table := t.Tables[key]
	table.Sets = append(disjointFrom(table.Sets, sets), sets...)
	t.Tables = put(t.Tables, key, table)
}

// inheritSets gives a masked job the sets of its table, except for nodes that have a set in the
// job, and for the sets that its last regrouping has dissolved. The job must be the transition's
// own copy.
func (t *transition) inheritSets(j *Job) {
	sets := t.Tables[j.Table].Sets
	if len(sets) == 0 || !j.Declared().NeedsSets() {
		return
	}
	dissolved := (&Job{Fixed: j.Former}).setsByNode()
	j.Fixed = append(slices.Clip(j.Fixed), slices.DeleteFunc(disjointFrom(sets, j.Fixed),
		func(set []string) bool { return slices.Equal(dissolved[set[0]], set) })...)
}

// WhySetsUnfit says why a job opens no round until it is regrouped, and is empty if its sets are
// fit. They may be too small if they come from another job. And a set exposes members that have
// sent no plain reports, if these are too few since the others have.
func (s *State) WhySetsUnfit(j *Job) string {
	if len(j.Fixed) == 0 || j.Table == "" || !j.Declared().NeedsSets() {
		return ""
	}
	plain, smallest := s.PlainReporters(j), j.SmallestSet()
	for _, set := range j.Fixed {
		hidden := slices.DeleteFunc(slices.Clone(set), func(node string) bool { return plain[node] })
		switch {
		case len(set) < smallest:
			return fmt.Sprintf("its thresholds need fixed sets of %d nodes, and another job on its "+
				"table has formed smaller ones", smallest)
		case len(hidden) > 0 && len(hidden) < smallest:
			return fmt.Sprintf("its fixed set would expose %s, because the other members have sent "+
				"plain reports of the same rows", strings.Join(hidden, ", "))
		}
	}
	return ""
}

// disjointFrom returns the sets that share no node with any of the others.
func disjointFrom(sets, others [][]string) [][]string {
	taken := map[string]bool{}
	for _, node := range slices.Concat(others...) {
		taken[node] = true
	}
	return slices.DeleteFunc(slices.Clone(sets), func(set []string) bool {
		return slices.ContainsFunc(set, func(node string) bool { return taken[node] })
	})
}

// AwaitsSets reports whether a round with these sorted nodes must wait, because the open round of
// another job on the same table may put one of them into a new set.
func (s *State) AwaitsSets(j *Job, nodes []string) bool {
	if j.Table == "" || !j.Declared().NeedsSets() {
		return false
	}
	for _, o := range s.Jobs {
		r := o.Active()
		if r == nil || r.Phase == PhaseCharged || o.Table != j.Table || !o.Declared().NeedsSets() {
			continue
		}
		own, theirs := j.withoutSet(nodes), o.withoutSet(r.Cohort)
		shared := func(node string) bool { _, ok := slices.BinarySearch(own, node); return ok }
		if min(len(own), len(theirs)) >= secagg.MinGroup && slices.ContainsFunc(theirs, shared) {
			return true
		}
	}
	return false
}

func (j *Job) withoutSet(nodes []string) []string {
	sets := j.setsByNode()
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return sets[node] != nil })
}

// indexTables fills Tables and each job's Table from the audit log, when protocol V5 is adopted.
// Jobs from before protocol V3 name no table, and the sets of deleted jobs are not recovered.
func (t *transition) indexTables() {
	terms, pending := map[string]*audit.JobTerms{}, map[string]*audit.JobTerms{}
	plain := map[string]map[string]bool{} // by table
	for i := range t.Log.Size() {
		record, _ := audit.Decode(t.Log.Record(i)) // Apply has encoded it
		switch r := record.(type) {
		case *audit.JobTerms:
			terms[r.Job] = r
		case *audit.JobUpdated:
			pending[r.Terms.Job] = &r.Terms
		case *audit.UpdateSettled:
			if !r.Withdrawn {
				terms[r.Job] = pending[r.Job]
			}
		case *audit.BatchAccepted:
			notePlainBatch(plain, terms[r.Job], r)
		}
	}
	for key, nodes := range plain {
		t.Tables = put(t.Tables, key, TableReports{Plain: slices.Sorted(maps.Keys(nodes))})
	}
	for _, name := range slices.Sorted(maps.Keys(t.Jobs)) {
		if terms[name] == nil {
			continue
		}
		j, _ := t.editJob(name) // it exists
		j.Table = tableKey(terms[name].Scope)
		if j.Table != "" && len(j.Fixed) > 0 && j.Declared().NeedsSets() {
			t.noteSets(j.Table, j.Fixed)
		}
	}
}

func notePlainBatch(plain map[string]map[string]bool, terms *audit.JobTerms, b *audit.BatchAccepted) {
	if terms == nil || terms.Protects() || terms.Masks != (audit.Masks{}) {
		return
	}
	key := tableKey(terms.Scope)
	if key == "" {
		return
	}
	if plain[key] == nil {
		plain[key] = map[string]bool{}
	}
	for _, a := range b.Accepted {
		plain[key][a.Node] = true
	}
}

// indexJob gives a new job its table, and that table's sets.
func (t *transition) indexJob(j *Job, scope audit.Scope) {
	if protocol.TableHistory.In(t.Speaks()) {
		j.Table = tableKey(scope)
		t.inheritSets(j)
	}
}
