package rounds

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"
)

// WaitReasonInterval is how often a client that watches a job receives an update on what the job is
// waiting for.
const WaitReasonInterval = 2 * time.Second

// LeftOut lists the nodes that are online and eligible for a job but are not invited to its rounds.
// It gives the reason for each node, such as an exhausted privacy budget.
func LeftOut(
	s *state.State, spec *choirv1.JobSpec, all presence.Statuses,
) (out []*choirv1.NodeDecline) {
	for _, name := range s.Eligible(spec) {
		reason := cmp.Or(exclusionReason(spec, all[name]), reasons.Plain(overBudget(s, spec, name)))
		if reason != nil && all.Present(name) {
			out = append(out, presence.NodeDecline(name, reason))
		}
	}
	return out
}

// overBudget explains why a node has too little privacy budget for a job's next training round. It
// returns "" if the node has enough.
func overBudget(s *state.State, spec *choirv1.JobSpec, node string) string {
	j := s.Jobs[spec.Name]
	if j == nil || j.Passed() >= spec.Rounds {
		return ""
	}
	if r := j.Active(); r != nil && r.Number == j.Passed()+1 && r.Invites(node) {
		// The round is already in progress and has invited this node, so its cost may already be in
		// the ledger. Checking the budget now could count that cost twice.
		return ""
	}
	if limit := s.Ledger.Refuses(j.Name, node, j.Passed()+1); limit != "" {
		return "another round would exceed " + limit
	}
	return ""
}

// WaitsForNodes reports whether a job will continue as soon as there are enough nodes for its next
// round.
func WaitsForNodes(j *state.Job) bool {
	_, _, more := nextRoundKind(j)
	return more
}

// nextRoundKind returns the kind of the round that a job would open next. The last result is false
// if the job would not open a round.
func nextRoundKind(j *state.Job) (spec *choirv1.JobSpec, kind choirv1.RoundKind, more bool) {
	if j.Active() != nil || !HasWork(j) {
		return nil, 0, false
	}
	spec = j.MustSpec()
	_, kind, more = j.Next(spec)
	return spec, kind, more
}

// availability counts how many nodes are available for a job's next round, and how many are
// unavailable for each reason. It also names the other jobs that are occupying some of these nodes.
type availability struct {
	eligible int
	present  int
	// `free` counts the online nodes that have enough privacy budget left, even after subtracting
	// what open rounds have reserved.
	free int
	// `reserved` counts the online nodes whose remaining privacy budget is all reserved by open
	// rounds.
	reserved int
	resting  int // nodes that are not accepting tasks, e.g. outside their training hours
	// busyElsewhere counts the nodes that are not polling and still owe an update to another job's
	// open round.
	busyElsewhere int
	// `late` counts the nodes that are still working on an earlier round of this job. They cannot
	// accept a new task yet, so they are not counted in `present`.
	late    int
	leftOut int // nodes that are online but cannot participate
	seen    int // eligible nodes that were seen recently
	// `preparing` counts the online nodes that cannot participate yet, because they are still
	// fetching a text encoder or encoding their texts. These nodes are also counted in `leftOut`.
	preparing int
	// `absent` lists the eligible nodes that are offline, and neither busy nor resting.
	absent []string

	// These sets name the other jobs that have reserved the nodes' budgets or are keeping the nodes
	// busy.
	reservingJobs, busyJobs map[string]bool
}

