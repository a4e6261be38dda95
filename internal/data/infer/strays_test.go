package infer

import (
	"fmt"
	"strings"
	"testing"
)

// strayOrders returns 200 orders. `cells` gives the number and the price of row i, on line i+2.
func strayOrders(cells func(i int) (number int, price string)) string {
	text := "order_id,price,paid\n"
	for i := range 200 {
		number, price := cells(i)
		text += fmt.Sprintf("%d,%s,%t\n", 50_000+number, price, i%3 == 0)
	}
	return text
}

func TestDraftNamesTheLineOfARepeatedKey(t *testing.T) {
	const warning = ":102: order_id has the same value as in line 101, so it is not the key"
	for every, want := range map[int]bool{100: true, 2: false, 1000: false} {
		d, err := partyDraft(strayOrders(func(i int) (int, string) {
			if i%every == 0 && i > 0 {
				return i - 1, "9.50"
			}
			return i, fmt.Sprintf("%d.50", 10+i%17)
		}), "paid", Choices{})
		if err != nil {
			t.Fatal(err)
		}
		all := fmt.Sprint(d.Warnings)
		if want && !strings.Contains(all, warning) || !want && strings.Contains(all, "not the key") {
			t.Errorf("a repeat in every %d rows: %s", every, all)
		}
	}
}

func TestOneStrayCellDoesNotDecideTheUnit(t *testing.T) {
	for _, c := range []struct {
		usual, stray string
		row          int
		want         string
	}{
		{"%d.50", "12%", 150, ":152: column price: this number has a % sign"},
		{"$%d.50", "€12", 0, ":2: column price: this value is in €, but most other values are in $"},
		{"%d.125", `"1,5"`, 150, `"1,5"`}, // the others are not ten thousand and more
	} {
		_, err := partyDraft(strayOrders(func(i int) (int, string) {
			if i == c.row {
				return i, c.stray
			}
			return i, fmt.Sprintf(c.usual, 10+i%17)
		}), "paid", Choices{})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.stray, err, c.want)
		}
	}
}
