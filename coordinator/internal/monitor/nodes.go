package monitor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/coordinator/state"
	"choir.example/internal/data/importlog"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/format"
	"choir.example/internal/present/overview"
	"choir.example/internal/present/rollout"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// blockedTimeout is how long a node may fail to take a release.
	blockedTimeout = day
	// A node renews its certificate 3.5 days before the end, or when it is switched on.
	certificateNotice = day
	// maxAlertsPerKind bounds the concerns of one kind, whose causes nodes word freely.
	maxAlertsPerKind = 8

	nodeStatusHint = "choir node status on the node says more"
)

// nodeProblem is what is wrong with a node. Nodes with equal troubles share a concern.
type nodeProblem struct {
	kind, model, job string
	text, fix        string // text follows the nodes and a colon
	worse            bool   // it refuses a release as worse than its own
}

// nodeProblems has the nodes of each trouble, sorted.
type nodeProblems map[nodeProblem][]string

func (t nodeProblems) add(n Node, one nodeProblem) {
	if nodes := t[one]; len(nodes) == 0 || nodes[len(nodes)-1] != n.Name {
		t[one] = append(nodes, n.Name)
	}
}

func (a *assessor) checkNodes() {
	found := nodeProblems{}
	var silent []string
	var longest time.Duration
	for _, n := range a.Nodes {
		a.checkFiles(n, found)
		if d := a.offlineFor(n); d > weekend { // what follows may have ended long ago
			silent, longest = append(silent, n.Name), max(longest, d)
			continue
		}
		a.checkImports(n, found)
		a.checkRollout(n, found)
		if (n.Present || n.Resting) && n.CertificateExpiresMs > 0 &&
			-a.since(n.CertificateExpiresMs) < certificateNotice {
			found.add(n, nodeProblem{kind: overview.Certificate,
				text: "the certificate ends within a day, and was not renewed",
				fix:  "check the node's clock and disk; its log says why the renewal fails"})
		}
	}
	// A node that keeps a release which suits it better needs nobody. If that one ages, its live
	// figures fall.
	maps.DeleteFunc(found, func(t nodeProblem, nodes []string) bool {
		return t.worse && 2*len(nodes) < len(a.Nodes)
	})
	a.addOffline(silent, longest)
	a.addNodeProblems(found)
}

// offlineFor returns how long a node has not called, apart from a rest that it has announced. A
// node that no coordinator remembers may have enrolled until its token's end.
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

func (a *assessor) addOffline(nodes []string, longest time.Duration) {
	if len(nodes) == 0 {
		return
	}
	span, node := "up to "+overview.FormatDuration(longest), "NODE"
	if len(nodes) == 1 {
		span, node = overview.FormatDuration(longest), nodes[0]
	}
	c := &choirv1.Concern{Kind: overview.Silent, Critical: 2*len(nodes) > len(a.Nodes),
		Text: overview.Nodes(nodes) + ": silent for " + span,
		Cure: "check the machine and its line; if it is gone for good: choir cluster revoke " + node}
	if down := a.unreachable(); len(down) > 0 {
		c.Text += ", unless " + overview.Names(down) + " has heard more"
	}
	a.add(c, nodes...)
}

func (a *assessor) checkFiles(n Node, found nodeProblems) {
	if why := reasonpb.Trouble(n.Report); why.Is(reasons.SawFork) {
		found.add(n, nodeProblem{kind: overview.Fork, text: why.String(),
			fix: "save the evidence with choir node head FILE on the node, and tell the privacy " +
				"officer; docs/how-to/backup.md says how to check and end a fork"})
	}
	if damage := n.Report.GetDamage(); damage != "" {
		found.add(n, nodeProblem{kind: overview.Damage, text: damage,
			fix: "choir node status on the node names the cure, such as choir data repair"})
	}
	if n.Condition.GetDiskLow() {
		found.add(n, nodeProblem{kind: overview.Disk, text: "less than a tenth of the disk is free",
			fix: "make room on the machine; choir data list there shows the imports"})
	}
}

