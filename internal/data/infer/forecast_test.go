package infer

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/growth"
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
		{"status", "2,Shipped", "1,Cancelled by customer", "Cancelled by customer", true},
		{"status", "2,OK", "1,void", "void", true},
		{"status", "2,OK", "1,Done", "cancelled", true},
		{"status", "2,OK", "1,Stornierung", "Stornierung", true},
		{"status", "2,not cancelled", "1,cancelled", "not cancelled", false},
		{"status", "2,paid", "1,partially_refunded", "partially_refunded", false},
		{"status", "2,paid", "-1,Refund to card", "Refund to card", false},
		{"post_status", "2,wc-completed", "1,wc-cancelled", "wc-cancelled", true},
		{"ステータス", "2,発送済み", "1,返品", "キャンセル", true},
		{"cancel_reason", "2,", "1,fraud", "customer", true},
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
			if err := importText(s, text); err != nil {
				t.Errorf("%+v: %v", c, err)
			}
			if got != c.cancelled {
				t.Errorf("%+v in %d files: %s", c, len(files), s.Encode())
			}
		}
	}
}

func importText(s *schemas.Schema, text string) error {
	_, err := readers.Format("").Read(strings.NewReader(text), "f", s, readers.CSV{Growth: growth.New(s)},
		func(int, schemas.Row) error { return nil })
	return err
}

func TestANewSpellingOfACancellationIsRefused(t *testing.T) {
	text := salesLines(",quantity,status", func(i int) string { return fmt.Sprintf(",%d,paid", 1+i%3) })
	for _, later := range []string{"sold_on,item,quantity,status\n2024-03-01,tea,1,%s\n",
		`{"sold_on":"2024-03-01","item":"tea","quantity":1,"status":%q}`} {
		s := draftForecast(t, "quantity", text)
		if err := importText(s, fmt.Sprintf(later, "in transit")); err != nil {
			t.Error(err)
		}
		later = fmt.Sprintf(later, "Cancelled by seller")
		if err := importText(s, later); err == nil || !strings.Contains(err.Error(), "noneOf") {
			t.Errorf("%s: got %v", later, err)
		}
		s.Columns[schemas.ColumnIndex(s, "status")].NoneOf = []string{"cancelled by seller"}
		if err := errors.Join(s.Validate(), importText(schemas.WithoutGrowth(s), later)); err != nil {
			t.Errorf("with noneOf: %v", err)
		}
	}
}

func TestDraftAsksBeforeItListsARareStatus(t *testing.T) {
	for _, c := range []struct {
		status string
		public []string
		asks   bool
	}{
		{"Cancelled by seller", nil, false},
		{"Cancelled by Anna Schmidt", nil, true},
		{"Cancelled by Anna Schmidt", []string{"status"}, false},
	} {
		text := salesLines(",quantity,status", func(i int) string { return fmt.Sprintf(",%d,paid", 1+i%3) })
		file := File{Name: "f.csv", Reader: strings.NewReader(strings.Replace(text, "paid", c.status, 1))}
		d, err := FromOneFile(readers.FormatCSV, file,
			JointOptions{Choices: Choices{History: []string{"item"}, Horizon: "7d", PublicValues: c.public}})
		if err != nil {
			t.Fatal(err)
		}
		if asks := len(d.Questions) > 0; asks != c.asks {
			t.Errorf("%+v: %+v", c, d.Questions)
		}
	}
}

