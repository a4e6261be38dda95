package readers_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

func TestFilterSkipsOtherRowsUnread(t *testing.T) {
	s := &schemas.Schema{Name: "orders", Unit: "order", Label: "back", Ignore: []string{"shop"},
		Columns: []schemas.Column{{Name: "price", Kind: schemas.Numeric, Max: 100},
			{Name: "back", Kind: schemas.Boolean, Required: true}}}
	// Only the shop that is filtered out has the positive label value and an invalid price.
	how := readers.CSV{Positive: "ja", Filter: &readers.Filter{Column: "shop",
		Values: []string{"a", ""}}}
	for _, text := range []string{
		"shop,price,back\n a ,1,nein\nb,many,ja\nA,3,nein\n,4,nein\n",
		`
{"shop":"a","price":1,"back":"nein"}
{"shop":"b","price":"many","back":"ja"}
{"shop":"A","price":3,"back":"nein"}
{"price":4,"back":"nein"}`,
	} {
		var got []float64
		each := func(line int, row schemas.Row) error {
			got = append(got, float64(line), row[0])
			return nil
		}
		_, err := readers.Format("").Read(strings.NewReader(text), "all", s, how, each)
		if want := []float64{2, 1, 5, 4}; err != nil || !slices.Equal(got, want) {
			t.Errorf("lines and prices %v, %v; want %v in\n%s", got, err, want, text)
		}
	}
	_, err := how.Read(strings.NewReader("price,back\n1,ja\n"), "all", s, nil)
	if !errors.Is(err, readers.ErrNoColumn) {
		t.Errorf("a file without the column: %v", err)
	}
}
