// Package schemafit describes how well the nodes' rows fit a job: which rows and values the job's
// schema excludes, and which nodes have columns that are outliers compared with the job's
// statistics. Commands, the console and a node's status share it. [Of] builds a summary, and
// [Job.Lines] formats it.
package schemafit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// Column counts the values in one column that a job cannot use unchanged.
type Column struct {
	Name   string `json:"name"`
	Rows   int64  `json:"left_out_rows,omitempty"`   // rows excluded because of this column
	Values int64  `json:"left_out_values,omitempty"` // values clamped or treated as unknown
	// Beyond is the number of values in the nodes' recent rows that lie outside the range of the
	// job's column statistics.
	Beyond int64 `json:"beyond,omitempty"`
}

// Outlier identifies a column whose values on one node are far from those of the federation as a
// whole.
type Outlier struct {
	Node   string `json:"node,omitempty"`
	Column string `json:"column"`
	How    string `json:"how"`
}

// Job summarises how well all nodes' rows fit a job. The counts come from the job's last evaluation
// round.
type Job struct {
	LeftOutRows int64 `json:"left_out_rows,omitempty"`
	// CheckedRows is the number of recent rows that were compared with the job's column statistics.
	// The counts of out-of-range values (Column.Beyond) refer to these rows.
	CheckedRows int64     `json:"checked_rows,omitempty"`
	Columns     []Column  `json:"columns,omitempty"`
	Odd         []Outlier `json:"odd_nodes,omitempty"`
	Baskets     bool      `json:"-"` // whether the job trains a basket recommender
	Proposed    bool      `json:"-"` // whether nodes propose new values
}

// MaxNamed is the maximum number of columns or nodes listed in a message.
const MaxNamed = 5

// Of summarises how well the nodes' rows fit a job. r holds the results of the nodes' row checks,
// and `outlier` lists the nodes with outlier columns. The result is nil if all rows fit.
func Of(r *choirv1.Review, outlier []*choirv1.OddNode) *Job {
	j := &Job{LeftOutRows: r.GetLeftOutRows(), CheckedRows: r.GetCheckedRows()}
	for _, c := range r.GetColumns() {
		// Skip entries without a column name. A masked job does not reveal which column is
		// affected.
		if c.Name != "" {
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

// Lines describes the problems and their fixes for the job's operator. j may be nil. The suggested
// fix depends on whether the job is recurring (`recurs`) and whether it uses an external trainer
// (`external`). For example, a job update cannot add inputs to an external model.
func (j *Job) Lines(name, table string, recurs, external bool) []advice.Text {
	if j == nil {
		return nil
	}
	var lines []string
	widen := advice.New("submit a new job with --schema FILE")
	if recurs {
		widen = advice.New("run ", MergeCommand(name))
	}
	if recurs && external {
		widen = advice.New("stop this job and submit a new job for the same model; give the new job a ",
			"different name, --schema FILE, and a trainer model that matches the new schema")
	}
	for _, outlier := range j.Odd[:min(len(j.Odd), MaxNamed)] {
		lines = append(lines, fmt.Sprintf("column %s of node %s is an outlier: %s",
			outlier.Column, outlier.Node,
			outlier.How))
	}
	if more := len(j.Odd) - MaxNamed; more > 0 {
		lines = append(lines, "and "+format.Count(more, "more outlier column"))
	}
	if len(j.Odd) > 0 {
		lines = append(lines, "such a node waits until its owner confirms the numbers, or converts "+
			"them from another unit, such as cents; the node's alert shows how, and how to renew the "+
			"job's statistics afterwards")
	}
	all := advice.Prose(lines...)
	export := advice.New(AwaitProposals(j.Proposed), "run ", ExportCommand(table))
	if j.Baskets && j.LeftOutRows > 0 {
		all = append(all, advice.New(DescribeNewItems(j.LeftOutRows), "; to train on them, ", export,
			" on such a node, and then ", widen))
	}
	if left := DescribeExcluded(j.LeftOutRows, j.Columns); left != "" && !j.Baskets {
		all = append(all, advice.New("the job's schema does not cover the nodes' rows: ", left,
			"; if the rows are correct, ", export, " on each node that has them, and then ", widen))
	}
	return all
}

// AwaitProposals returns the advice that precedes a manual merge if values have been proposed.
func AwaitProposals(proposed bool) string {
	if !proposed {
		return ""
	}
	return "wait for the next run, which normally adds the proposed values; if that is not enough, "
}

// ExportCommand returns the command that writes a table's schema to a file for use in a job.
func ExportCommand(table string) advice.Text {
	return advice.Choir("data schema --table TABLE -o json > FILE", table)
}

// MergeCommand returns the command that adds the files from ExportCommand to a job's schema.
func MergeCommand(job string) advice.Text {
	return advice.Choir("job update JOB --merge FILE...", job)
}

// DescribeNewItems replaces DescribeExcluded for a basket recommender. It reads rows in the table's
// own schema, so only unlisted items affect it.
func DescribeNewItems(rows int64) string {
	return "the federated model lacks the new items in " + format.Count(rows, "row") +
		"; only nodes that have them can recommend them, and only with personalise on"
}

// DescribeExcluded describes the rows and values that a schema excludes, with the most affected
// columns first. It returns "" if nothing is excluded.
func DescribeExcluded(rows int64, columns []Column) string {
	var parts []string
	if names := listByCount(columns, func(c Column) int64 { return c.Rows }); names != "" {
		all := format.Count(rows, "row")
		if only, ok := strings.CutSuffix(names, " ("+all+")"); ok && !strings.Contains(only, " (") {
			names = only
		}
		parts = append(parts, fmt.Sprintf("it excludes %s because of %s", all, names))
	}
	if names := listByCount(columns, func(c Column) int64 { return c.Values }); names != "" {
		parts = append(parts, "some values are clamped to the schema's range or treated as unknown in "+
			names)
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
