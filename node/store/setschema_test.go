package store

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
)

// firstDraft returns a shop's growing schema, with the given edits applied to its text.
func firstDraft(t *testing.T, edits ...string) *schemas.Schema {
	t.Helper()
	return nodetest.ParseSchema(t, strings.NewReplacer(edits...).Replace(
		`{"name":"shop","unit":"row","label":"y","grow":true,"ignore":["who"],"columns":[`+
			`{"name":"n","kind":"numeric","max":1000},`+
			`{"name":"pay","kind":"category","categories":["card","cash"]},`+
			`{"name":"y","kind":"boolean"}]}`))
}

// Edits for firstDraft.
var (
	withCoupon = []string{`{"name":"pay"`, `{"name":"coupon","kind":"boolean"},{"name":"pay"`}
	withOwner  = []string{`"ignore":["who"],"columns":[`,
		`"columns":[{"name":"who","kind":"id",` + hashedOwner + `},`}
	strict = []string{`"grow":true,`, ""}
)

func (f *forgetful) shop(schema *schemas.Schema, text string) (*Store, Imported) {
	f.t.Helper()
	s, err := f.SetSchema("", schema)
	f.ok(err)
	got, err := s.Import(f.t.Context(), strings.NewReader(text),
		Source{Name: "day.csv", Part: Train})
	f.ok(err)
	return s, got
}

func wantRowsAs(t *testing.T, s *Store, job *schemas.Schema, want string) {
	t.Helper()
	if rows, err := s.RowsAs(job.WithoutKeys(), Train); err != nil || fmt.Sprint(rows) != want {
		t.Errorf("the job reads %v, %v; want %s", rows, err, want)
	}
}

func TestFirstDraftNeverShrinksItsTable(t *testing.T) {
	f := newForgetful(t)
	f.shop(firstDraft(t), "n,pay,y\n5000,Voucher,1\n")
	later := firstDraft(t, slices.Concat(withCoupon, withOwner)...)
	s, _ := f.shop(later, "who,n,coupon,pay,y\nann,-3,1,cash,0\n")
	grown, revision := string(s.Schema().Encode()), s.Revision()
	f.ok(s.SetSchema(firstDraft(t, `["who"]`, `[]`)))
	f.ok(s.SetSchema(firstDraft(t)))
	if got := string(s.Schema().Encode()); got != grown || s.Revision() != revision {
		t.Errorf("the table had\n%s\nand has\n%s", grown, got)
	}
	for range 2 { // the second time, the table is already strict
		f.ok(s.SetSchema(firstDraft(t, strict...)))
	}
	if got := string(s.Schema().Encode()); got != strings.Replace(grown, `,"grow":true`, "", 1) {
		t.Errorf("without grow the table has %s", got)
	}
	nodetest.WantError(t, s.SetSchema(firstDraft(t, `"pay"`, `"payment"`)), "column pay is missing")
	nodetest.WantError(t, s.SetSchema(firstDraft(t, `"numeric"`, `"id","min":1`)), "column n is id")
}

func TestJobsSchemaDecidesWhatAGrownRowMeans(t *testing.T) {
	job := firstDraft(t, `["card","cash"]`, `["gift card","Gift Card","cash"]`, "1000", "100")
	// the table keeps the first spelling
	for _, first := range []string{"Gift Card", "gift card", "GIFT  CARD"} {
		s, _ := newForgetful(t).shop(firstDraft(t),
			"n,pay,y\n5000,"+first+",1\n-1,Gift Card,0\n,card,0\n7,Cash,1\n")
		wantRowsAs(t, s, job, "[[100 0 1] [0 0 0] [NaN NaN 0] [7 2 1]]")
	}
}

func TestWhichJobsAGrowingTableFits(t *testing.T) {
	own := firstDraft(t)
	const pay = `,{"name":"pay","kind":"category","categories":["card","cash"]}`
	for _, c := range []struct {
		want  string
		edits []string
	}{
		{"", []string{`["card","cash"]`, `["bill","card"],"open":true`, "1000",
			`9e9,"longTail":true`}},
		{"", []string{pay, "", `"boolean"}`, `"boolean"}` + pay}},
		{"", []string{pay, ""}},
		{"", withCoupon},
		{"", []string{`"pay"`, `"payment"`, `["who"]`, `["pay"]`}},
		{"column payment is missing from the table, and the job has no column pay",
			[]string{`"pay"`, `"payment"`}},
		{"column who is missing", withOwner},
		{"column x is missing",
			[]string{pay, pay + `,{"name":"x","kind":"boolean","required":true}`}},
		{"column n is numeric, but the job expects id", []string{`"numeric"`, `"id","min":1`}},
		{"the label is y, but the job expects n", []string{`"label":"y"`, `"label":"n"`}},
	} {
		got := Misfit(own, firstDraft(t, c.edits...).WithoutKeys())
		if !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%q: got %q, want %q", c.edits, got, c.want)
		}
	}
	if got := Misfit(firstDraft(t, strict...), firstDraft(t, "1000", "2000")); got == "" {
		t.Error("a strict table fits a wider job")
	}
}

