package data

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestOnlyASecondFileChangesTheMemory(t *testing.T) {
	t.Parallel()
	s := ordersWithTime(t, "")
	german := Dialect{Separator: ",", Numbers: NumbersGroupedByPoint}
	point := Dialect{Separator: ",", Numbers: NumbersPoint}
	two := Dialect{Positive: "2", Negative: "1"}
	for _, c := range []struct {
		memory        Dialect
		column, files string // files of one value; one that begins with ; has that separator
		last          string
		err           error
	}{
		{german, "price", "2.5 1.249", "", ErrThousands},
		{german, "price", "2.5 7 1.249", "", ErrThousands},
		{german, "price", "2.5 2,5 1.249", "1249", nil},
		{german, "price", "2.5 3.5 1.249", "1.249", nil},
		{german, "price", "2.5 2,5 3.5 1.249", "", ErrThousands},
		{german, "price", ";2.5 1.249", "1249", nil},
		{german, "price", ";7 1.249", "1249", nil},
		{point, "price", "1.249,5 1.249", "", ErrThousands},
		{point, "price", ";1.249,5 ;1.249", "1249", nil},
		{two, "back", "0 1", "", ErrLabelWords},
		{two, "back", "0 2 1", "0", nil},
		{two, "back", "0 0 1", "1", nil},
		{Dialect{Positive: "ja", Negative: "nein"}, "back", "yes nein", "0", nil},
		{Dialect{Encoding: EncodingWindows, Odd: OddForms{Encoding: EncodingGBK}}, "city", "K\xf6ln",
			"1", nil},
	} {
		var last Row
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
			var got Skipped
			got, err = CSV{Earlier: memory}.Read(strings.NewReader(ordersFile(separator, c.column, value)),
				"f", s, func(_ int, row Row) error { last = row; return nil })
			memory = got.Dialect
		}
		at, _ := s.Place(c.column)
		if !errors.Is(err, c.err) || err == nil && fmt.Sprint(last[at]) != c.last {
			t.Errorf("%s after [%v]: read %v, error %v", c.files, c.memory, last[at], err)
		}
	}
}
