package infer

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

// salesLines returns 28 days with nine lines each. `more` gives the further cells of line i.
func salesLines(header string, more func(i int) string) string {
	text := "sold_on,item" + header + "\n"
	for i := range 28 * 9 {
		text += fmt.Sprintf("2024-02-%02d,%s%s\n", 1+i/9, []string{"tea", "milk"}[i*i%7%2], more(i))
	}
	return text
}

func draftForecast(t *testing.T, label string, texts ...string) *schemas.Schema {
	t.Helper()
	var files []File
	for i, text := range texts {
		files = append(files, File{Name: fmt.Sprint(i, ".csv"), Reader: strings.NewReader(text)})
	}
	d, err := FromFiles(readers.FormatCSV, files, JointOptions{DraftOptions: DraftOptions{Label: label},
		Choices: Choices{History: []string{"item"}, Horizon: "7d"}})
	if err != nil {
		t.Fatalf("%.40q: %v", texts, err)
	}
	return d.Schema
}

func TestForecastsFindCancelledLines(t *testing.T) {
	for _, c := range []struct {
		column, usual, rare, cell string
		cancelled                 bool
	}{
		{"status", "2,paid", "1,Cancelled", "cancelled", true},
		{"status", "2,delivered", "1,shipped", "cancelled", true},
		{"status", "2,paid", "-1,refunded", "refunded", false},
		{"state", "2,Ohio", "1,Utah", "cancelled", false},
		{"cancelled_at", "2,", "1,2024-03-01", "2024-03-02", true},
		{"cancelled_at", "2,", "1,", "2024-03-02", true},
		{"is_refunded", "2,no", "1,yes", "yes", true},
		{"is_refunded", "2,no", "-1,yes", "yes", false},
	} {
		text := salesLines(",quantity,"+c.column, func(i int) string {
			if i%5 == 0 {
				return "," + c.rare
			}
			return "," + c.usual
		})
		for _, files := range [][]string{{text}, {text, text}} {
			s := draftForecast(t, "quantity", files...)
			got := slices.ContainsFunc(s.Columns, func(own schemas.Column) bool {
				x := make([]float64, 1)
				return own.Cancelled && schemas.FromText(&own, c.cell, x) == nil && x[0] == 1
			})
			if got != c.cancelled {
				t.Errorf("%+v in %d files: %s", c, len(files), s.Encode())
			}
		}
	}
}

func TestSalesWithoutAQuantityAreCounted(t *testing.T) {
	for header, want := range map[string]string{
		"": "count", ",price": "count", ",terminal_id": "count", ",quantity": "quantity", ",pcs": "pcs",
	} {
		text := salesLines(header, func(i int) string {
			if header == "" {
				return ""
			}
			return fmt.Sprint(",", 2+i%3)
		})
		for _, files := range [][]string{{text}, {text, text}} {
			s := draftForecast(t, "", files...)
			if s.Label != want || s.LabelColumn().Count != (want == "count") || !schemas.HasTotals(s) {
				t.Errorf("%q in %d files: %s", header, len(files), s.Encode())
			}
		}
	}
	s := draftForecast(t, "", salesLines("", func(int) string { return "" }))
	for _, text := range []string{"sold_on,item\n2024-02-01,tea\n", `{"sold_on":"2024-02-01","item":"tea"}`} {
		sum := 0.0
		skipped, err := readers.Format("").Read(strings.NewReader(text), "f", s, readers.CSV{},
			func(_ int, row schemas.Row) error {
				sum += row[s.LabelPlace()]
				return nil
			})
		if sum != 1 || err != nil || skipped.Absent != nil {
			t.Errorf("%q counts as %v: %+v, %v", text, sum, skipped, err)
		}
	}
}