// countAvailability counts how many nodes are available for a job's next round, and how many are
// not. It also finds the other jobs whose open rounds occupy some of these nodes.
func countAvailability(
	s *state.State, job string, spec *choirv1.JobSpec, kind choirv1.RoundKind, all presence.Statuses,
) availability {
	a := availability{reservingJobs: map[string]bool{}, busyJobs: map[string]bool{}}
	for _, name := range s.Eligible(spec) {
		one, known := all[name]
		if exclusionReason(spec, one) != nil || overBudget(s, spec, name) != "" {
			if one.Present() {
				a.leftOut++
			}
			if one.Present() && isPreparing(s.Jobs[job], one) {
				a.preparing++
			}
			continue
		}
		a.eligible++
		if known {
			a.seen++
		}
		if one.Present() && one.Working == job {
			a.late++
			continue
		}
		if !all.Present(name) {
			if addCompetingJobs(s, job, a.busyJobs, worksFor(name)) {
				a.busyElsewhere++
			} else if one.Resting {
				a.resting++
			} else {
				a.absent = append(a.absent, name)
			}
			continue
		}
		a.present++
		switch left, unreserved := s.Nodes[name].Budget(spec, kind); {
		case unreserved:
			a.free++
		case left:
			a.reserved++
			addCompetingJobs(s, job, a.reservingJobs, reserves(name))
		}
	}
	return a
}

// working returns a suffix for a message about missing nodes, such as ", not accepting tasks: 2".
// The suffix says how many nodes are busy with other jobs, not accepting tasks, or still working on
// an earlier round.
func (a *availability) working() string {
	text := ""
	if a.busyElsewhere > 0 {
		text = fmt.Sprintf(", busy with %s: %d", joinNames(a.busyJobs), a.busyElsewhere)
	}
	if a.resting > 0 {
		text += fmt.Sprintf(", not accepting tasks: %d", a.resting)
	}
	if a.late > 0 {
		text += fmt.Sprintf(", still working on an earlier round: %d", a.late)
	}
	return text
}

// offline returns a suffix that names the absent nodes, if there are any.
func (a *availability) offline() string {
	if len(a.absent) == 0 {
		return ""
	}
	return "; offline: " + firstNames(a.absent)
}

func joinNames(names map[string]bool) string {
	return strings.Join(slices.Sorted(maps.Keys(names)), ", ")
}

// worksFor returns a predicate that reports whether a round still expects an update from the node.
// Such a node may look offline although it is only busy, because a node runs one task at a time and
// might not contact the coordinators during the task.
func worksFor(node string) func(*state.Round) bool {
	return func(r *state.Round) bool {
		return r.Wants(node) && !accepted(r, node)
	}
}

// reserves returns a predicate that matches the rounds that have reserved some of a node's budget.
func reserves(node string) func(*state.Round) bool {
	return func(r *state.Round) bool {
		return r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && r.Phase != state.PhaseCharged &&
			r.Invites(node)
	}
}

// addCompetingJobs finds the other jobs that compete with the named job for a node, and adds their
// names to the set `to`. A job competes if `matches` returns true for its active round. The result
// is true if there is any such job.
func addCompetingJobs(
	s *state.State, job string, to map[string]bool, matches func(*state.Round) bool,
) (any bool) {
	for name, j := range s.Jobs {
		if r := j.Active(); name != job && r != nil && matches(r) {
			to[name], any = true, true
		}
	}
	return any
}