// checkImports judges as of the node's last call: one that is off cannot tell of its imports.
func (a *assessor) checkImports(n Node, found nodeProblems) {
	for _, t := range n.Condition.GetTables() {
		switch {
		case a.isRefused(t):
			found.add(n, nodeProblem{kind: overview.Import,
				text: fmt.Sprintf("the last import into %s was refused (%s)", t.Table, t.Refusal),
				fix: "mend the export and run choir data import on the node again; it says what is " +
					"wrong, and when --as-is takes the file"})
		case livequality.IsOverdue(t, time.UnixMilli(n.LastContactMs)):
			found.add(n, nodeProblem{kind: overview.Import,
				text: "imports into " + t.Table + " have stopped",
				fix:  "check the export, and the timer that runs choir data import on the node"})
		}
	}
}

// isRefused reports whether a refusal needs a person. A second run of one night's import does not.
// Nor does an old one where other rows keep coming, since no further file may ever end it.
func (a *assessor) isRefused(t *choirv1.TableCondition) bool {
	repeated := t.Refusal == string(importlog.ImportedBefore) &&
		t.RefusedMs-t.ImportedMs < (day/2).Milliseconds()
	old := t.ArrivedMs > t.RefusedMs && a.since(t.RefusedMs) > livequality.RecentDays*day
	return t.StillRefused && !repeated && !old
}

func (a *assessor) checkRollout(n Node, found nodeProblems) {
	why := reasonpb.Trouble(n.Report)
	if why != nil && (why.Is(reasons.SawFork) || why.Sentence() == n.Report.Damage) {
		return // it has that concern
	}
	for _, u := range n.Uptake {
		if u.State != rollout.Blocked {
			continue
		}
		meant := func(r state.Release) bool { return r.Version <= u.Due && r.Gets(n.Name) }
		one := nodeProblem{kind: overview.Blocked, model: u.Model,
			text: fmt.Sprintf("release %d of %s is not taken: %s", u.Due, u.Model, u.Reason),
			fix:  "remove the cause; " + nodeStatusHint}
		missed := a.firstAfter(u.Model, u.Version, meant)
		if reasonpb.Of(u).Is(reasons.DoesWorse) { // may be random, so it takes a second release
			missed = a.firstAfter(u.Model, missed.Version, meant)
			one.worse = true
			one.fix = "check the nodes' rows and labels; if they are right, give them a model of their own"
			if missed.Version == 0 {
				continue
			}
		}
		if missed.Version == 0 || a.since(a.Dates.releaseTime(missed)) > blockedTimeout {
			found.add(n, one)
		}
	}
}

// addNodeProblems makes concerns of the commonest troubles of each kind, and one of the others.
func (a *assessor) addNodeProblems(found nodeProblems) {
	byCount := slices.SortedFunc(maps.Keys(found), func(x, y nodeProblem) int {
		return cmp.Or(cmp.Compare(len(found[y]), len(found[x])), cmp.Compare(x.text, y.text))
	})
	reported, others := map[string]int{}, map[string][]string{}
	for _, t := range byCount {
		reported[t.kind]++
		if reported[t.kind] > maxAlertsPerKind {
			others[t.kind] = append(others[t.kind], found[t]...)
			continue
		}
		a.add(&choirv1.Concern{Kind: t.kind, Critical: t.kind == overview.Fork, Model: t.model,
			Job: t.job, Text: overview.Nodes(found[t]) + ": " + t.text, Cure: t.fix}, found[t]...)
	}
	for kind, nodes := range others {
		nodes = sortedSet(nodes)
		a.add(&choirv1.Concern{Kind: kind, Cure: nodeStatusHint, Text: overview.Nodes(nodes) + ": " +
			format.Count(reported[kind]-maxAlertsPerKind, "more concern") + " of this kind"}, nodes...)
	}
}

func sortedSet(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
