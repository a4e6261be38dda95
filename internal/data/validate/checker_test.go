package validate

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

// check passes the values of one column through a Checker, starting at line 2. It returns the
// warnings, and the lines that were rejected as bad rows.
func check(kind schemas.Kind, r *Review, asIs bool, texts ...string) (all []Warning, bad []int) {
	s := &schemas.Schema{Columns: []schemas.Column{{Name: "x", Kind: kind}}}
	c := NewChecker(s, r, asIs)
	for i, text := range texts {
		c.NextRow()
		*c.Line = i + 2
		number, _ := schemas.CutUnit(text)
		x, err := strconv.ParseFloat(number, 64)
		if err != nil {
			x = math.NaN()
		}
		if err := c.Text(&s.Columns[0], 0, text, x); errors.Is(err, ErrRejected) {
			bad = append(bad, *c.Line)
			continue
		}
		c.Value(&s.Columns[0], 0, x)
	}
	return c.Check(nil), bad
}

// reviewAfter returns the review of a table whose column x has had one import.
func reviewAfter(note Note, numbers ...float64) *Review {
	h := &History{}
	h.StartImport(note)
	for _, x := range numbers {
		h.Number(x, 0)
	}
	return &Review{Past: map[string]*History{"x": h}}
}

// prices returns n distinct, unsorted numbers from 10 to 100, multiplied by factor.
func prices(n int, factor float64) []float64 {
	return draw(n,
		func(i int) float64 { return factor * (10 + float64(i*37%90) + float64(i)/1024) })
}

func textsOf(numbers []float64) (texts []string) {
	for _, x := range numbers {
		texts = append(texts, strconv.FormatFloat(x, 'f', -1, 64))
	}
	return texts
}

// finding holds the fields of a warning that the tests compare.
type finding struct {
	kind  Kind
	level Level
	line  int
}

func findings(all []Warning) (out []finding) {
	for _, w := range all {
		out = append(out, finding{w.Kind, w.Level, w.Line})
	}
	return out
}

func TestUnits(t *testing.T) {
	for name, c := range map[string]struct {
		earlier string // the units of the last import
		texts   string
		bad     []int
		want    []finding
	}{
		"one currency":      {texts: "€5 6€ 7"},
		"two names of one":  {texts: "€5 6EUR"},
		"a second currency": {texts: "€5 €6 $7 €8", bad: []int{4}},
		"the first is the wrong": {"", "$5 €6 €7 €8", []int{3, 4, 5},
			[]finding{{Units, Certain, 2}}},
		"unlike the table":       {earlier: "€", texts: "$5 €6", bad: []int{2}},
		"a confirmed mixture":    {earlier: "€ $", texts: "$5 €6"},
		"fraction among percent": {texts: "10% 0.2 30%", want: []finding{{Units, Certain, 3}}},
	} {
		r := reviewAfter(Note{Units: c.earlier})
		all, bad := check(schemas.Numeric, r, false, strings.Fields(c.texts)...)
		if !slices.Equal(bad, c.bad) || !slices.Equal(findings(all), c.want) {
			t.Errorf("%s: bad rows %v, warnings %+v", name, bad, all)
		}
	}
}

