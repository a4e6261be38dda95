package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

const visitsPerShop = 1500

// interests lists what visitors search for when they want something from a collection.
var interests = map[string][]string{
	"Coffee": {"espresso", "barista", "咖啡"}, "Tea": {"afternoon tea", "oolong", "喝茶"},
	"Kitchen": {"cooking", "baking", "厨房"}, "Dining": {"dinner party", "tableware", "餐具"},
	"Living": {"cosy", "reading corner", "客厅"}, "Bath": {"spa", "bathroom", "浴室"},
	"Study": {"home office", "stationery", "书房"}, "Plants": {"garden", "greenery", "绿植"},
}

// syntheticEvents returns one shop's event log as CSV, for the four weeks before `end`. Each
// visitor is interested in one collection, and often moves on to the product that goes with the
// current one. One visitor in five is signed in.
func syntheticEvents(seed, shop uint64, end time.Time) string {
	rng := rand.New(rand.NewPCG(seed, shop))
	var file strings.Builder
	file.WriteString("time,session,customer,action,product,query\n")
	for visit := range visitsPerShop {
		at := end.Add(-time.Hour - 28*24*time.Hour/visitsPerShop*time.Duration(visitsPerShop-visit))
		customer := ""
		if rng.Float64() < 0.2 {
			customer = fmt.Sprintf("synthetic-customer-%d-%d", shop, rng.IntN(150))
		}
		simulateVisit(rng, func(action, product, query string) {
			at = at.Add(time.Duration(5+rng.IntN(60)) * time.Second)
			fmt.Fprintf(&file, "%s,synthetic-%d-%d,%s,%s,%s,%s\n", at.UTC().Format(time.RFC3339),
				shop, visit, customer, action, product, query)
		})
	}
	return file.String()
}

func simulateVisit(rng *rand.Rand, emit func(action, product, query string)) {
	p := pick(rng, catalogue)
	var cart []string
	for range 2 + rng.IntN(6) {
		if rng.Float64() < 0.25 {
			word := pick(rng, strings.Fields(strings.ToLower(p.Name)))
			emit("search", "", pick(rng, []string{word, word, p.chinese,
				pick(rng, interests[p.Collection])}))
		}
		emit("view", p.ID, "")
		if rng.Float64() < 0.2 {
			emit("cart", p.ID, "")
			cart = append(cart, p.ID)
		}
		if len(cart) > 0 && rng.Float64() < 0.1 {
			emit("remove", cart[0], "")
			cart = cart[1:]
		}
		switch r := rng.Float64(); {
		case r < 0.4:
			p = byID[p.goesWith]
		case r < 0.9:
			p = pick(rng, inCollection(p.Collection))
		default:
			p = pick(rng, catalogue)
		}
	}
	if len(cart) > 0 && rng.Float64() < 0.6 {
		if rng.Float64() < 0.4 { // a last-minute addition
			cart = append(cart, byID[pick(rng, cart)].goesWith)
		}
		for _, id := range cart {
			emit("purchase", id, "")
		}
	}
}

func pick[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }
