package monitor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/present/format"
	"choir.example/internal/present/overview"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	tooFewOutcomes = "too few recent outcomes"
	noRelease      = "it has no release"
)

// whyNoReports says why a node tells nothing about its rows, or "".
func whyNoReports(n Node) string {
	switch {
	case n.Condition != nil:
		return n.Condition.Withheld
	case n.LastContactMs == 0:
		return "not heard yet"
	}
	return "just started, or too old a version"
}

// reasonCounts counts nodes by the reason why they tell nothing.
type reasonCounts map[string]int

// String names the commonest reasons. It is empty without any.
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
	return "no figures from " + strings.Join(parts, ", ")
}

// blindSpots says in a few lines what the coordinators cannot see.
func (a *assessor) blindSpots(models []*choirv1.ModelOverview) (lines []string) {
	if down := a.unreachable(); len(down) > 0 {
		lines = append(lines, "the last reports of nodes that called "+overview.Names(down))
	}
	if why := WhyNoMetrics(a.State); why != "" {
		return append(lines, "nodes tell nothing of quality, drift or imports: "+why)
	}
	unreported := reasonCounts{}
	for _, n := range a.Nodes {
		if why := whyNoReports(n); why != "" {
			unreported[why]++
		}
	}
	if len(unreported) > 0 {
		lines = append(lines, "quality, drift and imports: "+unreported.String())
	}
	byReason, silence := map[string][]string{}, "no node tells of 50 recent outcomes"
	if !slices.ContainsFunc(a.Nodes, func(n Node) bool { return whyNoReports(n) == "" }) {
		silence = "no node tells figures"
	}
	for _, m := range models {
		if m.Live == nil && m.Release > 0 {
			r, _ := a.State.Release(m.Model, m.Release)
			why := cmp.Or(whyProtected(a.State, r), silence)
			byReason[why] = append(byReason[why], m.Model)
		}
	}
	for _, why := range slices.Sorted(maps.Keys(byReason)) {
		lines = append(lines, fmt.Sprintf("live quality of %s: %s", overview.Names(byReason[why]), why))
	}
	return lines
}
