package trycmd

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/workflow/tryout/leakage"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

// export is a public data set, of which a fifth of the rows are to be open.
type export struct {
	file string
	by   string // the open rows have this column's highest values; if empty, they are the last rows
	// sorted is true if the labelled rows are sorted by that column too, and not in the file's order.
	sorted   bool
	suspects string // inputs that drift markedly, in a file without a time column
}

// rank converts a cell to a text that sorts chronologically.
func rank(cell string) string {
	for _, layout := range []string{"1/2/2006 15:04", "Jan", "January"} {
		if at, err := time.Parse(layout, cell); err == nil {
			return at.Format(time.DateTime)
		}
	}
	return cell
}

// check writes the labelled rows, and the open rows with the given columns emptied. It then drafts
// and checks a schema as the command does.
func (e export) check(
	t *testing.T, c *Command, emptied ...string,
) (*schemas.Schema, *leakage.Report) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	file, err := os.ReadFile(filepath.Join(tier.DataDir(t), e.file))
	must(err)
	text, err := readers.Decompress(bytes.NewReader(file))
	must(err)
	rows, err := csv.NewReader(text).ReadAll()
	must(err)
	const maxRows = 100_000
	header, rows := rows[0], rows[max(1, len(rows)-maxRows):]
	order, ranks := make([]int, len(rows)), make([]string, len(rows))
	for i, row := range rows {
		order[i] = i
		if e.by != "" {
			ranks[i] = rank(row[slices.Index(header, e.by)])
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(ranks[a], ranks[b]) })
	labelled, open := order[:len(order)*4/5], order[len(order)*4/5:]
	if !e.sorted {
		slices.Sort(labelled)
	}
	for _, i := range open {
		for _, name := range emptied {
			rows[i][slices.Index(header, name)] = ""
		}
	}
	dir := t.TempDir()
	write := func(name string, indexes []int) []string {
		records := [][]string{header}
		for _, i := range indexes {
			records = append(records, rows[i])
		}
		var b bytes.Buffer
		must(csv.NewWriter(&b).WriteAll(records))
		must(os.WriteFile(filepath.Join(dir, name), b.Bytes(), 0o600))
		return []string{filepath.Join(dir, name)}
	}
	c.Files, c.Open = write("labelled.csv", labelled), write("open.csv", open)
	terminal := &cli.Terminal{Out: io.Discard, Err: io.Discard}
	shops, err := c.findShops(terminal)
	must(err)
	chain, err := draft(c, terminal, shops)
	must(err)
	return chain.Schema, chain.OpenRows
}

func TestPublicTablesKeepTheirValidInputs(t *testing.T) {
	tier.Datasets.Require(t)
	const shoppers = "online-shoppers/online_shoppers_intention.csv"
	const sales, loans = "fresh-retail/sales.csv.gz", "sba-loans/loans.csv.gz"
	for label, exports := range map[string][]export{
		"sales":   {{file: sales}, {file: sales, by: "date"}},
		"seconds": {{file: "green-taxi/trips.csv.gz"}},
		"item":    {{file: "online-retail/purchases.csv.gz"}},
		"Revenue": {{file: shoppers, suspects: "SpecialDay"},
			{file: shoppers, by: "Month", suspects: "SpecialDay Month"}},
		"returned": {{file: "retail-returns/orders.csv.gz", by: "at", sorted: true}},
		"category": {{file: "banking77/train.csv"}},
		"default": {{file: loans}, {file: loans, by: "approval_fy", suspects: "franchise_code"},
			{file: loans, by: "approval_fy", suspects: "franchise_code", sorted: true}},
	} {
		for _, e := range exports {
			t.Run(filepath.Dir(e.file)+"/"+e.by, func(t *testing.T) {
				c := &Command{Label: label}
				if e.file == sales { // a forecast uses such inputs only if they are declared as plans
					c.Keep = []string{"discount", "holiday", "campaign"}
					c.AsIs = true // days without a row take the series' previous plans
				}
				_, r := e.check(t, c, label)
				if r == nil && label == "item" { // a purchase history has no inputs to check
					return
				}
				if r == nil || !r.Checked || r.Excluded != nil || r.Kept != nil {
					t.Fatalf("%+v", r)
				}
				var suspects []string
				for _, f := range r.Suspects {
					suspects = append(suspects, f.Column)
				}
				if strings.Join(suspects, " ") != e.suspects || len(r.Warnings()) != len(suspects) {
					t.Errorf("%+v", r)
				}
			})
		}
	}
}

func TestDataCoLosesOnlyItsLateColumns(t *testing.T) {
	tier.Datasets.Require(t)
	const ordered, shipped = "order date (DateOrders)", "shipping date (DateOrders)"
	late := []string{"Days for shipping (real)", "Delivery Status", "Late_delivery_risk",
		"Order Status", shipped}
	days, elapsed, fraud := &Command{Label: late[0]}, &Command{Label: shipped},
		&Command{Label: "Order Status"}
	elapsed.Since = ordered
	elapsed.LabelDelay = "7d"
	fraud.Positive = "SUSPECTED_FRAUD"
	fraud.Pending = []string{"none"}
	for _, c := range []*Command{days, elapsed, fraud} {
		t.Run(c.Label, func(t *testing.T) {
			c.Encoding = "windows-1252"
			s, r := export{file: "dataco/orders.csv.gz", by: ordered, sorted: true}.check(t, c, late...)
			var inputs []string
			for _, column := range s.Columns {
				if column.Feature() && column.Name != s.Label {
					inputs = append(inputs, column.Name)
				}
			}
			isLate := func(name string) bool { return slices.Contains(late, name) }
			if slices.ContainsFunc(inputs, isLate) || !slices.Contains(inputs, "Shipping Mode") {
				t.Errorf("inputs: %s", strings.Join(inputs, ", "))
			}
			for _, f := range r.Excluded {
				if !isLate(f.Column) {
					t.Errorf("excluded %s: %s", f.Column, f.Reason)
				}
			}
		})
	}
}
