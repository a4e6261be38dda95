// Package monitor turns what the coordinators know into the overview: how each model does, what
// needs a person, and what cannot be seen.
//
//	report := monitor.Assess(monitor.Facts{State: s, Now: now, Nodes: nodes, …})
//	report.Overview.Concerns // worst first
//
// It remembers no concerns, so each ends when its cause does. A job that cannot work, or that
// excludes a node, raises one at once. A node that is merely off gets a weekend's time.
// docs/how-to/monitor.md lists the thresholds.
package monitor

import (
	"crypto/x509"
	"slices"
	"time"

	"choir.example/coordinator/internal/rounds"
	"choir.example/coordinator/state"
	"choir.example/internal/present/overview"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	day = 24 * time.Hour
	// weekend lasts from Friday evening to early on Tuesday.
	weekend = 84 * time.Hour
	// startGrace is the time that nodes get to connect after they or the coordinator have restarted.
	startGrace = time.Minute
	// maxNamedNodes is the number of nodes that a concern lists.
	maxNamedNodes = 20
)

// Facts are what an overview follows from.
type Facts struct {
	State       *state.State
	Dates       Dates
	Now         time.Time
	Started     time.Time // of this coordinator
	Replicas    []*choirv1.ReplicaStatus
	Nodes       []Node                    // that are not revoked, by name
	Assessments *Assessments              // of earlier overviews
	Outlooks    map[string]rounds.Outlook // of the running jobs, by name
	// WhyWaits says what a running job waits for. It may ask other coordinators.
	WhyWaits func(*state.Job) string
}

// Node is a node with its uptake of all models, and its condition if it tells one.
type Node struct {
	*choirv1.NodeStatus
	Condition *choirv1.Condition
	// NeverTrained says that training rounds have closed since its enrolment, all without it.
	NeverTrained bool
}

// Report is the overview, and what it says about single nodes.
type Report struct {
	Overview *choirv1.Overview
	nodes    []Node
	findings []finding
}

// finding is a concern with all its nodes, sorted.
type finding struct {
	*choirv1.Concern
	nodes []string
}

// assessor holds the facts, and the findings so far.
type assessor struct {
	Facts
	findings  []finding
	protected map[release]bool // what isProtected has said
}

// Assess makes the overview. It removes from the nodes' conditions what may not be shown.
func Assess(facts Facts) *Report {
	a := &assessor{Facts: facts, protected: map[release]bool{}}
	out := &choirv1.Overview{Cluster: a.State.Cluster, TimeMs: a.Now.UnixMilli()}
	for _, n := range a.Nodes {
		a.redact(n)
		out.Nodes++
		if n.Present {
			out.Present++
		} else if n.Resting {
			out.Resting++
		}
	}
	out.Models = a.models()
	out.BlindSpots = a.blindSpots(out.Models)
	a.checkCluster()
	a.checkColumns()
	a.checkNodes()
	a.checkNeverStarted()
	for _, name := range a.State.ListedJobs() {
		a.checkJob(a.State.Jobs[name])
	}
	slices.SortStableFunc(a.findings,
		func(x, y finding) int { return overview.Compare(x.Concern, y.Concern) })
	for _, f := range a.findings {
		out.Concerns = append(out.Concerns, f.Concern)
	}
	return &Report{Overview: out, nodes: a.Nodes, findings: a.findings}
}

// Nodes returns the nodes that are not revoked, by name. Their conditions may be shown.
func (r *Report) Nodes() []Node { return r.nodes }

// Node returns what may be shown of a node's condition, and the concerns that include the node. The
// condition is nil if the node tells none, or is revoked.
func (r *Report) Node(name string) (reported *choirv1.Condition, concerns []*choirv1.Concern) {
	if i := slices.IndexFunc(r.nodes, func(n Node) bool { return n.Name == name }); i >= 0 {
		reported = r.nodes[i].Condition
	}
	for _, f := range r.findings {
		if _, found := slices.BinarySearch(f.nodes, name); found {
			concerns = append(concerns, f.Concern)
		}
	}
	return reported, concerns
}

// add records a concern and its sorted nodes.
func (a *assessor) add(c *choirv1.Concern, nodes ...string) {
	c.Nodes, c.NodeCount = slices.Clone(nodes[:min(len(nodes), maxNamedNodes)]), uint32(len(nodes))
	a.findings = append(a.findings, finding{c, nodes})
}

// since returns the time since a Unix time in milliseconds.
func (a *assessor) since(ms int64) time.Duration { return a.Now.Sub(time.UnixMilli(ms)) }

func (a *assessor) checkCluster() {
	all := overview.CoordinatorAlerts(a.Replicas, a.Now)
	if root, err := x509.ParseCertificate(a.State.Root); err == nil {
		all = append(all, overview.CertificateAlert("the root", root.NotAfter, a.Now,
			overview.CertificateWarningPeriod,
			"choir cluster rotate-root --root-key OLD --new-root-key NEW")...)
	}
	for name, join := range a.State.Joins {
		all = append(all, &choirv1.Concern{Kind: overview.Approval,
			Text: "coordinator " + name + " at " + join.Address + " asks to join",
			Cure: "choir cluster approve " + name + " --root-key FILE, or refuse it: " +
				"choir token revoke " + join.Token})
	}
	for _, c := range all {
		a.add(c)
	}
}

// unreachable lists the coordinators that do not answer.
func (a *assessor) unreachable() (names []string) {
	for _, r := range a.Replicas {
		if r.State == overview.Unreachable {
			names = append(names, r.Name)
		}
	}
	return names
}
