package monitor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/internal/alerts"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/overview"
	"choir.example/internal/present/rollout"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// blockedTimeout is how long a node may fail to install a release before an alert is raised.
	blockedTimeout = day
	// certificateNotice is how long before a node's certificate expires an alert is raised. A node
	// normally renews its certificate earlier, 3.5 days before expiry. If it is switched off at
	// that time, it renews the certificate when it is switched on again.
	certificateNotice = day
	// maxAlertsPerKind limits the number of alerts of one kind. Nodes describe causes in free text,
	// so there could otherwise be one alert per node.
	maxAlertsPerKind = 8
)

func nodeStatusHint() advice.Text {
	return advice.New("run ", advice.Choir("node status"), " on the node for details")
}

// nodeProblem describes a problem with a node. Nodes with the same problem share one alert.
type nodeProblem struct {
	kind, model, job string
	// `text` describes the problem; the alert shows it after the names of the affected nodes.
	text   string
	reason string // why the node is excluded from the job; it follows the job's name
	// `worse` is true if the node has rejected a new release for performing worse than its current
	// one.
	worse bool
}

// nodeProblems maps each problem to its fix and to the nodes that have it.
type nodeProblems map[nodeProblem]affected

type affected struct {
	nodes []string // sorted
	fix   advice.Text
}

// add records that a node has a problem. The parts of the fix are as for advice.New.
func (t nodeProblems) add(n Node, one nodeProblem, fix ...any) {
	if nodes := t[one].nodes; len(nodes) == 0 || nodes[len(nodes)-1] != n.Name {
		t[one] = affected{append(nodes, n.Name), advice.New(fix...)}
	}
}

func (t nodeProblems) addAlerts(n Node, all ...alerts.Alert) {
	for _, x := range all {
		t.add(n, nodeProblem{kind: x.Code, text: x.Text}, x.Advice())
	}
}

func (a *assessor) checkNodes() {
	found := nodeProblems{}
	notRejectedByAll := a.modelsNotRejectedByAll()
	for _, n := range a.Nodes {
		a.checkFiles(n, found)
		// A node that has been offline for longer than a weekend gets an offline alert. Its last
		// report is outdated, so skip the remaining checks.
		if a.offlineFor(n) > weekend {
			continue
		}
		// An offline node cannot report new imports, so they are checked as of its last contact.
		found.addAlerts(n, alerts.Imports(n.Condition.GetTables(), time.UnixMilli(n.LastContactMs))...)
		a.checkRollout(n, notRejectedByAll, found)
		if !rollout.IsAway(n.NodeStatus) && n.CertificateExpiresMs > 0 &&
			-a.since(n.CertificateExpiresMs) < certificateNotice {
			found.add(n, nodeProblem{kind: overview.Certificate,
				text: "the certificate expires within a day and has not been renewed"},
				"check the node's clock and disk; the node's log shows why the renewal fails")
		}
	}
	// A node rejects a new release that performs worse on the node's rows, and keeps serving its
	// current release. Raise no alert if fewer than half of the nodes do this. Their live metrics
	// will show if the older release becomes outdated.
	maps.DeleteFunc(found, func(t nodeProblem, all affected) bool {
		return t.worse && 2*len(all.nodes) < len(a.Nodes)
	})
	a.addNodeProblems(found)
}

func (a *assessor) checkFiles(n Node, found nodeProblems) {
	if why := reasonpb.Trouble(n.Report); why.Is(reasons.SawFork) {
		found.add(n, nodeProblem{kind: overview.Fork, text: why.String()},
			"save the evidence by running ", advice.Choir("node head FILE"), " on the node, and notify ",
			"the privacy officer; docs/how-to/backup.md explains how to verify and resolve a fork")
	}
	if damage := n.Report.GetDamage(); damage != "" {
		found.add(n, nodeProblem{kind: overview.Damage, text: damage},
			"run ", advice.Choir("node status"), " on the node to see how to repair the damage (for ",
			"example with ", advice.Choir("data repair"), ")")
	}
	if n.Condition.GetDiskLow() {
		found.addAlerts(n, alerts.LowDisk())
	}
}

