package modelcmd

import (
	"fmt"
	"io"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/workflow/modelcompress"
	"choir.example/internal/present/format"
	"choir.example/internal/present/metricfmt"
)

func printCompressResult(w io.Writer, r *modelcompress.Result) error {
	metric := "METRIC"
	if f := r.Variants[len(r.Variants)-1].Metrics.First(); f != nil {
		metric = strings.ToUpper(f.Title)
	}
	tab := cli.NewTable("VARIANT", "SIZE", "SMALLER", metric, "AGREEMENT", "LATENCY",
		"FASTER", "GATE")
	teacher := r.Variants[0]
	for i, v := range r.Variants {
		size, latency, gate := "", "", ""
		if v.Bytes > 0 {
			size = format.Bytes(v.Bytes)
		}
		if v.Latency > 0 {
			latency = fmt.Sprintf("%.1f µs", v.Latency*1e6)
		}
		if i > 0 {
			gate = gateStatus(v)
		}
		tab.Add(v.Name, size, ratio(float64(teacher.Bytes), float64(v.Bytes)),
			metricfmt.Text(v.Metrics.First()), format.Metric(v.Agreement), latency,
			ratio(teacher.Latency, v.Latency), gate)
	}
	if err := tab.Print(w, "no variants"); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "\ncompared on %s that were held out from student training\n",
		format.Count(r.Rows, "row"))
	if r.MetricRows > 0 && err == nil {
		_, err = fmt.Fprintf(w, "the metrics in the table were measured on a different set of %s, "+
			"which has no teacher outputs\n", format.Count(r.MetricRows, "validation row"))
	}
	for _, v := range r.Variants[1:] {
		if v.Hint != "" && err == nil {
			_, err = fmt.Fprintf(w, "%s fails its quality gate: %s\n  %s\n", v.Name, v.Reason, v.Hint)
		}
	}
	return err
}

func gateStatus(v modelcompress.Variant) string {
	switch {
	case v.Passes == nil:
		return "skipped (no labels)"
	case *v.Passes:
		return "passes"
	}
	return "fails"
}

func ratio(a, b float64) string {
	if a == 0 || b == 0 {
		return ""
	}
	return fmt.Sprintf("%.1f×", a/b)
}
