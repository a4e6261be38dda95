package auditreport

import (
	_ "embed"
	"errors"
	"html/template"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/names"
	"choir.example/internal/present/oversight"
	"choir.example/internal/present/plot"
)

//go:embed page.html
var pageTemplate string

// HTML renders the report as a single self-contained page of at most 1 MB. If the page would be
// larger, HTML combines rounds and per-day privacy totals into summaries and omits old entries. The
// page then states what was shortened.
func (r *Report) HTML() ([]byte, error) {
	for d := fullDetail; d > 0; d /= 2 {
		if b, err := r.render(d); !errors.Is(err, errTooLong) {
			return b, err
		}
	}
	return nil, errTooLong
}

func (r *Report) render(d detailLevel) ([]byte, error) {
	t, err := template.New("report").Funcs(template.FuncMap{
		"up": oversight.FormatEpsilon, "curve": epsilonChart, "newGroups": newGroups,
		"style": func() template.CSS { return plot.Style },

		"names": d.names, "spending": d.spending, "jobs": d.jobs, "events": d.events, "acts": d.acts,
		"nodes": d.nodes, "periods": d.periods, "orders": d.orders, "outstanding": d.outstanding,
		"spans": d.spans, "participants": d.participants, "earlier": d.earlier,
		"advice": orderAdvice,
	}).Parse(pageTemplate)
	if err != nil {
		return nil, err
	}
	var s pageWriter
	err = t.Execute(&s, r)
	return advice.Context{}.Fill(names.ShowHTML(s.b.Bytes())), err
}

func joinNames(all []string) string { return strings.Join(all, ", ") }

// spending lists a round's invited nodes, with one line for each amount of privacy budget (epsilon)
// spent.
func (d detailLevel) spending(r *Round) (lines []string) {
	nodes := map[float64][]string{}
	for _, node := range r.Invited {
		nodes[r.Epsilon[node]] = append(nodes[r.Epsilon[node]], node)
	}
	for _, epsilon := range slices.Sorted(maps.Keys(nodes)) {
		text := oversight.FormatEpsilon(epsilon)
		if honest, ok := r.HonestPeers[nodes[epsilon][0]]; ok {
			text += " (" + oversight.FormatEpsilon(honest) + " with honest peers)"
		}
		lines = append(lines, text+": "+d.names(nodes[epsilon]))
	}
	return lines
}

// epsilonChart plots the highest epsilon spent by any node after each round of a private job.
func epsilonChart(j *Job) template.HTML {
	line, highest := plot.Line{Name: "highest of any node", End: true}, 0.0
	const points = 200
	step := len(j.Rounds)/points + 1
	for i, r := range j.Rounds {
		highest = max(highest, r.maxEpsilon)
		if i%step == 0 || i == len(j.Rounds)-1 {
			line.X, line.Y = append(line.X, float64(r.Round)), append(line.Y, highest)
		}
	}
	limit := j.Privacy.Epsilon
	if j.SharedNoise != nil {
		limit = j.SharedNoise.Epsilon
	}
	c := plot.Chart{Title: "epsilon", XLabel: "round", Lines: []plot.Line{line},
		Levels: []plot.Level{{Name: "job limit", Y: limit}}}
	return template.HTML(c.SVG())
}