// modelsNotRejectedByAll returns the models for which some node has not rejected its release as
// worse.
func (a *assessor) modelsNotRejectedByAll() map[string]bool {
	models := map[string]bool{}
	for _, n := range a.Nodes {
		for _, u := range n.Uptake {
			rejects := u.State == rollout.Blocked && reasonpb.Of(u).Is(reasons.DoesWorse)
			if !rejects && u.State != rollout.Unused {
				models[u.Model] = true
			}
		}
	}
	return models
}

func (a *assessor) checkRollout(n Node, notRejectedByAll map[string]bool, found nodeProblems) {
	why := reasonpb.Trouble(n.Report)
	if why != nil && (why.Is(reasons.SawFork) || why.Sentence() == n.Report.Damage) {
		// The node has seen a fork of the audit log, or has a damaged file. checkFiles has already
		// raised an alert for that.
		return
	}
	for _, u := range n.Uptake {
		if u.State != rollout.Blocked {
			continue
		}
		meant := func(r state.Release) bool { return r.Version <= u.Due && r.Gets(n.Name) }
		one := nodeProblem{kind: overview.Blocked, model: u.Model,
			text: fmt.Sprintf("release %d of %s is not installed: %s", u.Due, u.Model, u.Reason)}
		fix := advice.New("fix the cause; ", nodeStatusHint())
		if why := reasonpb.Of(u); why.Is(reasons.RecallLost) && len(why.Args) == 1 {
			// --lost changes nothing if the coordinators still have the release.
			fix = advice.New("run ", advice.Choir(
				"model recall MODEL --version VERSION --lost --reason TEXT", u.Model, why.Args[0]))
		}
		if !notRejectedByAll[u.Model] {
			found.add(n, one, "check recent changes to the job and to the nodes' rows; run ",
				advice.Choir("node status"),
				" on a node to see the comparison, and how to serve the release anyway")
			continue
		}
		missed := a.firstAfter(u.Model, u.Version, meant)
		// A node may reject a release for performing worse on the node's rows. This can happen once
		// by chance. Raise an alert only if the node has not installed the following release
		// either.
		if reasonpb.Of(u).Is(reasons.DoesWorse) {
			missed = a.firstAfter(u.Model, missed.Version, meant)
			one.worse = true
			fix = advice.New("check the nodes' rows and labels; if they are correct, train a separate ",
				"model for these nodes")
			if missed.Version == 0 {
				continue
			}
		}
		if missed.Version == 0 || a.since(a.Dates.ReleaseTime(missed)) > blockedTimeout {
			found.add(n, one, fix)
		}
	}
}

// addNodeProblems turns the nodes' problems into alerts. For each kind of problem, the
// maxAlertsPerKind most common problems get their own alerts. The remaining problems of that kind
// share one summary alert.
func (a *assessor) addNodeProblems(found nodeProblems) {
	byCount := slices.SortedFunc(maps.Keys(found), func(x, y nodeProblem) int {
		return cmp.Or(cmp.Compare(len(found[y].nodes), len(found[x].nodes)),
			cmp.Compare(x.text, y.text), cmp.Compare(x.reason, y.reason))
	})
	reported, others := map[string]int{}, map[string][]string{}
	models := map[string][]string{} // of the problems in `others`
	for _, t := range byCount {
		reported[t.kind]++
		if reported[t.kind] > maxAlertsPerKind {
			others[t.kind] = append(others[t.kind], found[t].nodes...)
			models[t.kind] = append(models[t.kind], t.model)
			continue
		}
		c := &choirv1.Concern{Kind: t.kind, Critical: t.kind == overview.Fork, Model: t.model,
			Job: t.job, Text: overview.Nodes(found[t].nodes) + ": " + t.text}
		if t.kind == overview.Excluded && t.job != "" {
			before := c.Text
			c.Text = t.reason
			a.addForJob(c, found[t].fix, before, found[t].nodes...)
		} else {
			a.add(c, found[t].fix, found[t].nodes...)
		}
	}
	for kind, nodes := range others {
		nodes = sortedSet(nodes)
		more := format.Count(reported[kind]-maxAlertsPerKind, "more alert")
		a.add(&choirv1.Concern{Kind: kind, Jobs: a.jobsOf(models[kind]),
			Text: overview.Nodes(nodes) + ": " + more + " of this kind"}, nodeStatusHint(), nodes...)
	}
}

func sortedSet(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
