package simulatecmd

import (
	"fmt"
	"io"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/simulate/report"
)

// printNodes prints how each model's metric varies over the nodes, averaged over the seeds.
func printNodes(w io.Writer, r *report.Report) error {
	tables := r.NodeTables()
	if len(tables) == 0 {
		return nil
	}
	first := 0
	if len(r.Setups) == 1 {
		first = 1 // a single setup needs no label
	}
	for _, table := range tables {
		head := []string{"SETUP", "OVER NODES"}
		for _, statistic := range table.Statistics {
			head = append(head, strings.ToUpper(statistic))
		}
		tab := cli.NewTable(head[first:]...)
		for _, s := range table.Rows {
			row := []any{s.Setup, s.Metric}
			for _, v := range s.Values {
				row = append(row, formatMetric(v.Mean))
			}
			tab.Add(row[first:]...)
		}
		fmt.Fprintln(w)
		if err := tab.Print(w, ""); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintln(w, r.NodesNote())
	return err
}
