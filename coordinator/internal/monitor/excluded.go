package monitor

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// checkExcluded raises alerts for nodes that are eligible for a running job but do not participate
// in it. A node's reason for declining may reveal something about its rows. An alert therefore
// omits the reason if the job is masked or private, or if the node reports no metrics.
func (a *assessor) checkExcluded(j *state.Job, model string) {
	o := a.Outlooks[j.Name]
	found := nodeProblems{}
	software := nodeProblems{} // fixed by installing something, and independent of rows
	for _, d := range o.Excluded {
		i, ok := slices.BinarySearchFunc(a.Nodes, d.Node,
			func(n Node, name string) int { return strings.Compare(n.Name, name) })
		if !ok || a.offlineFor(a.Nodes[i]) > weekend {
			continue
		}
		one := nodeProblem{kind: overview.Excluded, model: model, job: j.Name,
			text: "excluded from "}
		if speaks := a.Nodes[i].Protocol; speaks > 0 && speaks < j.MustSpec().Protocol {
			one.reason = ": the job needs a newer version of choir"
			software.add(a.Nodes[i], one, "upgrade choir on the node")
			continue
		}
		if why := reasonpb.Of(d); why.Has(reasons.OtherCode) {
			one.reason = ": " + why.Cause()
			software.add(a.Nodes[i], one, "install the job's code on the node, where ",
				advice.Choir("node status"),
				" names the files; or save the initial model with the "+
					"node's code, and update or replace the job")
			continue
		}
		if whyNoReports(a.Nodes[i]) == "" && !j.Declared().Guarded() {
			one.reason = ": " + reasonpb.Of(d).Cause()
		}
		found.add(a.Nodes[i], one, "run ", advice.Choir("node status"),
			" on the node to see the cause. If the job needs a new or changed table, run ",
			advice.Choir("data schema --accept"), " there. If the table has no rows, import some (",
			advice.Choir("data import FILE"), ")")
	}
	found.offerRevoking(". To continue without the node, run ")
	a.addNodeProblems(found)
	a.addNodeProblems(software)
	trainAndVote := j.Declared().Differences && !o.BesideLocal
	if len(o.Exposed) == 0 || trainAndVote {
		return
	}
	fix := fmt.Sprintf("add nodes until there are %d nodes that have never trained "+
		"without secure aggregation; those nodes can then form their own fixed set. The listed nodes "+
		"cannot share a set with the other nodes, whose earlier unmasked reports would expose the "+
		"listed nodes' data",
		j.SmallestSet())
	effect := ", so evaluations, statistics, counts and trees do not include their rows"
	if o.BesideLocal {
		effect = ", and not training, because only nodes from outside the coordinator's " +
			"directory can hide them"
		fix = fmt.Sprintf("invite nodes until %d have joined that have never trained without "+
			"secure aggregation", j.SmallestSet())
	}
	a.addForJob(&choirv1.Concern{Kind: overview.Excluded, Model: model, Job: j.Name, Text: effect},
		advice.New(fix), overview.Nodes(o.Exposed)+": not in any fixed set of ", o.Exposed...)
}

// checkNeverStarted raises an alert for offline nodes that have never trained, although they are
// eligible for a running job. A job with a goal invites only a sample of its nodes, so a node may
// never have trained simply because it was not chosen. For such a job, the alert covers only nodes
// that have never connected.
func (a *assessor) checkNeverStarted() {
	if a.isStarting() {
		return
	}
	var specs []*choirv1.JobSpec
	for _, j := range a.State.Jobs {
		if j.State == state.JobRunning && !j.IsQuery() {
			specs = append(specs, j.MustSpec())
		}
	}
	found := nodeProblems{}
	for _, n := range a.Nodes {
		misses := func(spec *choirv1.JobSpec) bool {
			return a.State.Nodes[n.Name].May(spec) && (spec.Goal == 0 || n.LastContactMs == 0)
		}
		away := !n.Present && !n.Resting && a.since(n.LastContactMs) > startGrace
		// A silent node needs no second alert.
		if n.NeverTrained && away && !a.isSilent(n) && slices.ContainsFunc(specs, misses) {
			found.add(n, nodeProblem{kind: overview.Excluded,
				text: "not running, and has missed every training round since enrolment"},
				"start the node")
		}
	}
	found.offerRevoking("; to continue without it, run ")
	a.addNodeProblems(found)
}

// offerRevoking appends prose and the command that revokes a node to each fix. The command names
// the node if only one has the problem.
func (t nodeProblems) offerRevoking(prose string) {
	for problem, all := range t {
		var node string
		if len(all.nodes) == 1 {
			node = all.nodes[0]
		}
		all.fix = advice.New(all.fix, prose, advice.Choir("cluster revoke NODE", node))
		t[problem] = all
	}
}
