package nodecmd

import (
	"fmt"
	"io"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/eval/drift"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/node"
)

// checkAlerts returns the result of --check.
func checkAlerts(all []node.Alert) error {
	if len(all) > 0 {
		return cli.ErrSilent
	}
	return nil
}

// reader returns the context in which the commands of a node's status reach that node.
func (c *statusCommand) reader(s *node.Status) advice.Context {
	reader := c.Reader()
	if reader.Node != "" {
		reader.Node = s.Name
	}
	return reader
}

func printAlerts(out io.Writer, all []node.Alert, reader advice.Context) {
	if len(all) == 0 {
		return
	}
	fmt.Fprintf(out, "\n%s:\n", format.Count(len(all), "alert"))
	for _, a := range all {
		text := a.Text
		if a.Critical {
			text = "critical: " + text
		}
		fmt.Fprintf(out, "%-11s %s\n", a.Code, text)
		if a.Fix != "" {
			fmt.Fprintf(out, "%11s fix: %s\n", "", a.Advice().In(reader))
		}
	}
	fmt.Fprintln(out)
}

// printUnlessAlerted prints a line, unless its text is empty or an alert says the same.
func printUnlessAlerted(out io.Writer, all []node.Alert, prefix, text string) {
	same := func(a node.Alert) bool { return text == a.Text || text == a.Text+"; "+a.Fix }
	if text != "" && !slices.ContainsFunc(all, same) {
		fmt.Fprintln(out, prefix+text)
	}
}

// withoutDrift omits the drift checks that have raised alerts.
func withoutDrift(q node.LiveQuality) node.LiveQuality {
	checks := q.Newest
	q.Newest = nil
	for _, check := range checks {
		if !slices.ContainsFunc(check.Columns, func(c drift.Column) bool { return c.How != "" }) {
			q.Newest = append(q.Newest, check)
		}
	}
	return q
}
