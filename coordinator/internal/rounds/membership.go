package rounds

import (
	"fmt"
	"slices"

	"choir.example/internal/present/advice"
	"choir.example/internal/state"
)

// Membership describes how a masked job's fixed sets differ from the nodes that it can use. Alerts,
// the job's status and choir job regroup --all derive their advice from it. All lists are sorted.
type Membership struct {
	Members  []string // members of the sets that have an eligible node
	Joins    []string // online nodes that get a set only by a regrouping
	Leaves   []string // revoked members
	Replaced []string // nodes that are not revoked, although another node has restored their rows
	Absent   []string // nodes that the sets need, but that are offline or cannot participate
	Unfit    string   // see State.WhySetsUnfit
	// Separate is true if the job's thresholds or its `where` rule out its table's sets.
	Separate bool

	job   string
	spare int    // eligible nodes beyond the job's minimum; negative if there are too few
	noSet string // see whyNoSet
}

// membershipOf fills in all fields but Joins. `able` reports whether a node can participate.
func membershipOf(s *state.State, j *state.Job, able func(node string) bool) Membership {
	spec, barred := j.MustSpec(), s.Successors(j)
	m := Membership{job: j.Name, Unfit: s.WhySetsUnfit(j), noSet: whyNoSet(s, j, spec)}
	may := func(node string) bool { return s.Nodes[node].May(spec) }
	for _, set := range j.Fixed {
		if slices.ContainsFunc(set, may) {
			m.Members = append(m.Members, set...)
		}
		m.Separate = m.Separate || len(set) < j.SmallestSet()
	}
	slices.Sort(m.Members)
	for _, node := range m.Members {
		if s.Nodes[node].Revoked {
			m.Leaves = append(m.Leaves, node)
		} else if !may(node) {
			m.Separate = true
		}
	}
	replaced, members := map[string]bool{}, setOf(m.Members)
	for _, x := range s.Ledger.Successions {
		if may(x.Node) && (barred[x.Node] || barred[x.From]) {
			replaced[x.From] = true
		}
	}
	staying, old := partition(s.Eligible(spec), func(node string) bool { return replaced[node] })
	m.Replaced, m.spare = old, len(staying)-max(j.SmallestSet(), int(spec.MinimumCohort))
	m.Absent = slices.DeleteFunc(staying, able)
	// Other nodes matter only if the job has too few without them.
	if len(m.Absent) <= m.spare {
		m.Absent = slices.DeleteFunc(m.Absent, func(n string) bool { return !members[n] && !barred[n] })
	}
	return m
}

// Changed reports whether the job needs new sets even if its absent nodes return.
func (m Membership) Changed() bool {
	return len(m.Joins)+len(m.Leaves)+len(m.Replaced) > 0 || m.Unfit != ""
}

// OnlyOffline reports whether the job needs new sets, and could form them without its absent nodes.
func (m Membership) OnlyOffline() bool {
	absent := len(m.Absent)
	m.Absent = nil
	return absent > 0 && absent <= m.spare && m.Changed() && m.Obstacle() == nil
}

func regroupAll() advice.Text { return advice.Choir("job regroup --all") }

// Fix returns the steps that give the job complete sets.
func (m Membership) Fix() advice.Text {
	if first := m.Obstacle(); first != nil {
		return first
	}
	return advice.New("run ", regroupAll(), ", which first explains what regrouping would reveal")
}

// Obstacle is like Fix, but returns nil if choir job regroup --all is the only step.
func (m Membership) Obstacle() advice.Text {
	then := advice.New("; then run ", regroupAll())
	switch {
	case len(m.Replaced) > 0:
		return advice.New("run ", revokeCommand(m.Replaced), ", so that restored rows count only once",
			then)
	case m.spare < 0:
		return advice.New("too few parties are left, so regrouping alone cannot help: ",
			invite(-m.spare), then)
	case m.noSet != "":
		return advice.New(m.noSet, "; ", FixForNoSet, then)
	case len(m.Absent) > 0:
		start := advice.New("start ", firstNames(m.Absent), " (if running, see ",
			advice.Choir("node status"), " there; if moving, run ", advice.Choir("join FILE"),
			" on the new machine)")
		revoke := advice.New("if permanently gone, run ", revokeCommand(m.Absent))
		if lacking := len(m.Absent) - m.spare; lacking > 0 {
			revoke = advice.New(revoke, " and ", invite(lacking))
		}
		revoke = advice.New(revoke, then)
		if m.OnlyOffline() {
			revoke = advice.New(revoke, ". To go ahead without them, add --even-if-offline")
		}
		if m.Changed() {
			return advice.New("first ", start, " or, ", revoke)
		}
		return advice.New(start, ", and training continues automatically. Only ", revoke)
	case m.Separate:
		return advice.New("the job cannot use the same sets as the other jobs on its table; see ",
			advice.Choir("job regroup JOB", m.job))
	}
	return nil
}

func revokeCommand(nodes []string) advice.Text {
	if len(nodes) == 1 {
		return advice.Choir("cluster revoke NODE", nodes[0])
	}
	return advice.New(advice.Choir("cluster revoke NODE"), " for ", firstNames(nodes))
}

// invite returns the step that adds n parties.
func invite(n int) string {
	if n == 1 {
		return "invite another party"
	}
	return fmt.Sprintf("invite %d more parties", n)
}
