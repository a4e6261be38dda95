package monitor

import (
	"cmp"
	"maps"
	"slices"

	"choir.example/internal/alerts"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/overview"
	"choir.example/internal/protocol/alertcode"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// allowsCodes reports whether masked nodes may report their alerts as codes. Under a cap on
// epsilon, every node has a privacy budget.
func allowsCodes(s *state.State) bool { return s.Policy.Epsilon == "" }

// MaskRules returns what a poll reply tells a node about its masked tables.
func MaskRules(s *state.State) *choirv1.MaskRules {
	var tables []string
	for _, j := range s.Jobs {
		if j.Table != "" && !j.Ended() && j.Declared().Masks.On {
			tables = append(tables, j.Table)
			tables = slices.AppendSeq(tables, maps.Keys(s.Tables[j.Table].Copies))
		}
	}
	return &choirv1.MaskRules{AlertCodes: allowsCodes(s), Tables: sortedSet(tables)}
}

type reportedCode struct{ code, subject string }

// checkCodes raises one alert for each code that masked nodes report.
func (a *assessor) checkCodes() {
	nodes := map[reportedCode][]string{}
	for _, n := range a.Nodes {
		if a.offlineFor(n) > weekend {
			continue
		}
		for _, c := range n.Condition.GetCodes() {
			v := a.views[c.Subject]
			if alertcode.IsAboutTable(c.Code) || v != nil && v.Release > 0 {
				key := reportedCode{c.Code, c.Subject}
				nodes[key] = append(nodes[key], n.Name)
			}
		}
	}
	byCount := slices.SortedFunc(maps.Keys(nodes), func(x, y reportedCode) int {
		return cmp.Or(len(nodes[y])-len(nodes[x]), cmp.Compare(x.subject, y.subject),
			cmp.Compare(y.code, x.code))
	})
	counts := map[string]int{}
	others := map[string][]string{}
	models := map[string][]string{} // of the codes in `others`
	for _, c := range byCount {
		x := alerts.OfCode(&choirv1.AlertCode{Code: c.code, Subject: c.subject})
		counts[x.Code]++
		if counts[x.Code] > maxAlertsPerKind {
			others[x.Code] = append(others[x.Code], nodes[c]...)
			models[x.Code] = append(models[x.Code], x.Model)
		} else {
			a.addCode(x, nodes[c])
		}
	}
	for kind, names := range others {
		names = sortedSet(names)
		more := format.Count(counts[kind]-maxAlertsPerKind, "more alert")
		a.add(&choirv1.Concern{Kind: kind, Jobs: a.jobsOf(models[kind]),
			Text: overview.Nodes(names) + ": " + more + " of this kind"}, codeFix(names), names...)
	}
}

// addCode raises the alert for a code. If a run's sums already show the problem, their alert gains
// the nodes instead.
func (a *assessor) addCode(x alerts.Alert, nodes []string) {
	c := &choirv1.Concern{Kind: x.Code, Critical: x.Critical, Model: x.Model,
		Text: overview.Nodes(nodes) + ": " + x.Text}
	fix := codeFix(nodes)
	if v := a.views[x.Model]; v != nil {
		c.Job = v.Job
		// Without figures, a drop counts as the fleet's if most nodes report it.
		fleetWide := 2*len(nodes) > int(v.Due)
		c.Critical = c.Critical || x.Code == overview.Quality && fleetWide
		pooled := func(f *finding) bool {
			return f.Kind == c.Kind && f.Model == c.Model && len(f.nodes) == 0
		}
		if i := slices.IndexFunc(a.findings, pooled); i >= 0 {
			f := a.findings[i]
			c.Text = f.Text + "; " + c.Text
			c.Critical = c.Critical || f.Critical
			fix = advice.New(f.Fix, "; ", fix)
			a.findings = slices.Delete(a.findings, i, i+1)
		} else if x.Code == overview.Baseline && !x.Critical && !fleetWide {
			return // a small node alone cannot show a clear lead, even for a good model
		}
	}
	a.add(c, fix, nodes...)
}

func codeFix(nodes []string) advice.Text {
	return advice.New("run ", advice.Choir("node status"), " on ", overview.Nodes(nodes),
		" for the details and the fix; under masks, only a code leaves a node")
}

// maskedTablesNote returns a line about the masked tables of nodes that report on other tables.
func (a *assessor) maskedTablesNote() []string {
	var tables []string
	nodes := 0
	for _, n := range a.Nodes {
		if masked := n.Condition.GetMaskedTables(); len(masked) > 0 {
			tables = append(tables, masked...)
			nodes++
		}
	}
	if nodes == 0 {
		return nil
	}
	return []string{"live metrics, drift and import times of " + overview.Names(sortedSet(tables)) +
		": masks hide them on " + format.Count(nodes, "node")}
}
