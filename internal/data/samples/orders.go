package samples

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/encoding/csvwriter"
)

// OrderExport is one CSV file produced by GenerateOrders.
type OrderExport struct {
	Path string // relative path with forward slashes
	Text []byte
}

const (
	days        = 100 // days covered by each shop's first export
	dailyOrders = 50  // orders per shop per day
	// overlapDays is the number of days at the end of a shop's first export that its next export
	// repeats.
	overlapDays = 6
)

// till describes the CSV dialect in which one shop's checkout system exports orders.
type till struct {
	name       string
	comma      rune
	point      string // decimal separator
	timeLayout string
}

// GenerateOrders generates synthetic order exports: a first export for each shop, a file of open
// orders without a label, and each shop's export for the following day. The same seed always gives
// the same files.
//
// Product returns follow the same model in all shops. The model has a term for each brand, and a
// single shop has too few orders of most brands to learn these terms by itself.
func GenerateOrders(seed uint64) (files []OrderExport) {
	rng := rand.New(rand.NewPCG(seed, 0))
	rule := newReturnRule(rng)
	for i, s := range []till{
		{"north", ',', ".", "2006-01-02 15:04"},
		{"south", ';', ",", "02.01.2006 15:04"},
		{"west", ',', ".", "2006-01-02 15:04"},
	} {
		orders := make([]order, (days+1)*dailyOrders)
		for n := range orders {
			orders[n] = rule.draw(rng, n, .3*float64(i-1))
			orders[n].id = fmt.Sprintf("%s-%d", strings.ToUpper(s.name[:1]), 100000+7*n+rng.IntN(7))
		}
		first := days * dailyOrders
		files = append(files, OrderExport{s.name + ".csv", s.export(orders[:first], true)},
			OrderExport{"day2/" + s.name + ".csv",
				s.export(orders[first-overlapDays*dailyOrders:], true)})
		if i == 0 {
			files = append(files, OrderExport{"open-orders.csv", s.export(orders[first:], false)})
		}
	}
	return files
}

type order struct {
	id, category, brand, payment string
	at                           time.Time
	price                        float64
	items, discount              int
	returned                     bool
}

// returnRule models product returns. It holds the amount that each category, payment method and
// brand adds to the log odds of a return.
type returnRule struct{ categories, payments, brands []term }

type term struct {
	value string
	odds  float64
}

func newReturnRule(rng *rand.Rand) returnRule {
	r := returnRule{
		categories: []term{{"shoes", .9}, {"dresses", 1.1}, {"shirts", .3}, {"bags", -.2},
			{"toys", -.6}, {"kitchen", -.8}},
		payments: []term{{"card", 0}, {"invoice", .8}, {"wallet", .1}, {"cash", -.7}},
	}
	for _, first := range []string{"al", "bel", "cor", "dan", "el", "fin", "gal", "hel"} {
		for _, last := range []string{"ba", "do", "fix", "go", "ma", "nox", "ro", "tex"} {
			r.brands = append(r.brands, term{first + last, rng.NormFloat64()})
		}
	}
	return r
}

// draw generates a shop's nth order. base is the shop's offset to the log odds of a return.
func (r returnRule) draw(rng *rand.Rand, n int, base float64) order {
	pick := func(of []term) term { return of[rng.IntN(len(of))] }
	category, payment, brand := pick(r.categories), pick(r.payments), pick(r.brands)
	minute := 8*60 + n%dailyOrders*14 + rng.IntN(14)
	o := order{category: category.value, payment: payment.value, brand: brand.value,
		at:    time.Date(2026, 1, 5+n/dailyOrders, 0, minute, 0, 0, time.UTC),
		price: math.Exp(3.8 + .6*rng.NormFloat64()), items: 1 + rng.IntN(3)*rng.IntN(3),
		discount: 10 * max(0, rng.IntN(8)-3)}
	odds := base - 2 + category.odds + payment.odds + brand.odds + .6*math.Log(o.price/45) -
		.02*float64(o.discount)
	if category.odds > .5 && o.items > 1 { // clothes ordered in several sizes are returned more often
		odds += 1.2
	}
	o.returned = rng.Float64() < 1/(1+math.Exp(-odds))
	return o
}

// export formats orders in the shop's CSV dialect. It includes the label column only if `outcomes`
// is true.
func (s till) export(orders []order, outcomes bool) []byte {
	rows := [][]string{{"order_id", "ordered_at", "category", "brand", "price", "items", "discount",
		"payment", "returned"}}
	for _, o := range orders {
		returned := "no"
		if o.returned {
			returned = "yes"
		}
		price := strings.Replace(strconv.FormatFloat(o.price, 'f', 2, 64), ".", s.point, 1)
		rows = append(rows, []string{o.id, o.at.Format(s.timeLayout), o.category, o.brand, price,
			strconv.Itoa(o.items), strconv.Itoa(o.discount), o.payment, returned})
	}
	var text bytes.Buffer
	w := csvwriter.NewSeparated(&text, s.comma)
	for _, row := range rows {
		if !outcomes {
			row = row[:len(row)-1]
		}
		_ = w.Write(row) // writing to a buffer cannot fail
	}
	w.Flush()
	return text.Bytes()
}
