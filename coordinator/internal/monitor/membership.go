package monitor

import (
	"maps"
	"slices"
	"strings"

	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// memberships maps the names of masked jobs to the state of their fixed sets.
type memberships map[string]rounds.Membership

// checkMembership raises one alert for all masked jobs whose fixed sets lack the same nodes, and
// returns the plan for choir job regroup --all. The plan includes paused jobs, which would
// otherwise keep other sets than the rest of their table.
func (a *assessor) checkMembership() *choirv1.RegroupPlan {
	plan := &choirv1.RegroupPlan{}
	add := func(j *choirv1.RegroupJob, obstacle advice.Text) {
		j.Obstacle = advice.Offer(&j.Offers, obstacle)[0]
		plan.Jobs = append(plan.Jobs, j)
	}
	var causes []memberships
	for _, name := range a.State.ListedJobs() {
		j := a.State.Jobs[name]
		if j.Update.AwaitsRegrouping() && !j.Ended() {
			add(&choirv1.RegroupJob{Name: name, Reason: "it is switching to secure aggregation"},
				advice.New("confirm that separately with ", advice.Choir("job regroup JOB", name)))
			continue
		}
		m := a.membershipOf(j)
		if !m.Changed() && !a.Outlooks[name].LacksSets {
			continue
		}
		cause := memberships{name: m}
		add(&choirv1.RegroupJob{Name: name, Joins: m.Joins, Leaves: m.Leaves, Reason: cause.String(),
			CancelsApproval: j.Approved != "", OnlyOffline: m.OnlyOffline()}, m.Obstacle())
		if j.State != state.JobRunning || j.Stopping || !a.dependsOnSets(j, m) {
			continue
		}
		cause[name] = withoutVoters(j, m)
		causes = append(slices.DeleteFunc(causes, func(other memberships) bool {
			same := countCommon(other.nodes(), cause.nodes()) > 0 || other.String() == cause.String()
			if same {
				maps.Copy(cause, other)
			}
			return same
		}), cause)
	}
	for _, cause := range causes {
		a.addMembership(cause)
	}
	return plan
}

// membershipOf adjusts a job's membership for the jobs that share its sets. A node can join these
// sets only if all those jobs can use it.
func (a *assessor) membershipOf(j *state.Job) rounds.Membership {
	m := a.Outlooks[j.Name].Membership
	for _, name := range slices.Sorted(maps.Keys(a.Outlooks)) {
		o, other := a.Outlooks[name], a.State.Jobs[name]
		if len(m.Joins) == 0 || j.Table == "" || other.Table != j.Table || other.Copy != j.Copy ||
			len(m.Leaves) > 0 || countCommon(m.Members, o.Membership.Members) == 0 {
			continue
		}
		m.Joins = slices.DeleteFunc(slices.Clone(m.Joins), func(node string) bool {
			return slices.ContainsFunc(o.Excluded,
				func(d *choirv1.NodeDecline) bool { return d.Node == node })
		})
		m.Separate = m.Separate || slices.ContainsFunc(m.Joins,
			func(node string) bool { return !a.State.Nodes[node].May(other.MustSpec()) })
	}
	return m
}

// addMembership raises the alert for one cause. A mere absence raises none until a run is due.
func (a *assessor) addMembership(cause memberships) {
	var stalled, partial []string
	due, byFix := false, map[string][]string{}
	jobs := slices.Sorted(maps.Keys(cause))
	for _, name := range jobs {
		j, m := a.State.Jobs[name], cause[name]
		due = due || m.Changed() || (j.Wakes == 0 || a.isRunDue(j)) &&
			a.unlessStarting(&stall{nodes: m.Absent}) != nil
		sentence := m.Fix().String()
		byFix[sentence] = append(byFix[sentence], name)
		if a.lacksSets(j) {
			stalled = append(stalled, name)
		} else {
			partial = append(partial, name)
		}
	}
	if !due {
		return
	}
	c := &choirv1.Concern{Kind: overview.Excluded, Text: cause.String(), Jobs: jobs, Job: jobs[0],
		Model: a.State.Jobs[jobs[0]].MustSpec().Model}
	if len(stalled) > 0 {
		c.Kind = overview.Stalled
		c.Text += "; " + overview.Jobs(stalled) + " cannot publish a release"
	}
	if len(partial) > 0 {
		c.Text += "; the evaluations, statistics, counts and trees of " + overview.Jobs(partial) +
			" omit nodes without a complete set"
	}
	var fixes []advice.Text
	for _, sentence := range slices.Sorted(maps.Keys(byFix)) {
		fix := cause[byFix[sentence][0]].Fix()
		if len(byFix) > 1 {
			fix = advice.New("for ", overview.Jobs(byFix[sentence]), ": ", fix)
		}
		fixes = append(fixes, fix)
	}
	fix := advice.Join(fixes, "; ")
	if len(cause.union().Joins) > 0 {
		fix = advice.New(fix,
			". Before that, new nodes need their rows, and owners who pin peers must pin them")
	}
	a.add(c, fix, cause.nodes()...).ofSets = true
}

// dependsOnSets reports whether changes in a job's fixed sets need a person. A masked network
// trains and releases without complete sets, but needs one to get metrics and to detect drift.
func (a *assessor) dependsOnSets(j *state.Job, m rounds.Membership) bool {
	lost := func(node string) bool {
		return slices.Contains(m.Leaves, node) ||
			slices.Contains(m.Replaced, node)
	}
	intact := func(set []string) bool { return !slices.ContainsFunc(set, lost) }
	return !j.Declared().Differences || a.lacksSets(j) || !slices.ContainsFunc(j.Fixed, intact)
}

// withoutVoters drops the newcomers of a masked network, unless it needs new sets anyway. They
// train and vote without a set, so they are no reason to regroup.
func withoutVoters(j *state.Job, m rounds.Membership) rounds.Membership {
	members := m
	members.Joins = nil
	if j.Declared().Differences && !members.Changed() {
		return members
	}
	return m
}

// lacksSets reports whether a job's fixed sets stall it, which checkMembership reports.
func (a *assessor) lacksSets(j *state.Job) bool {
	o := a.Outlooks[j.Name]
	return o.LacksSets || o.Membership.Unfit != ""
}

func (all memberships) union() (u rounds.Membership) {
	for _, m := range all {
		u.Joins = sortedSet(append(u.Joins, m.Joins...))
		u.Leaves = sortedSet(append(u.Leaves, m.Leaves...))
		u.Replaced = sortedSet(append(u.Replaced, m.Replaced...))
		u.Absent = sortedSet(append(u.Absent, m.Absent...))
		u.Unfit = max(u.Unfit, m.Unfit)
	}
	return u
}

func (all memberships) nodes() []string {
	u := all.union()
	return sortedSet(slices.Concat(u.Joins, u.Leaves, u.Replaced, u.Absent))
}

// String says what has happened to which nodes.
func (all memberships) String() string {
	var parts []string
	note := func(nodes []string, what string) {
		if len(nodes) > 0 {
			parts = append(parts, overview.Nodes(nodes)+": "+what)
		}
	}
	u := all.union()
	note(u.Leaves, "left the federation")
	note(u.Replaced, "replaced by a restored node, but not revoked")
	note(u.Joins, "not in any fixed set")
	note(u.Absent, "offline or unable to participate")
	if u.Unfit != "" {
		parts = append(parts, u.Unfit)
	}
	if len(parts) == 0 {
		return "too few fixed sets are complete"
	}
	return strings.Join(parts, "; ")
}
