package samples

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

// OrderExport is one file of GenerateOrders.
type OrderExport struct {
	Path string // with slashes
	Text []byte
}

const (
	days        = 100 // of the first exports
	dailyOrders = 50  // of each shop
	overlapDays = 6   // that the second day's exports repeat
)

// till says how a till writes its exports.
type till struct {
	name       string
	comma      rune
	point      string // between euros and cents
	timeLayout string
}

// GenerateOrders returns the exports of each shop, the orders whose outcome is still open, and the
// exports of the second day. A seed gives the same files each time.
//
// All shops follow one rule for returns. It has a term for each brand, so one shop alone sees too
// few orders of most brands to learn it.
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

// returnRule has the terms that categories, payments and brands add to the log odds of a return.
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

// draw makes a shop's nth order. base is what the shop adds to the log odds.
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
	if category.odds > .5 && o.items > 1 { // several sizes to choose from
		odds += 1.2
	}
	o.returned = rng.Float64() < 1/(1+math.Exp(-odds))
	return o
}

// export writes orders in the shop's spelling, with or without their outcome.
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
	w := csv.NewWriter(&text)
	w.Comma = s.comma
	for _, row := range rows {
		if !outcomes {
			row = row[:len(row)-1]
		}
		_ = w.Write(row) // a buffer takes everything
	}
	w.Flush()
	return text.Bytes()
}
