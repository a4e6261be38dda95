package infer

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
)

// tillLines returns 60 days with 20 lines each. `number` gives the first column of line i.
func tillLines(header string, number func(i int) string) string {
	r := rand.New(rand.NewPCG(1, 2))
	text := header + ",sold_on,item,quantity,paid\n"
	for i := range 1200 {
		date := time.Date(2024, 1, 1+i/20, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
		text += fmt.Sprintf("%s,%s,%s,%d,%t\n", number(i), date,
			[]string{"tea", "milk", "cocoa"}[r.IntN(3)], 1+r.IntN(3), r.IntN(2) == 0)
	}
	return text
}

// scattered returns a different number of eight digits for each i.
func scattered(i int) string { return fmt.Sprintf("%08d", (i+1)*48_271_003%99_999_989) }

func cardNumber(i int) (number string) {
	for check := 0; !coltype.IsCard(number); check++ {
		number = fmt.Sprint("4111111", scattered(i), check)
	}
	return number
}

func TestNumberOfASaleBecomesTheGroup(t *testing.T) {
	phone := func(i int) string { return "156" + scattered(i) }
	amount := func(i int) string { return fmt.Sprint(9000 + i*7919%5003) }
	regulars := func(i int) int { // one line in 50 is from a customer of five days earlier
		if i >= 100 && i%50 == 0 {
			return i - 99
		}
		return i
	}
	for name, c := range map[string]struct {
		header string
		number func(i int) string
		want   bool
	}{
		"like a phone number": {"transaction", phone, true},
		"several lines":       {"transaction", func(i int) string { return phone(i / 2) }, true},
		"one collision":       {"transaction", func(i int) string { return phone(i % 1199) }, true},
		"a code":              {"bon", func(i int) string { return "K" + scattered(i) }, true},
		"a serial number": {"beleg", func(i int) string { return fmt.Sprint(70_000 + i) },
			true},
		"phones that return": {"c1", func(i int) string { return phone(regulars(i)) }, false},
		"phones that return, with several lines": {"c1",
			func(i int) string { return phone(regulars(i / 2)) }, false},
		"named as phones":   {"mobile", phone, false},
		"dialling prefixes": {"c1", func(i int) string { return "+49171" + scattered(i) }, false},
		"cards":             {"c1", cardNumber, false},
		"e-mail addresses": {"c1", func(i int) string { return scattered(i) + "@shop.test" },
			false},
		"a counter of lines": {"c1", func(i int) string { return fmt.Sprint(i + 1) }, false},
		"amounts":            {"total", amount, false},
	} {
		for label, choices := range map[string]Choices{
			"paid":     {},
			"quantity": {History: []string{"item"}, Horizon: "7d"},
		} {
			d, err := partyDraft(tillLines(c.header, c.number), label, choices)
			if err != nil {
				t.Fatalf("%s, for %s: %v", name, label, err)
			}
			if got := schemas.GroupIndex(d.Schema) >= 0; got != c.want || d.Schema.Keyed() {
				t.Errorf("%s, for %s: want a group: %t, and no key; got %s", name, label, c.want,
					d.Schema.Encode())
			}
			shown := fmt.Sprint(string(d.Schema.Encode()), d.Warnings, d.Remarks, d.Notes)
			if c.want && strings.Contains(shown, c.number(0)) {
				t.Errorf("%s, for %s: the draft shows a number: %s", name, label, shown)
			}
		}
	}
	for flag, choices := range map[string]Choices{
		"group": {Group: None},
		"key":   {Key: []string{None}},
	} {
		d, err := partyDraft(tillLines("transaction", phone), "paid", choices)
		if err != nil || schemas.GroupIndex(d.Schema) >= 0 {
			t.Errorf("--%s none left a group, or failed: %v", flag, err)
		}
	}
}