func TestAConfirmedUnitIsNotedWithTheFormerOne(t *testing.T) {
	r := reviewAfter(Note{Units: "€"})
	if _, bad := check(schemas.Numeric, r, true, "$5", "$6"); bad != nil {
		t.Errorf("bad rows %v", bad)
	}
	if got, want := r.Notes["x"], (Note{Units: "$", Former: "€"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestRoundedIDs(t *testing.T) {
	const rounded = "4826301234567890 4826301234567900 4826301234567910 4826301234567920"
	for name, c := range map[string]struct {
		earlier string // Note.Digits of the last import
		texts   string
		want    []finding
	}{
		"short ids":   {texts: "1000 2000 1E234"},
		"an exponent": {texts: "17 4.82630E+15", want: []finding{{Rounded, Certain, 3}}},
		"one zero, by chance": {texts: "4826301234567890",
			want: []finding{{Rounded, Possible, 2}}},
		"four zeros":           {texts: rounded, want: []finding{{Rounded, Certain, 2}}},
		"one id has its digit": {texts: rounded + " 4826301234567931"},
		"after intact ids":     {digitsKept, rounded, []finding{{Rounded, Possible, 2}}},
		"confirmed before":     {earlier: digitsZero, texts: rounded},
	} {
		r := reviewAfter(Note{Digits: c.earlier})
		all, _ := check(schemas.ID, r, false, strings.Fields(c.texts)...)
		if !slices.Equal(findings(all), c.want) {
			t.Errorf("%s: %+v", name, all)
		}
	}
}

func TestNumbersAgainstHistory(t *testing.T) {
	usual := prices(100, 1)
	for name, c := range map[string]struct {
		history, file []float64
		bound         float64
		want          []finding
	}{
		"as before": {history: usual, file: prices(50, 1.5), bound: 200},
		"cents": {usual, prices(50, 100), 0,
			[]finding{{Scale, Likely, 2}}},
		"all zero": {usual, make([]float64, 50), 0,
			[]finding{{Emptied, Likely, 2}}},
		"a barcode": {usual, append(prices(5, 1), 4e12), 200,
			[]finding{{Scale, Likely, 7}}},
		"first rows far below the range": {nil, usual, 1e5, []finding{{Scale, Possible, 0}}},
	} {
		r := reviewAfter(Note{}, c.history...)
		r.Past["x"].Bound = c.bound
		all, _ := check(schemas.Numeric, r, false, textsOf(c.file)...)
		if !slices.Equal(findings(all), c.want) {
			t.Errorf("%s: %+v", name, all)
		}
	}
}

func TestAnAbsentColumnIsNotEmptied(t *testing.T) {
	s := &schemas.Schema{Columns: []schemas.Column{{Name: "x", Kind: schemas.Numeric}}}
	c := NewChecker(s, reviewAfter(Note{}, prices(100, 1)...), false)
	for range 50 {
		c.NextRow()
		c.Absent(0)
		c.Value(&s.Columns[0], 0, math.NaN())
	}
	if all := c.Check(nil); all != nil || !c.Review().Notes["x"].Absent {
		t.Errorf("%+v, notes %+v", all, c.Review().Notes)
	}
}

func TestOnlyChangedRowsDecideAHeldJump(t *testing.T) {
	for factor, want := range map[float64]bool{1: false, 100: true} {
		r := reviewAfter(Note{}, prices(100, 1)...)
		r.Keyed = true
		if all, _ := check(schemas.Numeric, r, false, textsOf(prices(50, 100))...); all != nil ||
			len(r.Held) != 1 {
			t.Fatalf("warnings %+v, held %+v", all, r.Held)
		}
		var changes Changes
		for i, x := range prices(40, factor) {
			changes.Add(i+2, x)
		}
		w := r.CheckChanges("x", &changes, false)
		if (w != nil) != want || len(r.Held) != 0 || r.Notes["x"].Jumped != want {
			t.Errorf("factor %v: %+v, held %+v, notes %+v", factor, w, r.Held, r.Notes)
		}
	}
}

func TestConfirmingAJumpEndsWarningsInItsDirection(t *testing.T) {
	jump := func(factor float64, asIs bool) (*Review, Warning) {
		r := reviewAfter(Note{}, prices(100, 1)...)
		all, _ := check(schemas.Numeric, r, asIs, textsOf(prices(50, factor))...)
		return r, all[0]
	}
	unconfirmed, larger := jump(100, false)
	_, smaller := jump(.01, false)
	r, _ := jump(100, true)
	if !r.Confirms(larger.ID()) || r.Confirms(smaller.ID()) || unconfirmed.Confirms(larger.ID()) {
		t.Errorf("confirmed: %+v", r.confirmed)
	}
}
