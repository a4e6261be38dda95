package store

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
)

const orderGroup = `{"name":"order","kind":"key","group":true},`

// linesSchema describes the lines of orders. `order` is the definition of the order column, if any.
func linesSchema(t *testing.T, order, line, who string) *schemas.Schema {
	ignore := `"ignore":["order"],`
	if order != "" {
		ignore = ""
	}
	return nodetest.ParseSchema(t, `{"name":"t","unit":"row","label":"y",`+ignore+`"columns":[
		{"name":"line","kind":"numeric","max":1e6`+line+`},`+order+`
		{"name":"who","kind":"id","min":1,"max":1e6,"owner":true`+who+`},{"name":"y","kind":"boolean"}]}`)
}

func linesStore(t *testing.T, order, line string) *Store {
	s := openTestStore(t, t.TempDir())
	must(t, s.SetSchema(linesSchema(t, order, line, "")))
	return s
}

// linesOf returns the given line of each of 1,500 orders. Line k of order n has the number 10n+k.
func linesOf(lines ...int) string {
	text := []byte("line,order,who,y\n")
	for n := 1; n <= 1500; n++ {
		for _, k := range lines {
			text = fmt.Appendf(text, "%d,o%d,%d,%d\n", 10*n+k, n, n, n%2)
		}
	}
	return string(text)
}

func splitsByLine(t *testing.T, s *Store) map[int]Part {
	sn, all := s.Snapshot(), map[int]Part{}
	defer sn.Close()
	must(t, sn.Scan(func(row schemas.Row, m *Meta) error {
		all[int(row[0])] = m.Part
		return nil
	}))
	return all
}

// wantStraddling compares Snapshot.Straddling with a direct search, and returns the number of rows.
func wantStraddling(t *testing.T, s *Store) (n int) {
	t.Helper()
	trained := map[int]bool{}
	for line, part := range splitsByLine(t, s) {
		trained[line/10] = trained[line/10] || part == Train
	}
	sn := s.Snapshot()
	defer sn.Close()
	marked, err := sn.Straddling()
	must(t, err)
	var rows Batch
	for block := range sn.Blocks() {
		must(t, sn.ReadWithWaiting(block, &rows))
		for i, m := range rows.Meta {
			line, got := int(rows.Row(i)[0]), marked != nil && marked(block, i)
			if got != (m.Part == Validation && trained[line/10]) {
				t.Fatalf("line %d in split %s is marked: %v", line, m.Part, got)
			} else if got {
				n++
			}
		}
	}
	return n
}

func TestANewRowsSplitDependsOnlyOnItsGroup(t *testing.T) {
	var first map[int]Part
	for _, line := range []string{"", keyedID} {
		s := linesStore(t, orderGroup, line)
		importOrders(t, s, linesOf(0, 1), Source{})
		importOrders(t, s, linesOf(2), Source{})
		_, err := s.Append(t.Context(), strings.NewReader(linesOf(3)), Source{}, "")
		must(t, err)
		rows, err := s.Rows(Validation)
		must(t, err)
		var outcomes []Outcome
		for _, row := range rows[:100] {
			row[0] += 5
			outcomes = append(outcomes, Outcome{ID: fmt.Sprint(row[0]), Rows: []schemas.Row{row}})
		}
		_, err = s.AddOutcomes(outcomes, false, time.Now())
		must(t, err)
		splits := splitsByLine(t, s)
		if first == nil {
			first = splits
		}
		for line, part := range splits {
			if part != first[line/10*10] {
				t.Fatalf("line %d is in split %s, but its order is in %s", line, part, first[line/10*10])
			}
		}
		if n := len(rows); n < 1000 || n > 1400 || len(splits) != 6100 || wantStraddling(t, s) > 0 {
			t.Errorf("%d validation rows of %d", n, len(splits))
		}
	}
}

func TestRowsWithoutAGroupAreSplitByPosition(t *testing.T) {
	file := linesOf(0) + strings.ReplaceAll(strings.TrimPrefix(linesOf(1), "line,order,who,y\n"),
		",o", ",NA")
	for n := 1500; n >= 1; n-- {
		file = strings.Replace(file, fmt.Sprintf(",NA%d,", n), ",,", 1)
	}
	grouped, plain := linesStore(t, orderGroup, ""), linesStore(t, "", "")
	importOrders(t, grouped, file, Source{})
	importOrders(t, plain, file, Source{})
	want := splitsByLine(t, plain)
	for line, part := range splitsByLine(t, grouped) {
		if line%10 == 1 && part != want[line] {
			t.Fatalf("line %d is in split %s, want %s", line, part, want[line])
		}
	}
}

