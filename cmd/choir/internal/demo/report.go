package demo

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"slices"
	"strings"

	"choir.example/internal/present/format"
	"choir.example/internal/present/plot"
)

//go:embed report.html
var pageText string

// page is the template of the demo's report, a self-contained HTML page without scripts.
var page = template.Must(template.New("report").Funcs(template.FuncMap{
	"shown": func(f Figure) string { return strings.ReplaceAll(f.String(), " ", "\u00a0") },
	"us":    formatLatency,
	"num":   groupThousands,
	"count": func(n any, noun string) string {
		return format.Plural(groupThousands(n), noun, noun+"s")
	},
	"short": func(digest string) string { return digest[:min(12, len(digest))] + "…" },
}).Parse(pageText))

// WriteReport writes the demo's HTML page.
func WriteReport(w io.Writer, r *DemoResult) error {
	curve, untrained := trimCurve(r.Learning)
	var killed float64 // round in which the leader was killed, or 0
	if r.Failover.Victim != "" {
		killed = float64(r.Failover.Round)
	}
	learning := func(of Figure) template.HTML {
		value := func(name string, all []Figure) string {
			return name + ": " + format.Metric(findMetric(all, of.Key))
		}
		c := plot.Chart{Title: capitalise(of.Title), XLabel: "training rounds completed"}
		line := plot.Line{End: true}
		for _, p := range curve {
			line.X, line.Y = append(line.X, float64(p.Round)), append(line.Y, findMetric(p.Figures, of.Key))
			if p.Round == r.Rounds {
				line.Name = value("final federated model", p.Figures)
			}
		}
		c.Lines = []plot.Line{line}
		for _, t := range r.Trained {
			if len(t.Validation) > 0 && t.Key != "federated" {
				c.Levels = append(c.Levels,
					plot.Level{Name: value(t.Name, t.Validation), Y: findMetric(t.Validation, of.Key)})
			}
		}
		// Draw the "leader killed" marker in the middle of the round in which the leader was
		// killed.
		return drawChart(c, killed-0.5)
	}
	var charts []template.HTML
	if len(curve) > 0 {
		// Chart the primary metric and the loss, which are the first and the last of the metrics.
		all := curve[len(curve)-1].Figures
		charts = append(charts, learning(all[0]), learning(all[len(all)-1]))
	}
	var x, sent []float64
	for _, p := range r.Sent {
		x, sent = append(x, float64(p.Round)),
			append(sent, float64(p.Bytes)/1000/float64(max(p.Updates, 1)))
	}
	err := page.Execute(w, map[string]any{
		"R": r, "F": r.Failover, "About": r.description(), "Style": template.CSS(plot.Style),
		"Untrained": untrained, "Smallest": smallestVariant(r.Released),
		"Request": indentJSON(r.Request), "Answer": indentJSON(r.Answer),
		"Charts": charts, "Said": r.Said(),
		"Bytes": drawChart(plot.Chart{Title: "kB sent by each node, including TLS", XLabel: "round",
			Lines: []plot.Line{{X: x, Y: sent}}}, killed),
	})
	if err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	return nil
}

// capitalise converts the first letter of a title to upper case.
func capitalise(title string) string { return strings.ToUpper(title[:1]) + title[1:] }

// Said returns the demo's prediction as a sentence.
func (r *DemoResult) Said() string {
	a := r.description()
	if len(r.Outputs) == 0 {
		return a.predictionName
	}
	if list, ok := r.Outputs[0].Value.([]any); ok {
		return fmt.Sprintf("%s the %s", a.predictionName, r.names[list[0]])
	}
	value, number := r.Outputs[0].Value.(float64)
	switch {
	case !number:
		return fmt.Sprintf("%s %v", a.predictionName, r.Outputs[0].Value)
	case a.unit == "%":
		return fmt.Sprintf("%s %.2f\u00a0%%", a.predictionName, 100*value)
	}
	return fmt.Sprintf("%s %.1f\u00a0%s", a.predictionName, value, a.unit)
}

// drawChart renders a chart as SVG. If x is positive, it adds a "leader killed" marker at that
// position on the x axis.
func drawChart(c plot.Chart, x float64) template.HTML {
	if x > 0 {
		c.Marks = []plot.Mark{{X: x, Text: "leader killed"}}
	}
	// The SVG is safe to embed as HTML, because package plot escapes all text.
	return template.HTML(c.SVG())
}

// trimCurve removes the point for the untrained model from a learning curve, if enough other points
// remain. The untrained model is so much worse that, on the same scale, later progress would look
// like a flat line.
func trimCurve(curve []Learnt) (points []Learnt, untrained *Learnt) {
	if len(curve) > 4 && curve[0].Round == 0 {
		return curve[1:], &curve[0]
	}
	return curve, nil
}

// smallestVariant returns the variant with the fewest bytes, or nil if there is none.
func smallestVariant(vs []DemoVariant) *DemoVariant {
	if len(vs) == 0 {
		return nil
	}
	v := slices.MinFunc(vs, func(a, b DemoVariant) int { return a.Bytes - b.Bytes })
	return &v
}

// formatLatency formats microseconds.
func formatLatency(us float64) string {
	if us >= 1000 {
		return fmt.Sprintf("%.1f\u00a0ms", us/1000)
	}
	return fmt.Sprintf("%.1f\u00a0µs", us)
}

// groupThousands formats an integer with commas as thousands separators.
func groupThousands(n any) string { return format.Thousands(fmt.Sprint(n), ",") }

// indentJSON indents only the two outer levels of JSON, so that each input of a prediction request
// is on one line.
func indentJSON(text string) string {
	var b strings.Builder
	depth, quoted, escaped := 0, false, false
	line := func() { b.WriteString("\n" + strings.Repeat("  ", depth)) }
	for _, c := range text {
		switch {
		case quoted:
			b.WriteRune(c)
			quoted, escaped = c != '"' || escaped, c == '\\' && !escaped
			continue
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			if depth--; depth < 2 {
				line()
			}
		}
		b.WriteRune(c)
		switch opened := c == '{' || c == '[' || c == ','; {
		case opened && depth <= 2 && depth > 0:
			line()
		case c == ',' || c == ':':
			b.WriteByte(' ')
		}
		quoted = c == '"'
	}
	return b.String()
}
