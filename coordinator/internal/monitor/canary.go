package monitor

import (
	"fmt"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// canaryDecisionTimeout is how long a canary may collect feedback before an alert asks an operator
// to promote it or roll it back.
const canaryDecisionTimeout = 7 * day

// WhyNoCanaryCounts returns the reason why the coordinators will never be able to compare a canary
// with the previous release. The comparison needs canary counts (the serving metrics that nodes
// report) for both releases. The result is "" if nodes can send them.
func WhyNoCanaryCounts(s *state.State, r state.Release, nodes []Node) string {
	before, _ := s.Release(r.Model, r.Canary.After)
	if before.Recalled > 0 {
		return fmt.Sprintf("the other nodes have no release, because release %d was recalled",
			before.Version)
	}
	if why := WhyNoMetrics(s); why != "" {
		return "nodes send no canary counts: " + why
	}
	if len(nodes) == 0 && s.DeviceCount() > 0 {
		return "devices send no canary counts"
	}
	for _, one := range []state.Release{r, before} {
		if why := whyProtected(s, one); why != "" {
			return fmt.Sprintf("nodes send no canary counts for release %d: %s", one.Version, why)
		}
	}
	for _, version := range []uint64{r.Version, r.Canary.After} {
		withheld, others := countWithholding(nodes, func(node string) bool {
			return r.Gets(node) == (version == r.Version)
		})
		if len(withheld) > 0 && others == 0 {
			return fmt.Sprintf("no node with release %d sends canary counts: %s", version, withheld)
		}
	}
	return ""
}

// MissingCanaryCounts describes how many nodes withhold the serving metrics that are needed to
// assess a canary, and why. It returns "" if no node does.
func MissingCanaryCounts(nodes []Node) string {
	withheld, _ := countWithholding(nodes, func(string) bool { return true })
	return withheld.String()
}

// countWithholding counts how many of the selected nodes withhold their serving metrics, grouped by
// reason. The second result is the number of selected nodes that do not withhold them. Revoked
// nodes and nodes that serve no predictions are ignored.
func countWithholding(
	nodes []Node, selected func(node string) bool,
) (withheld reasonCounts, others int) {
	withheld = reasonCounts{}
	for _, n := range nodes {
		switch why := n.Condition.GetWithheld(); {
		case n.Revoked || !selected(n.Name) || n.Report != nil && !n.Report.Predicts:
		case why != "":
			withheld[why]++
		default:
			others++
		}
	}
	return withheld, others
}

// checkCanary raises an alert if a canary release cannot be evaluated. It also raises one if no
// operator has promoted or rolled back the canary within canaryDecisionTimeout. If several canaries
// were released in a row, the timeout starts at the first one.
func (a *assessor) checkCanary(r state.Release) {
	if !r.IsCanary() || r.Deleted {
		return
	}
	problem := WhyNoCanaryCounts(a.State, r, a.Nodes)
	fix := advice.New("run ", advice.Choir("model promote MODEL --force", r.Model))
	if problem == "" {
		began := a.Dates.ReleaseTime(a.firstAfter(r.Model, r.Canary.After, state.Release.IsCanary))
		if began == 0 || a.since(began) < canaryDecisionTimeout {
			return
		}
		problem = fmt.Sprintf("the other nodes have stayed on release %d for %s", r.Canary.After,
			overview.FormatDuration(a.since(began)))
		fix = advice.New("run ", advice.Choir("model promote MODEL", r.Model),
			" (add --force if the canary cannot be evaluated)")
	}
	if kept, _ := a.State.Release(r.Model, r.Canary.After); !kept.Deleted {
		fix = advice.New(fix, "; or run ",
			advice.Choir("model rollback MODEL --to VERSION", r.Model, kept.Version))
	}
	a.add(&choirv1.Concern{Kind: overview.Canary, Model: r.Model, Job: r.Job,
		Text: fmt.Sprintf("release %d of %s is a canary; %s", r.Version, r.Model, problem)}, fix)
}