func TestGroupsThatStraddleOtherShares(t *testing.T) {
	s := linesStore(t, orderGroup, keyedID)
	importOrders(t, s, linesOf(0), Source{})
	wantStraddling(t, s)
	later := importOrders(t, s, linesOf(1), Source{Shares: shares(50, 50, 0)})
	n := wantStraddling(t, s)
	if want := fmt.Sprintf("%d validation rows that cannot be evaluated", n); n < 350 ||
		!strings.Contains(fmt.Sprint(s.RowWarnings()), want) {
		t.Errorf("%d rows straddle; warnings: %q", n, s.RowWarnings())
	}
	_, err := s.Delete(later.Import.ID)
	must(t, err)
	if wantStraddling(t, s) > 0 {
		t.Error("rows still straddle")
	}
}

func TestATableGainsItsGroupColumn(t *testing.T) {
	for _, line := range []string{"", keyedID} {
		s, file := linesStore(t, "", line), linesOf(0, 1)
		importOrders(t, s, file, Source{})
		before := splitsByLine(t, s)
		job := linesSchema(t, orderGroup, line, "")
		if !strings.Contains(Misfit(s.Schema(), job), "not the table's group column") {
			t.Error("a table without groups accepts a job that has them")
		}
		must(t, s.SetSchema(job))
		if got := importOrders(t, s, file, Source{}); got.Added > 0 || got.Replaced != 3000 {
			t.Errorf("%+v", got)
		}
		if fmt.Sprint(before) != fmt.Sprint(splitsByLine(t, s)) || wantStraddling(t, s) < 400 {
			t.Error("stored rows changed their split, or few groups straddle")
		}
	}
}

func TestAGroupHasOneOwner(t *testing.T) {
	const head, mixed = "line,order,who,y\n", "1,a,7,0\n2,b,7,1\n3,a,,1\n4,a,8,0\n"
	const message = "lines 2 and 5 have the same order but different customers"
	s := linesStore(t, orderGroup, keyedID)
	if got := importOrders(t, s, head+mixed, Source{}); !strings.Contains(
		fmt.Sprint(got.Skipped.Warnings), message) {
		t.Errorf("%+v", got)
	}

	reused := head
	for line := range 10 {
		reused += fmt.Sprintf("%d,r%d,%d,0\n", 10+line, line/2, 7+line%2)
	}
	if _, err := s.Import(t.Context(), strings.NewReader(reused), Source{}); err == nil ||
		!strings.Contains(err.Error(), "5 such groups") {
		t.Errorf("reused order numbers: %v", err)
	}
	var asIs Source
	asIs.CSV.AsIs = true
	importOrders(t, s, reused, asIs)

	must(t, s.SetSchema(linesSchema(t, orderGroup, keyedID, `,"inherit":true`)))
	file := head + "1,a,7,0\n2,b,7,1\n3,c,,1\n4,a,8,0\n"
	_, imported := s.Import(t.Context(), strings.NewReader(file), Source{})
	_, appended := s.Append(t.Context(), strings.NewReader(file), Source{}, "")
	if strings.Count(fmt.Sprint(imported, appended), "5: the customer differs") != 2 {
		t.Error(imported, appended)
	}
	var skipping Source
	skipping.CSV.SkipBad = 1
	if got := importOrders(t, s, file, skipping); got.Skipped.Rows != 1 {
		t.Errorf("%+v", got)
	}

	// The stored rows may have inherited values for as long as they exist.
	must(t, s.SetSchema(linesSchema(t, orderGroup, keyedID, "")))
	stored := s.HasInherited()
	deleteAll(t, s)
	if !stored || s.HasInherited() {
		t.Errorf("inherited: %v with rows, %v without", stored, s.HasInherited())
	}
}

func TestTheFixForAMissingGroupColumnWorks(t *testing.T) {
	file := linesOf(0, 1)
	job := linesSchema(t, `{"name":"order","kind":"key","key":true,"group":true},`, keyedID, "")
	for _, c := range []struct{ order, line, fix string }{
		{"", "", "add it with group: true using choir data schema, then import the files again"},
		{`{"name":"order","kind":"key","key":true},`, keyedID, "set group: true on it"},
		{`{"name":"order","kind":"id","hashed":true,"min":1,"max":99},`, "", "delete the imports, then import"},
	} {
		s := linesStore(t, c.order, c.line)
		importOrders(t, s, file, Source{})
		if got := Misfit(s.Schema(), job); !strings.Contains(got, c.fix) {
			t.Errorf("got %q, want %q", got, c.fix)
		}
		if strings.Contains(c.fix, "delete") {
			if s.SetSchema(job) == nil {
				t.Error("the imports need not be deleted")
			}
			deleteAll(t, s)
		}
		must(t, s.SetSchema(job))
		if strings.Contains(c.fix, "import") {
			importOrders(t, s, file, Source{})
		}
		rows, err := s.Rows(Train)
		must(t, err)
		groups := schemas.NewGroupCounter(job)
		for _, row := range rows {
			groups.Add(row)
		}
		if why := Misfit(s.Schema(), job); why != "" || groups.Count() > 1500 || len(rows) < 2000 {
			t.Errorf("after %q: %d rows in %d groups; %s", c.fix, len(rows), groups.Count(), why)
		}
	}
}
