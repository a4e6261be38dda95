package infer_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

func TestErrorCellsAreMissingAndCounted(t *testing.T) {
	text := datatest.MakeCSV("ratio,colour,bought", 200, func(i int, r *rand.Rand) []any {
		if i%5 == 0 {
			return []any{"#DIV/0!", "#N/A", r.IntN(2) == 0}
		}
		return []any{r.Float64(), []string{"red", "blue"}[r.IntN(2)], r.IntN(2) == 0}
	})
	d := datatest.DraftFor(t, text, infer.DraftOptions{Label: "bought"})
	if datatest.Drafted(d, "ratio").Kind != schemas.Numeric ||
		!slices.Equal(datatest.Drafted(d, "colour").Categories, []string{"blue", "red"}) {
		t.Fatalf("got %s", d.Schema.Encode())
	}
	var first string
	skipped, err := readers.Format("").Read(strings.NewReader(text), "f", d.Schema, d.How,
		func(line int, row schemas.Row) error {
			if line == 2 {
				first = fmt.Sprint(row[:2])
			}
			return nil
		})
	want := []string{"column ratio: read 40 error cells such as #DIV/0! as missing",
		"column colour: read 40 error cells such as #N/A as missing"}
	if err != nil || first != "[NaN NaN]" || !slices.Equal(skipped.Notes, want) ||
		!slices.Equal(d.Skipped.Notes, want) {
		t.Errorf("got %s, notes %q and %q, %v", first, skipped.Notes, d.Skipped.Notes, err)
	}
}

func TestNumberFormatsArePerColumn(t *testing.T) {
	text := datatest.MakeCSV("weight,price,bought", 200, func(i int, r *rand.Rand) []any {
		return []any{fmt.Sprintf("%d.5", 2+i%30), fmt.Sprintf("%d,90 €", 3+i%40), r.IntN(2) == 0}
	})
	d := datatest.DraftFor(t, text, infer.DraftOptions{Label: "bought"})
	for _, how := range []readers.CSV{d.How, {Numbers: "1249,5"}, {Numbers: "1249.5"},
		{Earlier: &dialects.Dialect{}},
		{Earlier: &dialects.Dialect{Separator: ",", Numbers: "1.249,5"}}} {
		rows, err := datatest.RowsOf(strings.NewReader(text), d.Schema, how)
		if err != nil || rows[0][0] != 2.5 || rows[0][1] != 3.9 {
			t.Errorf("%+v: %v", how, err)
		}
	}
}

func TestUnreadableNumbersStopOnlyADraftThatNeedsThem(t *testing.T) {
	for _, prices := range [][]string{{"1,249", "2,500"}, {"$5", "6 €"}} {
		text := datatest.MakeCSV("day,item,quantity,price", 600, func(i int, r *rand.Rand) []any {
			day := time.Date(2026, 1, 1+i/6, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
			return []any{day, []string{"rye", "tart"}[i%2], 1 + r.IntN(20), prices[r.IntN(2)]}
		})
		text = strings.NewReplacer(",", "\t", "1,249", "1,249", "2,500", "2,500").Replace(text)
		for _, keep := range [][]string{nil, {"price"}} {
			_, err := infer.FromOneFile("", infer.File{Name: "f", Reader: strings.NewReader(text)},
				infer.JointOptions{DraftOptions: infer.DraftOptions{Label: "quantity"},
					Choices: infer.Choices{History: []string{"item"}, Horizon: "7d", Keep: keep}})
			if (err != nil) != (keep != nil) {
				t.Errorf("prices %v, --keep %v: %v", prices, keep, err)
			}
		}
	}
}

func TestSpacesDoNotSplitAClass(t *testing.T) {
	text := datatest.MakeCSV("price,drink", 200, func(i int, r *rand.Rand) []any {
		return []any{r.Float64(), []string{"oat milk", "oat\u00a0 milk", "tea", "mocha"}[i%4]}
	})
	d := datatest.DraftFor(t, text, infer.DraftOptions{Label: "drink"})
	if got := d.Schema.LabelColumn().Categories; len(got) != 3 {
		t.Errorf("got %q", got)
	}
}

func draftWith(text, label string, choices infer.Choices) (*infer.Draft, error) {
	return infer.FromOneFile("", infer.File{Name: "f", Reader: strings.NewReader(text)},
		infer.JointOptions{DraftOptions: infer.DraftOptions{Label: label}, Choices: choices})
}

func TestDraftRefusesPercentagesWithoutASign(t *testing.T) {
	for plain, refused := range map[string]bool{"15": true, "0.15": false} {
		text := datatest.MakeCSV("discount,bought", 200, func(i int, r *rand.Rand) []any {
			if i == 77 {
				return []any{plain, true}
			}
			return []any{fmt.Sprint(1+r.IntN(20), "%"), r.IntN(2) == 0}
		})
		_, err := infer.FromReader("", strings.NewReader(text), "f", readers.CSV{})
		if errors.Is(err, validate.ErrRejected) != refused || err != nil && !refused {
			t.Errorf("%s: %v", plain, err)
		}
	}
}

func TestErrorCellsAreNoOutcomeOfAFilledLabel(t *testing.T) {
	for cells, want := range map[string]string{
		"RF,,#N/A,#REF!": "read 50 error cells such as #REF! as missing",
		"RF,#REF!":       "it is true in every row",
	} {
		values := strings.Split(cells, ",")
		text := datatest.MakeCSV("price,refund", 200, func(i int, r *rand.Rand) []any {
			return []any{r.Float64(), values[i%len(values)]}
		})
		d, err := draftWith(text, "refund", infer.Choices{Filled: true})
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(d.Skipped.Notes)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: %s", cells, got)
		}
	}
}

func TestBytesOfAColumnThatIsLeftOutStopNoFile(t *testing.T) {
	for _, c := range []struct {
		column  string
		ignore  []string
		refused bool
	}{{"note", []string{"note"}, false}, {"customer_name", nil, false}, {"note", nil, true}} {
		text := datatest.MakeCSV(c.column+",price,bought", 200, func(i int, r *rand.Rand) []any {
			return []any{[]string{"caf\xe9", "tea"}[i%2], r.Float64(), r.IntN(2) == 0}
		})
		d, err := draftWith(text, "bought", infer.Choices{Ignore: c.ignore})
		if err == nil {
			_, err = datatest.RowsOf(strings.NewReader(text), d.Schema, d.How)
		}
		if errors.Is(err, validate.ErrEncoding) != c.refused || err != nil && !c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestForecastRefusesErrorCellsThatMayHideCancellations(t *testing.T) {
	text := datatest.MakeCSV("day,item,quantity,status", 600, func(i int, r *rand.Rand) []any {
		day := time.Date(2026, 1, 1+i/6, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
		status := []string{"Shipped", "Shipped", "Shipped", "Cancelled"}[r.IntN(4)]
		if i == 77 {
			status = "#REF!"
		}
		return []any{day, []string{"rye", "tart"}[i%2], 1 + r.IntN(20), status}
	})
	_, err := draftWith(text, "quantity", infer.Choices{History: []string{"item"}, Horizon: "7d"})
	if !strings.Contains(fmt.Sprint(err), "whether the line is cancelled") {
		t.Errorf("got %v", err)
	}
}
