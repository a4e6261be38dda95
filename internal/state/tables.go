package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/secagg"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Two jobs on the same table read the same rows. Subtracting one job's sums from the other's could
// therefore expose individual nodes. To prevent this, the state records for each table which nodes
// have sent unmasked reports, and which fixed sets have been summed. These records exist since
// protocol version 5, and are kept even after the jobs are deleted.

// TableReports records what the coordinators have seen of one table, across all jobs: which nodes
// sent unmasked values, and which fixed sets of nodes were summed. It is immutable once it is part
// of a State.
type TableReports struct {
	// Plain lists the nodes that have sent values without secure aggregation or noise. It is sorted
	// by name.
	Plain []string `json:",omitempty"`
	// Sets holds the fixed sets formed on this table, as lists of node names. A newer set replaces
	// any older set that shares a node with it.
	Sets [][]string `json:",omitempty"`
	// Columns lists the columns that the table's first job read.
	Columns []string `json:",omitempty"`
	// Copies holds the other tables that are assumed to have the same rows, each with the sets that
	// its jobs use. The assumption may be wrong, so no table's sets replace another's.
	Copies map[string][][]string `json:",omitempty"`
}

// tableKey returns the key in State.Tables for the rows that a job reads. This is normally the
// table's name. An external trainer with its own data has no table, so the key is then derived from
// the model's name. The key is stored in the state, so its format must not change.
func tableKey(s audit.Scope) string {
	if s.IsZero() || s.Question != "" {
		return ""
	}
	return cmp.Or(s.Table, "model "+s.Model)
}

// PlainReporters returns the nodes that have sent unprotected values about the table of job j, in
// any job, and those of LocalAmongOthers. Unprotected means without secure aggregation or noise. j
// may be nil.
func (s *State) PlainReporters(j *Job) map[string]bool {
	if j == nil {
		return nil
	}
	found := s.withSuccessions(s.Tables[j.Table].Plain)
	maps.Copy(found, s.LocalAmongOthers())
	return found
}

// withSuccessions returns the given nodes with their predecessors and successors, which have the
// same rows.
func (s *State) withSuccessions(nodes []string) map[string]bool {
	found := s.linkedBySuccession(nodes)
	for _, node := range nodes {
		found[node] = true
	}
	return found
}

// TableFor returns the value that Job.Table would get if the job were submitted now.
func (s *State) TableFor(c *choirv1.SubmitJob) string {
	return s.sharedTableKey(scopeOf(c, jobspec.Declare(c.Spec)))
}

// MaskedReporters returns the sorted nodes that have reported on a table only within masked sums,
// or that a masked job may invite at any moment.
func (s *State) MaskedReporters(key string) []string {
	table := s.Tables[key]
	nodes := slices.Concat(table.Sets...)
	for _, name := range slices.Sorted(maps.Keys(table.Copies)) {
		nodes = append(nodes, slices.Concat(table.Copies[name]...)...)
	}
	for _, j := range s.Jobs {
		if key != "" && j.Table == key && !j.Ended() && j.Declared().NeedsSets() {
			nodes = append(nodes, s.Eligible(j.MustSpec())...)
		}
	}
	slices.Sort(nodes)
	plain := s.withSuccessions(table.Plain)
	return slices.DeleteFunc(slices.Compact(nodes), func(node string) bool { return plain[node] })
}

// notePlainReports records that the given nodes have sent unprotected values about the job's table.
// It does nothing if the job is masked or private, or for devices, which form no sets.
func (t *transition) notePlainReports(j *Job, nodes []string) {
	if j.Table == "" || j.Declared().Guarded() || j.Declared().Devices {
		return
	}
	table := t.Tables[j.Table]
	isNew := func(node string) bool { _, ok := slices.BinarySearch(table.Plain, node); return !ok }
	if slices.ContainsFunc(nodes, isNew) {
		table.Plain = slices.Compact(slices.Sorted(slices.Values(slices.Concat(table.Plain, nodes))))
		t.Tables = put(t.Tables, j.Table, table)
	}
}

