// Package schemafit words how the nodes' rows fit a job: what its schema leaves out, and which
// nodes are far from its statistics. Commands, the console and a node's status share it.
package schemafit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// Column counts what a job cannot use of a column as it is.
type Column struct {
	Name   string `json:"name"`
	Rows   int64  `json:"left_out_rows,omitempty"`   // rows that are left out for their value
	Values int64  `json:"left_out_values,omitempty"` // values that count as unknown, or are cut
	Beyond int64  `json:"beyond,omitempty"`          // newest values beyond the job's statistics
}

// Outlier is a column whose numbers are far from the federation's.
type Outlier struct {
	Node   string `json:"node,omitempty"`
	Column string `json:"column"`
	How    string `json:"how"`
}

// Job says how all nodes' rows fit a job. The counts are those of its last evaluation round.
type Job struct {
	LeftOutRows int64     `json:"left_out_rows,omitempty"`
	CheckedRows int64     `json:"checked_rows,omitempty"` // newest rows, for Column.Beyond
	Columns     []Column  `json:"columns,omitempty"`
	Odd         []Outlier `json:"odd_nodes,omitempty"`
}

// MaxNamed is the number of columns or nodes that a text names.
const MaxNamed = 5

// Of returns nil if all rows fit.
func Of(r *choirv1.Review, outlier []*choirv1.OddNode) *Job {
	j := &Job{LeftOutRows: r.GetLeftOutRows(), CheckedRows: r.GetCheckedRows()}
	for _, c := range r.GetColumns() {
		if c.Name != "" { // a masked job does not say which column is beyond its statistics
			j.Columns = append(j.Columns, Column{c.Name, c.LeftOutRows, c.LeftOutValues, c.Beyond})
		}
	}
	for _, n := range outlier {
		for _, c := range n.Columns {
			j.Odd = append(j.Odd, Outlier{n.Node, c.Column, c.How})
		}
	}
	if len(j.Columns)+len(j.Odd) == 0 {
		return nil
	}
	return j
}

// Lines words it for the operator of a job, with the cures. j may be nil. The model of an external
// trainer keeps its inputs, so no update can widen them.
func (j *Job) Lines(name, table string, recurs, external bool) (lines []string) {
	if j == nil {
		return nil
	}
	learn, widen := "submit a new job", "submit a new job with --schema FILE"
	if recurs {
		learn = "the next run learns from them"
		widen = "run choir job update " + name + " JOBFILE --schema FILE, and name that schema in " +
			"JOBFILE for later updates"
	}
	if recurs && external {
		widen = "stop this job, and submit one of another name for the same model, with --schema FILE " +
			"and a trainer's model that fits it"
	}
	for _, outlier := range j.Odd[:min(len(j.Odd), MaxNamed)] {
		lines = append(lines, fmt.Sprintf("column %s of node %s is odd: %s", outlier.Column, outlier.Node,
			outlier.How))
	}
	if more := len(j.Odd) - MaxNamed; more > 0 {
		lines = append(lines, "and "+format.Count(more, "more odd column"))
	}
	if len(j.Odd) > 0 {
		lines = append(lines, "odd rows are not left out, and can spoil the model; if they are in "+
			"another unit, such as cents, have their owner import them converted; then "+learn)
	}
	if left := DescribeExcluded(j.LeftOutRows, j.Columns); left != "" {
		lines = append(lines, fmt.Sprintf("the job's schema does not cover the nodes' rows: %s; "+
			"if they are right, run %s on a node that has them, and then %s", left, ExportCommand(table), widen))
	}
	return lines
}

// ExportCommand returns the command that writes a table's schema into a file that a job can take.
func ExportCommand(table string) string {
	return "choir data schema --table " + table + " -o json > FILE"
}

// DescribeExcluded words what a schema leaves out, the worst columns first. It is empty if that is
// nothing.
func DescribeExcluded(rows int64, columns []Column) string {
	var parts []string
	if names := listByCount(columns, func(c Column) int64 { return c.Rows }); names != "" {
		all := format.Count(rows, "row")
		if only, ok := strings.CutSuffix(names, " ("+all+")"); ok && !strings.Contains(only, " (") {
			names = only
		}
		parts = append(parts, fmt.Sprintf("it leaves out %s because of %s", all, names))
	}
	if names := listByCount(columns, func(c Column) int64 { return c.Values }); names != "" {
		parts = append(parts, "it cuts values to its range, or takes them as unknown, in "+names)
	}
	return strings.Join(parts, "; ")
}

// listByCount lists columns with their counts, such as "sold (600), offer (3)".
func listByCount(columns []Column, count func(Column) int64) string {
	columns = slices.DeleteFunc(slices.Clone(columns), func(c Column) bool { return count(c) == 0 })
	slices.SortStableFunc(columns, func(a, b Column) int { return cmp.Compare(count(b), count(a)) })
	var names []string
	for _, c := range columns[:min(len(columns), MaxNamed)] {
		names = append(names, fmt.Sprintf("%s (%s)", c.Name, format.Count(count(c), "row")))
	}
	if len(columns) > MaxNamed {
		names = append(names, "and other columns")
	}
	return strings.Join(names, ", ")
}
