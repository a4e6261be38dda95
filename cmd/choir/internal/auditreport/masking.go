package auditreport

import (
	"fmt"
	"math/bits"
	"slices"

	"choir.example/internal/present/groups"
	"choir.example/privacy/audit"
)

// Masking describes the secure aggregation of one round attempt, as recorded in the log.
type Masking struct {
	groups.Attempt
	Members [][]string `json:"members"` // node names in each group
	// LeftOut lists the nodes whose update was accepted but not used, because their group was
	// excluded from the sum.
	LeftOut []string `json:"left_out"`

	cohort []string
	// group maps each node's name to the index of its group. It is nil once the attempt has ended.
	group map[string]int
}

// Maskings maps the name of each masked job to its latest attempt. The Read method updates that
// attempt in place until the attempt ends.
type Maskings map[string]*Masking

// pendingKeyPrefix followed by a job's name is the key of a special entry in the Maskings map. The
// entry exists while the job has new settings that have not taken effect yet. It records whether
// those settings enable secure aggregation. The prefix contains spaces, so the key cannot collide
// with a job name.
const pendingKeyPrefix = "update of "

// Read processes the next record of a verified log.
func (all Maskings) Read(record audit.Record) {
	switch r := record.(type) {
	case *audit.JobTerms:
		if _, masked := r.Masking(); masked {
			all[r.Job] = &Masking{}
		}
	case *audit.JobUpdated:
		_, masked := r.Terms.Masking()
		all[pendingKeyPrefix+r.Terms.Job] = nil
		if masked {
			all[pendingKeyPrefix+r.Terms.Job] = &Masking{}
		}
	case *audit.UpdateSettled:
		if !r.Withdrawn && all[r.Job] == nil {
			all[r.Job] = all[pendingKeyPrefix+r.Job]
		}
		delete(all, pendingKeyPrefix+r.Job)
	case *audit.RoundOpened:
		if all[r.Job] != nil {
			all[r.Job] = &Masking{Attempt: groups.Attempt{Step: "keys", Groups: []groups.Group{}},
				Members: [][]string{}, LeftOut: []string{}, cohort: r.Cohort}
		}
	case *audit.GroupsFixed:
		all[r.Job].setGroups(r)
	case *audit.SharersFixed:
		m := all.advance(r.Job, "input")
		for i, set := range r.Sharers {
			m.Groups[i].Sharers = uint32(bits.OnesCount64(set))
		}
	case *audit.BatchAccepted:
		// In a masked round, all updates in a batch come from one group, so the first node
		// identifies the group.
		if m := all[r.Job]; m != nil {
			m.Groups[m.group[r.Accepted[0].Node]].Survivors += uint32(len(r.Accepted))
		}
	case *audit.RoundCut:
		all.advance(r.Job, "confirm")
	case *audit.GroupsConfirmed:
		all.advance(r.Job, "unmask")
	case *audit.GroupsCounted:
		m := all.advance(r.Job, "")
		m.LeftOut = append(m.LeftOut, r.LeftOut...)
		for _, number := range r.Groups {
			m.Groups[number-1].Counted = true
		}
	case *audit.RoundAbandoned:
		all.advance(r.Job, "")
	case *audit.RoundVoid:
		all[r.Job].Void = true
	}
}

// advance records that a job's current attempt has reached the given step of secure aggregation. An
// empty step means that the attempt has ended. The method returns the attempt, or nil if the job is
// not masked.
func (all Maskings) advance(job, step string) *Masking {
	m := all[job]
	if m == nil {
		return nil
	}
	m.Step = step
	if step == "" {
		m.group = nil
	}
	return m
}

func (m *Masking) setGroups(r *audit.GroupsFixed) {
	m.Step, m.Members, m.group = "shares", r.Members(m.cohort), map[string]int{}
	for i, g := range r.Groups {
		m.Groups = append(m.Groups, groups.Group{Threshold: g.Threshold, HideAmong: g.HideAmong,
			Colluders: g.Colluders, Members: uint32(len(m.Members[i]))})
		for _, node := range m.Members[i] {
			m.group[node] = i
		}
	}
}

// newGroups describes the secure aggregation groups of a job's i-th attempt. It omits groups that
// are unchanged since the previous attempt. Groups rarely change, so this keeps the report short
// even for a long job.
func newGroups(j *Job, i int) (lines []string) {
	now, before := j.Rounds[i].Masking, &Masking{}
	for _, r := range slices.Backward(j.Rounds[:i]) {
		if r.Masking != nil && len(r.Masking.Groups) > 0 {
			before = r.Masking
			break
		}
	}
	for k, g := range now.Groups {
		if k < len(before.Groups) && slices.Equal(now.Members[k], before.Members[k]) &&
			thresholds(g) == thresholds(before.Groups[k]) {
			continue
		}
		lines = append(lines,
			fmt.Sprintf("group %d (%s): %s", k+1, thresholds(g), joinNames(now.Members[k])))
	}
	return lines
}

func thresholds(g groups.Group) string {
	return fmt.Sprintf("threshold %d, hide_among %d, colluders %d",
		g.Threshold, g.HideAmong, g.Colluders)
}

// incidentFormats holds the report's message for each kind of incident that can occur in a masked
// round. Each is a format string whose arguments are the node or group, and a phrase that names the
// round.
var incidentFormats = map[string]string{
	audit.ReasonWrongShare:  "node %s returned an incorrect secret share%s",
	audit.ReasonWrongDealer: "node %s distributed secret shares that do not reconstruct its seed%s",
	audit.ReasonWrongMasks:  "node %s computed incorrect masks%s",
	audit.ReasonBoxSender: "node %s sent secret shares that could not be decrypted%s; the sender " +
		"or the recipient may be at fault",
	audit.ReasonBoxRecipient: "node %s could not decrypt a peer's secret shares%s; the sender or " +
		"the recipient may be at fault",
	audit.ReasonGroupSum: "the sum of %s failed verification%s and was excluded",
}