// shareSets records the fixed sets that a job has just formed, and copies them to the other masked
// jobs on the same table. If one of those jobs has an open round, it receives the sets when that
// round ends.
func (t *transition) shareSets(j *Job, formed [][]string) {
	if j.Table == "" || len(formed) == 0 || !j.Declared().NeedsSets() {
		return
	}
	t.noteSets(j, t.afterMoves(formed))
	for _, name := range slices.Sorted(maps.Keys(t.Jobs)) {
		if o := t.Jobs[name]; name != j.Name && o.Table == j.Table && o.Active() == nil {
			// The error is ignored because the name comes from t.Jobs, so the job exists.
			o, _ = t.editJob(name)
			t.inheritSets(o)
		}
	}
}

// noteSets adds fixed sets to a job's table, replacing any existing sets that overlap them.
func (t *transition) noteSets(j *Job, sets [][]string) {
	table := t.Tables[j.Table]
	if j.Copy == "" {
		table.Sets = append(disjointFrom(table.Sets, sets), sets...)
	} else {
		table.Copies = put(table.Copies, j.Copy,
			append(disjointFrom(table.Copies[j.Copy], sets), sets...))
	}
	t.Tables = put(t.Tables, j.Table, table)
}

// SetsFor returns the fixed sets of a job's own table, and those of its assumed copies that do not
// overlap them.
func (r TableReports) SetsFor(j *Job) [][]string {
	sets := slices.Clone(r.Copies[j.Copy])
	sets = append(sets, disjointFrom(r.Sets, sets)...)
	for _, name := range slices.Sorted(maps.Keys(r.Copies)) {
		sets = append(sets, disjointFrom(r.Copies[name], sets)...)
	}
	return sets
}

// inheritSets gives a masked job the fixed sets that other jobs have formed on the same table. It
// skips a set that shares a node with one of the job's own sets. It also skips the sets that an
// operator last dissolved for this job. It modifies j, which must not be shared with an earlier
// State.
func (t *transition) inheritSets(j *Job) {
	sets := t.Tables[j.Table].SetsFor(j)
	if len(sets) == 0 || !j.Declared().NeedsSets() {
		return
	}
	dissolved := (&Job{Fixed: j.Former}).setsByNode()
	inherited := slices.DeleteFunc(disjointFrom(sets, j.Fixed),
		func(set []string) bool { return slices.Equal(dissolved[set[0]], set) })
	j.Fixed = append(slices.Clip(j.Fixed), inherited...)
	if len(t.Tables[j.Table].Copies) > 0 { // the sets may come from another table
		t.noteSets(j, inherited)
	}
}

// WhySetsUnfit returns the reason why a job's fixed sets are unsafe, or "" if they are safe. A job
// with unsafe sets cannot open a round until an operator runs choir job regroup.
//
// A set that was copied from another job may be too small for this job's settings. A set is also
// unsafe if all but a few of its members have sent unmasked reports. Subtracting those reports from
// the set's sum would expose the remaining members.
func (s *State) WhySetsUnfit(j *Job) string {
	if len(j.Fixed) == 0 || j.Table == "" || !j.Declared().NeedsSets() {
		return ""
	}
	plain, smallest := s.PlainReporters(j), j.SmallestSet()
	for _, set := range j.Fixed {
		hidden := slices.DeleteFunc(slices.Clone(set), func(node string) bool { return plain[node] })
		switch {
		case len(set) < smallest:
			return fmt.Sprintf("the job's secure aggregation settings require fixed sets of at least %d "+
				"nodes, but another job on the same table has formed smaller ones", smallest)
		case len(hidden) > 0 && len(hidden) < smallest:
			return fmt.Sprintf("a fixed set would expose the data of %s, because the set's other members "+
				"have sent unmasked reports on the same rows%s", strings.Join(hidden, ", "),
				s.OrAreLocal())
		}
	}
	return ""
}

