package auditreport

import (
	"bytes"
	_ "embed"
	"fmt"
	"html/template"
	"maps"
	"math"
	"slices"
	"strings"

	"choir.example/internal/leaf/plaintext"
	"choir.example/internal/leaf/plot"
)

//go:embed page.html
var page string

// HTML returns the report as one page that loads nothing from elsewhere.
func (r *Report) HTML() ([]byte, error) {
	t, err := template.New("report").Funcs(template.FuncMap{
		"names": names, "up": roundedUp, "spending": spending, "curve": curve, "newGroups": newGroups,
		"style": func() template.CSS { return plot.Style },
	}).Parse(page)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	err = t.Execute(&b, r)
	return plaintext.ShowBidi(b.Bytes()), err
}

func names(all []string) string { return strings.Join(all, ", ") }

func roundedUp(epsilon float64) string { return fmt.Sprintf("%.3f", math.Ceil(epsilon*1e3)/1e3) }

// spending lists a round's nodes by what they have spent.
func spending(r *Round) (lines []string) {
	nodes := map[float64][]string{}
	for _, node := range r.Invited {
		nodes[r.Epsilon[node]] = append(nodes[r.Epsilon[node]], node)
	}
	for _, epsilon := range slices.Sorted(maps.Keys(nodes)) {
		text := roundedUp(epsilon)
		if honest, ok := r.HonestPeers[nodes[epsilon][0]]; ok {
			text += " (" + roundedUp(honest) + " with honest peers)"
		}
		lines = append(lines, text+": "+names(nodes[epsilon]))
	}
	return lines
}

// curve draws the most that a node has spent after each round of a private job.
func curve(j *Job) template.HTML {
	line, most := plot.Line{Name: "node that spent most", End: true}, 0.0
	for _, r := range j.Rounds {
		for _, epsilon := range r.Epsilon {
			most = max(most, epsilon)
		}
		line.X, line.Y = append(line.X, float64(r.Round)), append(line.Y, most)
	}
	limit := j.Privacy.Epsilon
	if j.Shared != nil {
		limit = j.Shared.Epsilon
	}
	c := plot.Chart{Title: "epsilon", XLabel: "round", Lines: []plot.Line{line},
		Levels: []plot.Level{{Name: "the job's limit", Y: limit}}}
	return template.HTML(c.SVG())
}
