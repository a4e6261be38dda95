package readers_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

// wideRow returns a schema of 784 pixels, and a row's names and values in reverse order.
func wideRow(t testing.TB) (s *schemas.Schema, names []string, values []any) {
	s = &schemas.Schema{Name: "images", Unit: "image", Label: "ok", Image: []int{28, 28},
		Columns: []schemas.Column{{Name: "ok", Kind: schemas.Boolean}}}
	s.Complete()
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	for k := 783; k >= 0; k-- {
		names, values = append(names, fmt.Sprint("p", k)), append(values, float64(k%251))
	}
	return s, names, values
}

func wideInputs(s *schemas.Schema, names []string, values []any) ([]schemas.Row, error) {
	return s.RowsFromInputs(1, func(yield func(string, []any) bool) {
		for i, name := range names {
			if !yield(name, values[i:i+1]) {
				return
			}
		}
	})
}

func wideLines(names []string, values []any, n int) string {
	var members []string
	for i, name := range names {
		members = append(members, fmt.Sprintf("%q:%v", name, values[i]))
	}
	return strings.Repeat(`{"ok":true,`+strings.Join(members, ",")+"}\n", n)
}

func TestAWideRowIsReadByName(t *testing.T) {
	s, names, values := wideRow(t)
	rows, err := wideInputs(s, names, values)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := readers.FormatJSONL.Read(strings.NewReader(wideLines(names, values, 2)),
		"f", s, readers.CSV{}, func(_ int, row schemas.Row) error {
			rows = append(rows,
				slices.Clone(row))
			return nil
		}); err != nil {
		t.Fatal(err)
	}
	if len(rows) != 3 {
		t.Fatalf("%d rows, want one of inputs and two of lines", len(rows))
	}
	for i, row := range rows {
		for k, x := range row[:784] {
			if x != float64(k%251) {
				t.Fatalf("row %d: pixel %d is %v", i, k, x)
			}
		}
	}
	for name, want := range map[string]string{"p5": "given twice", "p784": "no such column"} {
		names[0] = name
		if _, err := wideInputs(s, names, values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("input %s: %v, want %s", name, err, want)
		}
	}
}

func BenchmarkWideRow(b *testing.B) {
	s, names, values := wideRow(b)
	b.Run("inputs", func(b *testing.B) {
		for b.Loop() {
			if _, err := wideInputs(s, names, values); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("100-lines", func(b *testing.B) {
		file := wideLines(names, values, 100)
		for b.Loop() {
			if _, err := readers.FormatJSONL.Read(strings.NewReader(file), "f", s, readers.CSV{},
				func(int, schemas.Row) error { return nil }); err != nil {
				b.Fatal(err)
			}
		}
	})
}
