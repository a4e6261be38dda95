package monitor

import (
	"slices"
	"time"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	"choir.example/internal/present/rollout"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// offlineFor returns the time since a node last contacted a coordinator. There are two special
// cases:
//
//   - If the node has announced a pause until its next training hours, the result is 0 until half a
//     day after the pause ends.
//   - If the node has never made contact, the time is measured from the expiry of its join token or
//     from this coordinator's start, whichever is later.
func (a *assessor) offlineFor(n Node) time.Duration {
	if n.LastContactMs == 0 {
		return a.since(max(a.Started.UnixMilli(), a.State.Tokens[n.Token].Expires))
	}
	wakes := min(n.Condition.GetRestsUntilMs(), n.LastContactMs+(7*day).Milliseconds())
	if a.since(wakes) < day/2 {
		return 0
	}
	return a.since(n.LastContactMs)
}

// endedRun is a job's last run that had rounds and has ended.
type endedRun struct {
	job     string
	spec    *choirv1.JobSpec
	started int64 // in Unix milliseconds
}

// endedRuns returns the last ended run of each running or finished job that invites nodes. A run
// that cannot end without a node raises the alert of a stalled job instead.
func (a *assessor) endedRuns() (all []endedRun) {
	for _, name := range a.State.ListedJobs() {
		j := a.State.Jobs[name]
		active := j.State == state.JobRunning || j.State == state.JobFinished
		if !active || j.IsQuery() || j.Declared().Devices {
			continue
		}
		runs := a.State.RunStatuses(j, 2)
		if j.State == state.JobRunning && j.Wakes == 0 {
			runs = runs[:len(runs)-1] // in progress
		}
		for _, r := range slices.Backward(runs) {
			if r.ToAttempt > r.FromAttempt {
				all = append(all, endedRun{name, j.MustSpec(), r.TimeMs})
				break
			}
		}
	}
	return all
}

// missedJobs returns the jobs that have had a whole run since an eligible node went offline.
func (a *assessor) missedJobs(n Node) (jobs []string) {
	if !rollout.IsAway(n.NodeStatus) || a.isStarting() {
		return nil
	}
	for _, r := range a.runs {
		if a.offlineFor(n) > max(a.since(r.started), 0) && a.State.Nodes[n.Name].May(r.spec) {
			jobs = append(jobs, r.job)
		}
	}
	return jobs
}

// isSilent reports whether checkOffline raises an alert for a node.
func (a *assessor) isSilent(n Node) bool {
	return a.offlineFor(n) > weekend || a.missedJobs(n) != nil
}

// absence collects the offline nodes of one alert.
type absence struct {
	nodes, jobs []string
	longest     time.Duration
}

// checkOffline raises one alert for the offline nodes that have missed a run, and one for the
// others that have been offline for longer than a weekend.
func (a *assessor) checkOffline() {
	var missed, idle absence
	for _, n := range a.Nodes {
		if !a.isSilent(n) {
			continue
		}
		group := &idle
		if jobs := a.missedJobs(n); jobs != nil {
			group = &missed
			group.jobs = sortedSet(append(group.jobs, jobs...))
		}
		group.nodes = append(group.nodes, n.Name)
		group.longest = max(group.longest, a.offlineFor(n))
	}
	critical := 2*(len(missed.nodes)+len(idle.nodes)) > len(a.Nodes)
	a.addAbsence(missed, critical)
	a.addAbsence(idle, critical)
}

func (a *assessor) addAbsence(group absence, critical bool) {
	if len(group.nodes) == 0 {
		return
	}
	span := overview.FormatDuration(group.longest)
	var node string
	if len(group.nodes) == 1 {
		node = group.nodes[0]
	} else {
		span = "up to " + span
	}
	c := &choirv1.Concern{Kind: overview.Silent, Critical: critical, Jobs: group.jobs,
		Text: overview.Nodes(group.nodes) + ": offline for " + span}
	if group.jobs != nil {
		c.Job = group.jobs[0]
		c.Model = a.State.Jobs[c.Job].MustSpec().Model
		c.Text += ", and missed a run of " + overview.Jobs(group.jobs)
	}
	if down := a.unreachable(); len(down) > 0 {
		c.Text += ", or last in contact with " + overview.Names(down) + " (unreachable)"
	}
	a.add(c, advice.New("check the machine and its network connection; if it is permanently gone, ",
		"run ", advice.Choir("cluster revoke NODE", node)), group.nodes...)
}