// WaitReason explains what a job's next round is waiting for. It returns nil if the round is not
// waiting for anything.
func WaitReason(s *state.State, j *state.Job, all presence.Statuses) *reasons.Reason {
	spec, kind, more := nextRoundKind(j)
	spent := s.BudgetSpent(j)
	if !more || spent != "" && spec.EveryMs == 0 || s.AwaitsApproval(j) || s.LacksMasks(j) != "" {
		return ApprovalReason(s, j, dp.Day(s.Day).Start())
	}
	if j.Declared().ChecksIn() {
		return nil // the round opens at once, and then waits
	}
	if why := s.WhySetsUnfit(j); why != "" {
		return reasons.Advise("cannot open a round: "+why, "; ", fixForMissing(s, j, nil))
	}
	if spent != "" {
		return reasons.New(reasons.AwaitsWindow, spent)
	}
	if j.Declared().MasksDevices() {
		return whyAwaitsDevices(s, j, all)
	}
	a := countAvailability(s, j.Name, spec, kind, all)
	want := int(spec.Goal)
	minCohort := fewestNodes(j, spec)
	if want == 0 {
		want = requiredPresent(spec, a.seen)
	}
	there := fmt.Sprintf("%d of the %d eligible nodes%s are present", a.present, a.eligible,
		formatWhere(spec))
	if a.leftOut > 0 {
		there += fmt.Sprintf(", %d more cannot participate", a.leftOut)
	}
	barred := barredSuccessors(s, j)
	able := func(node string) bool {
		return all.Present(node) && !s.Nodes[node].Revoked && !barred[node] &&
			exclusionReason(spec, all[node]) == nil && overBudget(s, spec, node) == ""
	}
	// A member that is busy with another job will be back shortly.
	unable := func(node string) bool {
		return !able(node) && !addCompetingJobs(s, j.Name, map[string]bool{}, worksFor(node))
	}
	if why := whyAwaitsImports(s, j, all, able); why != nil {
		return why
	}
	var lack string
	switch {
	case a.preparing > 0:
		return reasons.New(reasons.AwaitsEncoder, a.present, a.preparing)
	case a.present+a.late < awaitedParties(j):
		lack = DescribeParties(a.present+a.late, awaitedParties(j),
			slices.DeleteFunc(s.Eligible(spec), able))
	case len(nextWholeSets(j)) > 0 && countInWholeGroups(j, s.Eligible(spec), able) < minCohort:
		lack = fmt.Sprintf("%s; the job's groups are fixed sets, which participate only if all their "+
			"members are present; %s",
			firstNames(j.Missing(able)), membershipOf(s, j, able).Fix())
	case awaitsEvaluations(s, j, slices.DeleteFunc(s.Eligible(spec), unable)):
		lack = fmt.Sprintf("%s; too few fixed sets are complete, so further rounds could not be "+
			"evaluated; %s", firstNames(j.Missing(able)), membershipOf(s, j, able).Fix())
	case a.present < minCohort:
		lack = fmt.Sprintf("%s%s; the minimum cohort is %d%s", there, a.working(), minCohort,
			a.offline())
	case a.free < minCohort && a.reserved > 0:
		return reasons.New(reasons.AwaitsBudget, there, a.free, joinNames(a.reservingJobs),
			a.reserved, minCohort)
	case a.free < minCohort:
		lack = fmt.Sprintf("%s%s, nodes with budget left: %d; the minimum cohort is %d%s", there,
			a.working(), a.free, minCohort, a.offline())
	case a.present < want && spec.Goal == 0:
		lack = fmt.Sprintf("%s%s; the round needs %d of the %d nodes seen recently%s", there, a.working(),
			want, a.seen, a.offline())
	case a.present < want:
		return reasons.New(reasons.AwaitsGoal, time.Duration(spec.WaitMs)*time.Millisecond,
			there+a.working()+a.offline(), want)
	default:
		return nil
	}
	return reasons.New(reasons.AwaitsNodes, lack)
}

// formatWhere formats a job's node filter (its "where" setting) in the syntax of the job file.
func formatWhere(spec *choirv1.JobSpec) string {
	var all []string
	for _, m := range spec.Where {
		all = append(all, fmt.Sprintf("%s in [%s]", m.Label, strings.Join(m.Values, ", ")))
	}
	if len(all) == 0 {
		return ""
	}
	return " (" + strings.Join(all, ", ") + ")"
}

// ApprovalReason returns a reason if a job's next round or release is waiting for an officer, and
// nil otherwise.
func ApprovalReason(s *state.State, j *state.Job, now time.Time) *reasons.Reason {
	if why := s.LacksMasks(j); why != "" && WaitsForNodes(j) {
		return reasons.Plain("cannot open another round: " + why)
	}
	why, because := s.WhyUnapproved(j, now), ""
	if j.Active() != nil || !HasWork(j) || j.Wakes > 0 || why == "" {
		return nil
	}
	if why != state.NotApproved {
		because = ", because it " + why
	}
	return reasons.New(reasons.AwaitsApproval, because, j.Name)
}