func TestOtherNumbersAreNoQuantity(t *testing.T) {
	for name, c := range map[string]struct {
		first, distinct int
		want            string // the label, or a part of the error
	}{
		"transaction": {100000, 1000, "count"}, "ticket": {1, 1000, "count"}, "table": {1, 19, "count"},
		"x": {100000, 1000, "count"}, "sales": {2, 9, "sales"}, "cups": {1, 4, "cups may hold"},
	} {
		text := salesLines(","+name+",price",
			func(i int) string { return fmt.Sprintf(",%d,%d.25", c.first+i%c.distinct, 1+i%7) })
		draft := func(ignore ...string) string {
			d, err := FromOneFile(readers.FormatCSV, File{Name: "f.csv", Reader: strings.NewReader(text)},
				JointOptions{Choices: Choices{History: []string{"item"}, Horizon: "7d", Ignore: ignore}})
			if err != nil {
				return err.Error()
			}
			return d.Schema.Label
		}
		if got := draft(); got != c.want && !strings.Contains(got, "column "+c.want) {
			t.Errorf("with %s: got %s, want %s", name, got, c.want)
		}
		if got := draft(name); got != "count" {
			t.Errorf("with --ignore %s: got %s", name, got)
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
			if s.Label != want || s.LabelColumn().Count != (want == "count") || s.Problem() != schemas.Totals {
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

func TestTotalsLeaveOutTexts(t *testing.T) {
	s := draftForecast(t, "quantity", salesLines(",quantity,tax_name", func(i int) string {
		if i%20 != 0 {
			return ",2,"
		}
		return fmt.Sprintf(",1,North District %d County Tax 0.25%%", i)
	}))
	if !slices.Contains(s.Ignore, "tax_name") {
		t.Errorf("%s", s.Encode())
	}
}

// A draft may refuse its flags, but never a schema that it has made itself.
func FuzzDraftOfSales(f *testing.F) {
	names := strings.Fields(`quantity price customer_id order_id line_id status cancelled_at note tags
		store email discount shipped_at hour x`)
	pools := [][]string{{""}, {"1"}, {"1", "2", "3"}, {"-1", "0", "2.5"}, {"paid", "cancelled"},
		{"yes", "no"}, {"%d"}, {"c%d"}, {"u%d@example.org"}, {"please leave parcel %d at the door"},
		{"3 4 %d"}, {"2024-03-01", "2024-03-05"}, {"16:30", "09:00"}, {"26:48:40", "01:00:00"}}
	for seed := range uint64(40) {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, seed uint64) {
		r := rand.New(rand.NewPCG(seed, 0))
		header := ""
		var columns []func(i int) string
		for _, k := range r.Perm(len(names))[:r.IntN(5)] {
			header += "," + names[k]
			pool := pools[r.IntN(len(pools))]
			every := []int{1, 1, 2, 30}[r.IntN(4)]
			ids := []int{3, 40, 1000}[r.IntN(3)]
			columns = append(columns, func(i int) string {
				if i%every != 0 {
					return ""
				}
				return strings.Replace(pool[r.IntN(len(pool))], "%d", fmt.Sprint(100+i%ids), 1)
			})
		}
		text := salesLines(header, func(i int) (cells string) {
			for _, cell := range columns {
				cells += "," + cell(i)
			}
			return cells
		})
		for _, choices := range []Choices{{}, {Baskets: true}, {History: []string{"item"}, Horizon: "7d"},
			{History: []string{"node"}, Step: "7d"}, {History: []string{"item"}, LabelDelay: "2d"}} {
			d, err := FromOneFile(readers.FormatCSV, File{Name: "f.csv", Reader: strings.NewReader(text)},
				JointOptions{Choices: choices})
			if err == nil {
				how := readers.StreamBaskets(d.How)
				how.Growth = growth.New(d.Schema)
				_, err = readers.FormatCSV.Read(strings.NewReader(text), "f.csv", d.Schema, how,
					func(int, schemas.Row) error { return nil })
				err = errors.Join(err, d.Schema.Validate())
			} else if text := err.Error(); !strings.Contains(text, "schema f:") &&
				!strings.HasPrefix(text, "--history: f.csv") {
				continue
			}
			if err != nil {
				t.Errorf("%+v: %v\n%.400s", choices, err, text)
			}
		}
	})
}

func TestAMeansOfPaymentIsNoPerson(t *testing.T) {
	for values, listed := range map[string]bool{"card|cash|Apple Pay": true, "anna|ben|carl": false} {
		text := salesLines(",paid_by,back", func(i int) string {
			return fmt.Sprintf(",%s,%t", strings.Split(values, "|")[i%3], i%5 == 0)
		})
		d, err := FromReader(readers.FormatCSV, strings.NewReader(text), "f.csv", readers.CSV{})
		if err != nil {
			t.Fatal(err)
		}
		k := schemas.ColumnIndex(d.Schema, "paid_by")
		if got := k >= 0 && len(d.Schema.Columns[k].Categories) == 3; got != listed {
			t.Errorf("%s: %s", values, d.Schema.Encode())
		}
	}
}
