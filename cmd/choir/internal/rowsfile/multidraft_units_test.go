package rowsfile

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/validate"
)

func TestDoubtfulFilesNeedAsIs(t *testing.T) {
	prices := func(values string) string { return with("price", cycle(values)) }
	euros := prices("1.5 2.5")
	twoScales := rows("price,back", 400, func(i int) string {
		price := 10.5 + float64(i*17%37)
		if i >= 200 {
			price *= 100
		}
		return fmt.Sprint(price, ",", cycle("yes no no")(i))
	})
	for want, files := range map[string][]string{
		"b.csv: column price: the typical value is 250": {euros, prices("150 250"), prices("3.5 2.5")},
		"b.csv: column price uses the unit € here":      {prices("$1.5 $2.5"), prices("€3 €4")},
		"a.csv:202: column price":                       {twoScales},
		"b.csv:202: column price":                       {prices("310 420"), twoScales},
	} {
		_, err := draftChain(t, Flags{}, "", files...)
		if !errors.Is(err, validate.ErrRejected) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q: %v", want, err)
		}
		if d, err := draftChain(t, Flags{AsIs: true}, "", files...); err != nil || !d.Shops[0].Read.AsIs {
			t.Errorf("%s: with --as-is: %v", want, err)
		}
	}
	for _, other := range []string{"15 25", "2500"} {
		if _, err := draftChain(t, Flags{}, "", euros, prices(other)); err != nil {
			t.Errorf("%s: %v", other, err)
		}
	}
}