func TestTableGainsAnOptionalColumn(t *testing.T) {
	day := func(header, more string) string {
		text := header + "\n"
		for n := range 200 {
			text += fmt.Sprintf("u%d,%d,card,1%s\n", n, n, more)
		}
		return text
	}
	withKey := []string{`"max":1000`, `"max":1000,"key":true`}
	for name, c := range map[string]struct {
		before, after []string
		rows          int
	}{
		"keyless":       {nil, nil, 200},
		"keyed":         {withKey, withKey, 200},
		"with a key":    {nil, withKey, 200},
		"with an owner": {nil, withOwner, 200},
	} {
		t.Run(name, func(t *testing.T) {
			f, older := newForgetful(t), firstDraft(t, slices.Concat(strict, c.before)...)
			s, _ := f.shop(older, day("who,n,pay,y", ""))
			newer := firstDraft(t, slices.Concat(strict, c.after, withCoupon)...)
			f.ok(s.SetSchema(newer))

			lock, unlock := nodetest.LockPair(t) // a restore does not preserve the blocks' original columns
			var saved bytes.Buffer
			f.ok(s.Backup(t.Context(), &saved, lock, nil))
			f = newForgetful(t)
			_, err := f.Main().Restore(t.Context(), &saved, unlock, 0, nil)
			f.ok(err)
			job := firstDraft(t, withCoupon...).WithoutKeys()
			if rows, err := f.Main().RowsAs(job, Train); err != nil ||
				fmt.Sprint(rows[3]) != "[3 NaN 0 1]" {
				t.Fatalf("a new job reads %.60s, %v", fmt.Sprint(rows), err)
			}

			s, got := f.shop(newer, day("who,n,pay,y,coupon", ",1"))
			rows, err := s.RowsAs(older.WithoutKeys(), Train)
			if err != nil || len(rows) != c.rows || fmt.Sprint(rows[3]) != "[3 0 1]" {
				t.Errorf("%s; an older job reads %d rows, %v", got, len(rows), err)
			}
		})
	}
}

func TestGainedColumnIsShownAndErased(t *testing.T) {
	f := newForgetful(t)
	f.shop(firstDraft(t, withOwner...), "who,n,pay,y\nann,1,card,1\nbob,2,card,1\n")
	newer := firstDraft(t, slices.Concat(withOwner, withCoupon)...)
	f.shop(newer, "who,n,pay,y,coupon\nann,3,card,1,1\nbob,4,cash,1,0\n")
	f.restart()
	if shown := fmt.Sprintf("%+v", f.erase("ann").Tables); !strings.Contains(shown,
		"coupon:<nil>") ||
		!strings.Contains(shown, "coupon:true") {
		t.Errorf("the owner sees %s", shown)
	}
	flipBlock(t, f.Main(), 1)
	f.repaired()
	wantRowsAs(t, f.Main(), firstDraft(t, withCoupon...), "[[2 NaN 0 1]]")
}

func TestSchemaToShareFollowsTheDraftsRules(t *testing.T) {
	text := "who,n,pay,y\nu1,1,barter,1\n"
	for n := range 200 {
		text += fmt.Sprintf("u%d,1,voucher,1\nu%[1]d,1,ann@example.com,1\nu%[1]d,1,John Smith,1\n"+
			"u1,1,my tab,1\nu%[1]d,1,kind %d,1\n", n, n%4)
	}
	f := newForgetful(t)
	s, _ := f.shop(firstDraft(t, withOwner...), text)
	want := func(words string) {
		t.Helper()
		shared, err := s.SchemaToShare()
		f.ok(err)
		f.ok(shared.Validate())
		if got := fmt.Sprint(shared.Columns[2].Categories); got != words {
			t.Errorf("to share: %s, want %s", got, words)
		}
	}
	want("[card cash voucher kind 0 kind 1 kind 2 kind 3]")
	// A category that a person added to the schema is shared.
	f.ok(s.SetSchema(firstDraft(t, append(withOwner, `"cash"`, `"Barter"`)...)))
	want("[card cash barter voucher kind 0 kind 1 kind 2 kind 3]")
}

func TestWiderIDsNeedTheOwner(t *testing.T) {
	upTo := func(limit string) *schemas.Schema {
		return firstDraft(t, `"numeric","max":1000`, `"id","required":true,"min":1,"max":`+limit)
	}
	s, _ := newForgetful(t).shop(upTo("100"), "n,pay,y\n5000,card,1\n")
	job := upTo("200").WithoutKeys()
	if s.Declares(job) || !s.Declares(upTo("100").WithoutKeys()) {
		t.Error("a job can choose which of the grown ids count")
	}
	if limit := s.DeclaredSchema().Columns[0].Max; limit != 100 {
		t.Errorf("ids are declared up to %v", limit)
	}
	must(t, s.SetSchema(upTo("200")))
	if !s.Declares(job) {
		t.Error("the owner cannot allow the job")
	}
}
