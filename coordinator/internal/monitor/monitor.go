// Package monitor computes the overview that choir status and the web console show: how each model
// performs, the current alerts, and what cannot be monitored. The coordinator collects its [Facts]
// and calls [Assess]:
//
//	report := monitor.Assess(monitor.Facts{State: s, Now: now, Nodes: nodes, …})
//	report.Overview.Concerns // the alerts, most severe first
//
// Alerts are not stored, so each one disappears as soon as its cause does. A job that cannot make
// progress, or that excludes a node, raises an alert immediately. A node that is merely switched
// off raises one once it has missed a run, or after a long weekend. docs/reference/alerts.md lists
// the thresholds.
package monitor

import (
	"crypto/x509"
	"slices"
	"time"

	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	day = 24 * time.Hour
	// weekend is the length of a long weekend, from Friday evening to early Tuesday morning. A node
	// that is offline for longer raises an alert.
	weekend = 84 * time.Hour
	// startGrace is how long nodes are given to connect after they or the coordinator have
	// restarted.
	startGrace = time.Minute
	// maxNamedNodes is the maximum number of node names that an alert lists.
	maxNamedNodes = 20
)

// Facts holds the inputs from which Assess computes the status overview.
type Facts struct {
	State    *state.State
	Dates    Dates
	Now      time.Time
	Started  time.Time // when this coordinator started
	Replicas []*choirv1.ReplicaStatus
	// Nodes lists the nodes that are not revoked, sorted by name.
	Nodes []Node
	// Assessments caches the analysis of live metrics from one call to Assess to the next.
	Assessments *Assessments
	// Outlooks describes when each running job trains next and what blocks it, keyed by job name.
	// It also has the Membership of paused jobs.
	Outlooks map[string]rounds.Outlook
	// WhyWaits describes what a running job is waiting for. It may query other coordinators.
	WhyWaits func(*state.Job) string
}

// Node holds a node's status, including which release of each model it serves. Condition is the
// node's monitoring report, or nil if it has sent none.
type Node struct {
	*choirv1.NodeStatus
	Condition *choirv1.Condition
	// NeverTrained is true if training rounds have closed since the node enrolled, but it
	// participated in none of them.
	NeverTrained bool
}

// Report is the result of Assess. It holds the status overview, and each node's health report and
// alerts.
type Report struct {
	overview.Summary
	nodes    []Node
	findings []*finding
}

// finding is an alert together with the full, sorted list of affected nodes.
type finding struct {
	overview.Alert
	nodes   []string
	pattern [2]string // the text before and after the jobs' names; see addForJob
	ofSets  bool      // raised by checkMembership
}

// assessor holds the working state of one call to Assess: its inputs and the alerts raised so far.
type assessor struct {
	Facts
	findings  []*finding
	views     map[string]*modelView // by model name
	protected map[release]bool      // cached results of isProtected
	runs      []endedRun

	stalledByPins []string // job names
}

// Assess computes the overview that choir status shows. It modifies the nodes' health reports
// (Condition) in facts.Nodes, removing any data that the privacy rules do not allow to be shown.
func Assess(facts Facts) *Report {
	a := &assessor{Facts: facts, protected: map[release]bool{}}
	a.runs = a.endedRuns()
	out := &choirv1.Overview{Cluster: a.State.Cluster, TimeMs: a.Now.UnixMilli()}
	for _, n := range a.Nodes {
		a.redact(n)
		out.Nodes++
		if n.Present {
			out.Present++
		} else if n.Resting {
			out.Resting++
		} else if len(out.Away) < maxNamedNodes {
			out.Away = append(out.Away, n.Name)
		}
	}
	out.Models = a.models()
	report := &Report{Summary: overview.Summary{Overview: out}, nodes: a.Nodes}
	for _, line := range slices.Concat(a.blindSpots(out.Models), a.maskedTablesNote(),
		a.unloggedNote()) {
		report.Unmonitored = append(report.Unmonitored, advice.New(line))
	}
	report.Unmonitored = append(report.Unmonitored, a.ownersNote()...)
	for _, line := range report.Unmonitored {
		out.BlindSpots = append(out.BlindSpots, line.String())
	}
	a.checkCluster()
	a.checkRestores()
	a.checkColumns()
	a.checkFloor()
	a.checkOffline()
	a.checkNodes()
	a.checkCodes()
	a.checkNeverStarted()
	out.RegroupPlan = a.checkMembership()
	for _, name := range a.State.ListedJobs() {
		a.checkJob(a.State.Jobs[name])
	}
	a.addStalePins()
	a.mergeSymptoms()
	slices.SortStableFunc(a.findings,
		func(x, y *finding) int { return overview.Compare(x.Concern, y.Concern) })
	for _, f := range a.findings {
		report.Alerts = append(report.Alerts, f.Alert)
	}
	out.Concerns = overview.Messages(report.Alerts)
	report.findings = a.findings
	return report
}

// Nodes returns the nodes that are not revoked, sorted by name. Protected data has been removed
// from their health reports, so the reports are safe to show.
func (r *Report) Nodes() []Node { return r.nodes }

// Node returns a node's health report, with protected data removed, and the alerts that affect the
// node. The report is nil if the node has sent none or is revoked.
func (r *Report) Node(name string) (reported *choirv1.Condition, concerns []overview.Alert) {
	if i := slices.IndexFunc(r.nodes, func(n Node) bool { return n.Name == name }); i >= 0 {
		reported = r.nodes[i].Condition
	}
	for _, f := range r.findings {
		if _, found := slices.BinarySearch(f.nodes, name); found {
			concerns = append(concerns, f.Alert)
		}
	}
	return reported, concerns
}

// add records an alert and the nodes that it affects, which must be sorted.
func (a *assessor) add(c *choirv1.Concern, fix advice.Text, nodes ...string) *finding {
	c.Nodes, c.NodeCount = slices.Clone(nodes[:min(len(nodes), maxNamedNodes)]), uint32(len(nodes))
	if c.Job != "" && c.Jobs == nil {
		c.Jobs = []string{c.Job}
	}
	f := &finding{Alert: overview.Alert{Concern: c, Fix: fix}, nodes: nodes}
	a.findings = append(a.findings, f)
	return f
}

// since returns the time since a Unix time in milliseconds.
func (a *assessor) since(ms int64) time.Duration { return a.Now.Sub(time.UnixMilli(ms)) }

func (a *assessor) checkCluster() {
	all := overview.CoordinatorAlerts(a.Replicas, a.Now)
	if root, err := x509.ParseCertificate(a.State.Root); err == nil {
		all = append(all, overview.CertificateAlert("the root certificate", root.NotAfter, a.Now,
			overview.CertificateWarningPeriod,
			advice.New("run ",
				advice.Choir("cluster rotate-root --root-key OLD --new-root-key NEW")))...)
	}
	for name, join := range a.State.Joins {
		all = append(all, overview.Alert{
			Concern: &choirv1.Concern{Kind: overview.Approval,
				Text: "coordinator " + name + " at " + join.Address + " has requested to join"},
			Fix: advice.New("run ", advice.Choir("cluster approve NAME --root-key FILE", name),
				", or reject the request with ", advice.Choir("token revoke ID", join.Token))})
	}
	for _, c := range all {
		a.add(c.Concern, c.Fix)
	}
}

// unreachable returns the names of the coordinators that do not respond.
func (a *assessor) unreachable() (names []string) {
	for _, r := range a.Replicas {
		if r.State == overview.Unreachable {
			names = append(names, r.Name)
		}
	}
	return names
}
