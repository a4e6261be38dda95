package democmd

import (
	"fmt"
	"io"
	"path/filepath"

	"choir.example/cmd/choir/internal/demo"
	"choir.example/internal/present/format"
)

// printDemo prints the demo's result as human-readable text.
func printDemo(w io.Writer, r *demo.DemoResult, keep string) error {
	fmt.Fprintf(w, "%s, %s, %s, seed %d: %.1f s\n", format.Count(r.Coordinators, "coordinator"),
		format.Count(r.Nodes, "node"), format.Count(r.Rounds, "round"), r.Seed, r.Seconds)
	if r.About != nil && r.About.Smaller != "" {
		fmt.Fprintf(w, "to finish quickly, the demo uses %s\n", r.About.Smaller)
	}
	f := r.Failover
	failover := "leader %s killed in round %d: the next batch was committed after %.2f s\n"
	if r.Masks != nil {
		fmt.Fprintf(w, "secure aggregation: %v\n", r.Masks)
		failover = "leader %s killed in round %d, just before unmasking: the round resumed after %.2f s\n"
	}
	if f.Victim != "" {
		fmt.Fprintf(w, failover, f.Victim, f.Round, f.Seconds)
	}
	fmt.Fprintf(w, "updates: %d receipts, %d counted, %d lost, %d counted twice\n",
		f.Receipts, f.Counted,
		f.Lost, f.Twice)
	fmt.Fprintf(w, "audit log: %d records, verified offline: %v\n\n", r.Audit.Records,
		r.Audit.Verified)
	printTrained(w, r.Trained)
	if r.Privacy != nil {
		fmt.Fprintln(w, r.PrivacyLine())
	}
	if len(r.Released) > 0 {
		title, width := r.Released[0].Figure.Title, columnWidth(r.Released[0].Figure)
		fmt.Fprintf(w, "\n%-14s  %7s  %*s  %9s  %9s   in-process latency, one core\n",
			"variant", "bytes", width,
			title, "p50", "p99")
		for _, v := range r.Released {
			fmt.Fprintf(w, "%-14s  %7d  %*s  %6.1f µs  %6.1f µs\n", v.Name, v.Bytes, width, v.Figure, v.P50,
				v.P99)
		}
		fmt.Fprintf(w, "%-14s  %7s  %*s  %6.1f µs  %6.1f µs   %s over HTTP\n\n", "", "", width, "",
			r.HTTP.P50, r.HTTP.P99, r.HTTPVariant)
	}
	fmt.Fprintf(w, "uplink: %d bytes per node per round, including TLS; %s\n", r.Uplink,
		r.SumsGap())
	fmt.Fprintf(w, "prediction from a node: %s\nmeaning: %s\n\n", r.Answer, r.Said())
	if keep != "" {
		fmt.Fprintf(w, "verify the audit log yourself: choir audit verify %s --root %s\n",
			filepath.Join(keep, "audit", "run.bundle"),
			"$(cat "+filepath.Join(keep, "audit", "root.fingerprint")+")")
	}
	_, err := fmt.Fprintf(w, "report: %s\n", r.Report)
	return err
}

// printTrained prints a table that compares the metrics of the federated model with those of models
// trained without a federation.
func printTrained(w io.Writer, trained []demo.Training) {
	for i, t := range trained {
		if i == 0 {
			fmt.Fprintf(w, "%-30s", "trained on")
			for _, f := range t.Held {
				fmt.Fprintf(w, "  %*s", columnWidth(f), f.Title)
			}
			fmt.Fprintln(w)
		}
		fmt.Fprintf(w, "%-30s", t.Name)
		for _, f := range t.Held {
			fmt.Fprintf(w, "  %*s", columnWidth(f), f)
		}
		fmt.Fprintln(w)
	}
}

// columnWidth returns the width of a metric's column.
func columnWidth(f demo.Figure) int {
	return max(len(f.Title), len("0.0099"))
}

// stageText describes the progress of the demo.
func stageText(s demo.DemoProgress) string {
	if s.Round == 0 || s.Round >= s.Of { // no round is running
		return s.Stage
	}
	line := fmt.Sprintf("%s: round %d of %d", s.Stage, s.Round, s.Of)
	if s.After > 0 {
		line += fmt.Sprintf(", %s %s after round %d", s.Best.Title, format.Metric(s.Best.Value), s.After)
	}
	return line
}