// disjointFrom filters the first list of node sets. It keeps only the sets that share no node with
// any set in the second list.
func disjointFrom(sets, others [][]string) [][]string {
	taken := map[string]bool{}
	for _, node := range slices.Concat(others...) {
		taken[node] = true
	}
	return slices.DeleteFunc(slices.Clone(sets), func(set []string) bool {
		return slices.ContainsFunc(set, func(node string) bool { return taken[node] })
	})
}

// AwaitsSets reports whether a job must wait before it opens a round with the given nodes. It must
// wait while another job on the same table has an open round that may put one of these nodes into a
// new fixed set. Otherwise the two jobs could form overlapping sets. nodes must be sorted.
func (s *State) AwaitsSets(j *Job, nodes []string) bool {
	if j.Table == "" || !j.Declared().NeedsSets() {
		return false
	}
	for _, o := range s.Jobs {
		r := o.Active()
		if r == nil || r.Phase == PhaseCharged || o.Table != j.Table || !o.Declared().NeedsSets() {
			continue
		}
		own, theirs := j.withoutSet(nodes), s.afterMoves([][]string{o.withoutSet(r.Cohort)})[0]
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

// indexTables fills in State.Tables and each job's Table from the audit log when protocol version 5
// is adopted. The result may be incomplete: jobs from before protocol version 3 have no table in
// their terms, and the fixed sets of deleted jobs are not recovered.
func (t *transition) indexTables() {
	terms, pending := map[string]*audit.JobTerms{}, map[string]*audit.JobTerms{}
	// `plain` maps each table to the nodes that have sent values without secure aggregation or
	// noise.
	plain := map[string]map[string]bool{}
	for i := range t.Log.Size() {
		// The error is ignored because Apply itself encoded the record.
		record, _ := audit.Decode(t.Log.Record(i))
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
		// The error is ignored because the name comes from t.Jobs, so the job exists.
		j, _ := t.editJob(name)
		j.Table = tableKey(terms[name].Scope)
		t.noteColumns(j.Table, terms[name].Scope.Columns)
		if j.Table != "" && len(j.Fixed) > 0 && j.Declared().NeedsSets() {
			t.noteSets(j, j.Fixed)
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

// indexJob records in j.Table which table a new job reads, and copies that table's fixed sets to
// the job.
func (t *transition) indexJob(j *Job, scope audit.Scope) {
	if protocol.TableHistory.In(t.Speaks()) {
		j.Table = t.sharedTableKey(scope)
		if own := tableKey(scope); own != j.Table {
			j.Copy = own
			t.noteCopy(j.Table, own)
		}
		t.noteColumns(j.Table, scope.Columns)
		t.inheritSets(j)
	}
}

// sharedTableKey is like tableKey, but gives a new table the key of an earlier one with mostly the
// same columns. One export can feed a table for each label, and their sums are then over the same
// rows.
func (s *State) sharedTableKey(scope audit.Scope) string {
	own, keys := tableKey(scope), slices.Sorted(maps.Keys(s.Tables))
	if own == "" {
		return ""
	}
	for _, key := range keys {
		if _, isCopy := s.Tables[key].Copies[own]; isCopy || key == own {
			return key
		}
	}
	for _, key := range keys {
		table := s.Tables[key]
		common := slices.DeleteFunc(slices.Clone(scope.Columns),
			func(name string) bool { return !slices.Contains(table.Columns, name) })
		if 2*len(common) > min(len(scope.Columns), len(table.Columns)) {
			return key
		}
	}
	return own
}

// noteCopy records that the table `name` is assumed to have the rows of the table `key`.
func (t *transition) noteCopy(key, name string) {
	table := t.Tables[key]
	if _, known := table.Copies[name]; !known {
		table.Copies = put(table.Copies, name, nil)
		t.Tables = put(t.Tables, key, table)
	}
}

// noteColumns records a table's columns, unless they are known.
func (t *transition) noteColumns(key string, columns []string) {
	if table := t.Tables[key]; key != "" && len(table.Columns) == 0 && len(columns) > 0 {
		table.Columns = columns
		t.Tables = put(t.Tables, key, table)
	}
}
