package consolepages

import (
	"bytes"
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"choir.example/internal/present/groups"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
)

// maskingOf describes the secure aggregation groups of an attempt. It returns nil for an unmasked
// attempt.
func maskingOf(r *state.Round) *groups.Attempt {
	if r.Masks == nil {
		return nil
	}
	a := &groups.Attempt{Void: r.Masks.Void}
	if !r.Over() {
		a.Step = groups.Step(r.Masks.Step)
	}
	for _, g := range r.Masks.Groups {
		a.Groups = append(a.Groups, groups.Group{Threshold: g.Threshold, HideAmong: g.HideAmong,
			Colluders: g.Colluders, Members: g.Size, Sharers: uint32(bits.OnesCount64(g.Sharers)),
			Survivors: uint32(bits.OnesCount64(g.Survivors)), Counted: g.Counted})
	}
	return a
}

// groupsBody is the data for the table of secure aggregation groups on a run's page. It describes
// the latest attempt in which groups were formed.
type groupsBody struct {
	Round uint64
	Open  bool
	Rows  []groupRow
	More  int // number of groups that are not shown
}

type groupRow struct {
	groups.Group
	Number  int
	Missing string // names of the members that have no accepted update
}

// shownGroups is the maximum number of rows in the table of groups.
const shownGroups = 20

// latestGroups returns the groups of the latest attempt that formed groups, or nil if there is
// none. Groups with the most missing members come first.
func latestGroups(attempts []*state.Round) *groupsBody {
	for _, r := range slices.Backward(attempts) {
		a := maskingOf(r)
		if a == nil || len(a.Groups) == 0 {
			continue
		}
		b := &groupsBody{Round: r.Number, Open: !r.Over(), More: max(len(a.Groups)-shownGroups, 0)}
		for i, g := range r.Masks.Groups {
			b.Rows = append(b.Rows,
				groupRow{a.Groups[i], i + 1, strings.Join(groups.Names(g.Members, ^g.Survivors), ", ")})
		}
		lacks := func(g groupRow) int { return int(g.Members - g.Survivors) }
		slices.SortStableFunc(b.Rows, func(x, y groupRow) int { return lacks(y) - lacks(x) })
		b.Rows = b.Rows[:len(b.Rows)-b.More]
		return b
	}
	return nil
}

// policyOf describes the officers' policy. It returns "" if no policy has been set.
func policyOf(p state.Policy) string {
	if p == (state.Policy{}) {
		return ""
	}
	d := audit.Decision{Required: p.Required, Epsilon: p.Epsilon, Delta: p.Delta, Masks: p.Masks}
	return d.Policy()
}

// summarizeMaskedRecord summarises an audit record that is specific to masked rounds. It returns ""
// for other records.
func summarizeMaskedRecord(rec audit.Record) string {
	switch r := rec.(type) {
	case *audit.GroupsFixed:
		return plural(len(r.Groups), "group", "groups")
	case *audit.SharersFixed:
		return plural(sizeOf(r.Sharers), "sharer", "sharers")
	case *audit.GroupsConfirmed:
		return plural(sizeOf(r.Survivors), "survivor", "survivors")
	case *audit.GroupsCounted:
		return plural(len(r.Groups), "group", "groups")
	}
	return ""
}

func sizeOf(sets []uint64) (n int) {
	for _, set := range sets {
		n += bits.OnesCount64(set)
	}
	return n
}

// namesByGroup returns a table of the node names in an audit record of a masked round. It must look
// up the names, because such a record identifies nodes only by their position in a secure
// aggregation group. It returns nil for other records.
func namesByGroup(s *state.State, index uint64, rec audit.Record) []field {
	var job, what string
	var sets []uint64
	switch r := rec.(type) {
	case *audit.GroupsFixed:
		job, what, sets = r.Job, "Members", slices.Repeat([]uint64{^uint64(0)}, len(r.Groups))
	case *audit.SharersFixed:
		job, what, sets = r.Job, "Sharers", r.Sharers
	case *audit.GroupsConfirmed:
		job, what, sets = r.Job, "Survivors", r.Survivors
	default:
		return nil
	}
	members := membersAt(s, index, job)
	if len(members) != len(sets) {
		return nil
	}
	f := field{Name: what + " by group", Text: plural(len(sets), "group", "groups"),
		Head: []string{"Group", what}}
	for i, set := range sets {
		f.Table = append(f.Table, []cell{{Text: fmt.Sprint(i + 1)},
			{Text: orNone(strings.Join(groups.Names(members[i], set), ", "), "none")}})
	}
	return []field{f}
}

// membersAt returns the node names in each secure aggregation group of one attempt. `index` is the
// position of one of that attempt's records in the audit log. membersAt searches backwards from
// there to the record that opened the attempt.
func membersAt(s *state.State, index uint64, job string) [][]string {
	fixed := &audit.GroupsFixed{}
	for i := index + 1; i > 0; i-- {
		raw := s.Log.Record(i - 1)
		// Decoding is slow, so first skip the records that do not contain the job's name.
		if !bytes.Contains(raw, []byte(job)) {
			continue
		}
		rec, _ := audit.Decode(raw) // The error is ignored because state.Apply itself encoded the record.
		if r, ok := rec.(*audit.GroupsFixed); ok && r.Job == job {
			fixed = r
		}
		if r, ok := rec.(*audit.RoundOpened); ok && r.Job == job {
			return fixed.Members(r.Cohort)
		}
	}
	return nil
}
