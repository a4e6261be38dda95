package readers_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

func TestOnlyASecondFileChangesTheMemory(t *testing.T) {
	t.Parallel()
	s := ordersWithTime(t, "")
	german := dialects.Dialect{Separator: ",", Numbers: dialects.NumbersGroupedByPoint}
	point := dialects.Dialect{Separator: ",", Numbers: dialects.NumbersPoint}
	two := dialects.Dialect{Positive: "2", Negative: "1"}
	for _, c := range []struct {
		memory        dialects.Dialect
		column, files string // each file has one value; a leading ; sets the separator
		last          string
		err           error
	}{
		{german, "price", "2.5 1.249", "", validate.ErrThousands},
		{german, "price", "2.5 7 1.249", "", validate.ErrThousands},
		{german, "price", "2.5 2,5 1.249", "1249", nil},
		{german, "price", "2.5 3.5 1.249", "1.249", nil},
		{german, "price", "2.5 2,5 3.5 1.249", "", validate.ErrThousands},
		{german, "price", ";2.5 1.249", "1249", nil},
		{german, "price", ";7 1.249", "1249", nil},
		{point, "price", "1.249,5 1.249", "", validate.ErrThousands},
		{point, "price", ";1.249,5 ;1.249", "1249", nil},
		{two, "back", "0 1", "", validate.ErrLabelWords},
		{two, "back", "0 2 1", "0", nil},
		{two, "back", "0 0 1", "1", nil},
		{dialects.Dialect{Positive: "ja", Negative: "nein"}, "back", "yes nein", "0", nil},
		{dialects.Dialect{Encoding: dialects.EncodingWindows,
			Odd: dialects.OddForms{Encoding: dialects.EncodingGBK}}, "city", "K\xf6ln", "",
			validate.ErrEncoding},
	} {
		var last schemas.Row
		var err error
		memory := &c.memory
		for _, value := range strings.Fields(c.files) {
			if err != nil {
				t.Fatalf("%s: before %s: %v", c.files, value, err)
			}
			separator := ","
			if value[0] == ';' {
				separator, value = ";", value[1:]
			}
			var got validate.Skipped
			got, err = readers.CSV{Earlier: memory}.Read(strings.NewReader(ordersFile(separator,
				c.column, value)), "f", s,
				func(_ int, row schemas.Row) error { last = row; return nil })
			memory = got.Dialect
		}
		at, _ := s.Place(c.column)
		if !errors.Is(err, c.err) || err == nil && fmt.Sprint(last[at]) != c.last {
			t.Errorf("%s after [%v]: read %v, error %v", c.files, c.memory, last[at], err)
		}
	}
}
