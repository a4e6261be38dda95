package monitor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/overview"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	tooFewOutcomes = "too few recent predictions with a known outcome"
	noRelease      = "the model has no release"
)

// whyNoReports returns the reason why a node reports no metrics about its rows, or "" if it reports
// them.
func whyNoReports(n Node) string {
	switch {
	case n.Condition != nil:
		return n.Condition.Withheld
	case n.LastContactMs == 0:
		return "not connected yet"
	}
	return "just started, or running a version of choir that is too old to report metrics"
}

// reasonCounts counts the nodes that report no metrics, by reason.
type reasonCounts map[string]int

// String lists the most common reasons why nodes report no metrics, with the number of nodes for
// each reason. It returns "" if there are no such nodes.
func (t reasonCounts) String() string {
	const maxShown = 4
	reasons := slices.SortedFunc(maps.Keys(t),
		func(a, b string) int { return cmp.Or(cmp.Compare(t[b], t[a]), cmp.Compare(a, b)) })
	var parts []string
	others := 0
	for i, why := range reasons {
		if i < maxShown {
			parts = append(parts, fmt.Sprintf("%s (%s)", format.Count(t[why], "node"), why))
		} else {
			others += t[why]
		}
	}
	if others > 0 {
		parts = append(parts, fmt.Sprint(others, " more"))
	}
	if len(parts) == 0 {
		return ""
	}
	return "no metrics from " + strings.Join(parts, ", ")
}

// blindSpots returns a few lines that describe what the coordinators cannot monitor.
func (a *assessor) blindSpots(models []*choirv1.ModelOverview) (lines []string) {
	if down := a.unreachable(); len(down) > 0 {
		lines = append(lines, "the latest reports of nodes that were connected to "+overview.Names(down))
	}
	for _, m := range models {
		if m.LiveIsValidation {
			lines = append(lines, "live metrics of "+m.Model+": "+m.Blind)
		}
	}
	if why := WhyNoMetrics(a.State); why != "" {
		return append(lines, "nodes report no live metrics, drift or imports: "+why)
	}
	unreported := reasonCounts{}
	for _, n := range a.Nodes {
		if why := whyNoReports(n); why != "" {
			unreported[why]++
		}
	}
	if len(unreported) > 0 {
		lines = append(lines, "live metrics, drift and imports: "+unreported.String())
	}
	byReason, silence := map[string][]string{}, "no node reports at least 50 recent predictions "+
		"with a known outcome"
	if !slices.ContainsFunc(a.Nodes, func(n Node) bool { return whyNoReports(n) == "" }) {
		silence = "no node reports metrics"
	}
	for _, m := range models {
		if m.Live == nil && m.Release > 0 {
			r, _ := a.State.Release(m.Model, m.Release)
			why := cmp.Or(whyProtected(a.State, r), silence)
			if r.ForDevices {
				why = "devices never report them"
			}
			byReason[why] = append(byReason[why], m.Model)
		}
	}
	for _, why := range slices.Sorted(maps.Keys(byReason)) {
		lines = append(lines, fmt.Sprintf("live metrics of %s: %s", overview.Names(byReason[why]), why))
	}
	return lines
}

// ownersNote returns a line on who can see what the privacy rules hide, if they hide anything.
func (a *assessor) ownersNote() []advice.Text {
	hidden := WhyNoMetrics(a.State) != "" ||
		slices.ContainsFunc(a.Nodes, func(n Node) bool { return n.Condition.GetWithheld() != "" })
	for _, v := range a.views {
		hidden = hidden || v.Release > 0 && whyProtected(a.State, v.release) != ""
	}
	if !hidden || len(a.Nodes) == 0 {
		return nil
	}
	return []advice.Text{advice.New("each owner can see a node's own alerts with ",
		advice.Choir("node status --check"))}
}
