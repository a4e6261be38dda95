package store

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/data/validate"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
)

// till is a table of amounts that receives a file each day.
type till struct {
	*forgetful
	r *rand.Rand
}

func newTill(t *testing.T, grow bool) *till {
	f := &till{newForgetful(t), rand.New(rand.NewPCG(1, 2))}
	_, err := f.SetSchema("t", nodetest.ParseSchema(t, fmt.Sprintf(`{"name":"t","unit":"row",
		"label":"amount","grow":%v,"columns":[{"name":"who","kind":"id",`+hashedOwner+`},
		{"name":"items","kind":"numeric","max":9},{"name":"amount","kind":"numeric","max":%g}]}`,
		grow, map[bool]float64{true: 500, false: 1e7}[grow])))
	f.ok(err)
	return f
}

func (f *till) file(rows int, who, unit string, factor float64) string {
	text := "who,items,amount\n"
	for range rows {
		text += fmt.Sprintf("%s,%d,%s%.2f\n", who, 1+f.r.IntN(6), unit,
			factor*math.Round(4000*math.Exp(.6*f.r.NormFloat64()))/100)
	}
	return text
}

func (f *till) take(file string, asIs bool) (Imported, error) {
	src := Source{Name: "day.csv", Exports: ExportsRows}
	src.CSV.AsIs = asIs
	return f.named("t").Import(f.t.Context(), strings.NewReader(file), src)
}

func (f *till) passes(file string, asIs bool) Imported {
	f.t.Helper()
	done, err := f.take(file, asIs)
	if err != nil || len(done.Skipped.Warnings) > 0 {
		f.t.Fatalf("%q, %v", done.Skipped.Warnings, err)
	}
	return done
}

func (f *till) refuses(file, want string) {
	f.t.Helper()
	before := f.named("t").Revision()
	if _, err := f.take(file, false); !errors.Is(err, validate.ErrRejected) ||
		!strings.Contains(err.Error(), want) || f.named("t").Revision() != before {
		f.t.Fatalf("%v, want %q and no change", err, want)
	}
}

func (f *till) shown() string { return strings.Join(f.List()[0].Warnings, "\n") }

const hundredfold = "day.csv:2: column amount: the numbers are about 100 times larger"

func TestJumpStopsAFileUntilItIsConfirmed(t *testing.T) {
	tier.Long.Require(t)
	f := newTill(t, true)
	for range 40 {
		f.passes(f.file(30, "a", "", 1), false)
	}
	cents := f.file(5, "a", "", 100)
	f.refuses(cents, hundredfold)
	confirmed := f.passes(cents, true)
	f.restart()
	next := f.passes(f.file(500, "a", "", 100), false)
	for _, done := range []Imported{confirmed, next} {
		_, err := f.named("t").Delete(done.Import.ID)
		f.ok(err)
	}
	f.refuses(f.file(500, "a", "", 100), hundredfold)
	if f.shown() != "" {
		t.Error(f.shown())
	}
}

func TestDayWithOnlyItsTotalIsNoError(t *testing.T) {
	src := Source{Name: "day.csv", Exports: ExportsRows}
	src.CSV.SkipBad = 1
	done, err := newTill(t, true).named("t").Import(t.Context(),
		strings.NewReader("who,items,amount\nTotal,0,0.00\n"), src)
	if err != nil || done.Added != 0 || done.Skipped.Rows != 1 {
		t.Errorf("%+v, %v", done, err)
	}
}

func TestErasedRowsAreNotComparedWith(t *testing.T) {
	f := newTill(t, true)
	f.passes(f.file(100, "a", "", 1), false)
	f.erase("a")
	f.passes(f.file(100, "b", "", 100), false)
}

func TestUnitsAndDigitsAreRemembered(t *testing.T) {
	f := newTill(t, false)
	f.passes(f.file(9, "4826300012345671", "$", 1), false)
	f.passes(f.file(9, "4826300012345670", "", 1), false) // one id in ten ends in 0 by chance
	f.restart()
	f.refuses(f.file(9, "a", "¥", 1),
		"column amount: this value is in ¥, but earlier imports are in $")
	f.passes(f.file(9, "a", "¥", 1), true)
	f.passes(f.file(9, "a", "¥", 1), false)

	const percent, fraction = "who,items,amount\na,1,10%\na,1,25%\n", "who,items,amount\na,1,0.1\n"
	for _, files := range [][2]string{{percent, fraction}, {fraction, percent}} {
		f = newTill(t, false)
		f.passes(files[0], false)
		f.refuses(files[1], "10% is read as 10")
		f.passes(files[1], true)
		f.passes(strings.ReplaceAll(files[1], "a,1", "b,2"), false)
	}
}

func TestATableWithoutGrowthIsValidatedToo(t *testing.T) {
	f := newTill(t, false)
	f.passes(f.file(100, "a", "", 1), false)
	cents := f.file(100, "a", "", 100)
	f.refuses(cents, hundredfold)
	f.passes(cents, true)
	f.passes(f.file(100, "a", "", 100), false)
}

func TestSingleRowsAreValidated(t *testing.T) {
	tier.Long.Require(t)
	synctest.Test(t, func(t *testing.T) {
		f := newTill(t, true)
		send := func(rows int, factor float64) (warned int) {
			for range rows {
				done, err := f.named("t").Append(t.Context(),
					strings.NewReader(f.file(1, "a", "", factor)), Source{Name: "http"}, "")
				f.ok(err)
				warned += len(done.Skipped.Warnings)
			}
			return warned
		}
		if n := send(150, 1); n > 0 || f.shown() != "" {
			t.Errorf("%d warnings: %s", n, f.shown())
		}
		if n := send(8, 100); n < 6 || !strings.Contains(f.shown(), "http:2: column amount") {
			t.Errorf("%d warnings of cents: %s", n, f.shown())
		}
		if n := send(20, 1); n > 0 {
			t.Errorf("%d warnings after the cents", n)
		}
	})
}

func TestStrayDecimalCommaIsNoChangeOfUnit(t *testing.T) {
	f := newTill(t, true)
	f.passes(f.file(40, "a", "", 1), false)
	file := "who,items,amount\n"
	for i := range 40 {
		file += fmt.Sprintf("b,1,%d.125\n", 20+i)
	}
	_, err := f.take(file+"b,1,\"1,5\"\n", false)
	if err == nil || !strings.Contains(err.Error(), `day.csv:42: column amount: "1,5"`) {
		t.Errorf("got %v, want an error about the stray cell", err)
	}
}
