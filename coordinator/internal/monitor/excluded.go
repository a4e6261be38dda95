package monitor

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/coordinator/state"
	"choir.example/internal/present/overview"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

// checkExcluded names the nodes that take no part in a running job although it may invite them. A
// node's reason may depend on its rows, so it appears only where the node's figures may.
func (a *assessor) checkExcluded(j *state.Job, model string) {
	o, found := a.Outlooks[j.Name], nodeProblems{}
	for _, d := range o.Excluded {
		i, ok := slices.BinarySearchFunc(a.Nodes, d.Node,
			func(n Node, name string) int { return strings.Compare(n.Name, name) })
		if !ok {
			continue
		}
		one := nodeProblem{kind: overview.Excluded, model: model, job: j.Name,
			text: "excluded from job " + j.Name,
			fix: "choir node status on the node says why; remove the cause, such as by importing " +
				"rows with the job's schema (choir data import --schema SCHEMA FILE); to go on " +
				"without the node: choir cluster revoke NODE"}
		if whyNoReports(a.Nodes[i]) == "" && !j.Declared().Guarded() {
			one.text += ": " + reasonpb.Of(d).String()
		}
		found.add(a.Nodes[i], one)
	}
	a.addNodeProblems(found)
	withoutSet := func(nodes []string, fix string) {
		if len(nodes) > 0 {
			a.add(&choirv1.Concern{Kind: overview.Excluded, Model: model, Job: j.Name,
				Text: overview.Nodes(nodes) + ": in no fixed set of job " + j.Name + ", so its " +
					"evaluations, statistics, counts and trees lack these rows", Cure: fix}, nodes...)
		}
	}
	withoutSet(o.WithoutSet, "choir job regroup "+j.Name+", which first says what that reveals")
	withoutSet(o.Exposed, fmt.Sprintf("add nodes until %d that have never trained without masks can "+
		"form a set; in a set with the others, their plain reports would expose these", j.SmallestSet()))
}

// checkNeverStarted names the absent nodes that a running job has always had to do without. A job
// with a goal samples its nodes, so it misses only those that have never called.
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
		silent := a.offlineFor(n) > weekend // that has its own alert
		if n.NeverTrained && away && !silent && slices.ContainsFunc(specs, misses) {
			found.add(n, nodeProblem{kind: overview.Excluded,
				text: "not running, and absent from every training round since enrolment",
				fix:  "start the node; to go on without it: choir cluster revoke NODE"})
		}
	}
	a.addNodeProblems(found)
}
