package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/model"
	"choir.example/node/store"
)

const (
	ruleLocalItems = "only personal predictions offer a node's own items, and to others from three buyers"
	rulePairs      = "a basket model has the items and pairs of at least three customers"
)

func basketSchema(items []string) string {
	return fmt.Sprintf(`{name: sales, unit: line, label: item, baskets: true, grow: true, ID
  {name: order, group: true}, {name: customer, owner: true, required: true},
  {name: at, kind: time, required: true}, {name: units, quantity: true},
  {name: void, kind: boolean, cancelled: true},
  {name: history, kind: sequence, length: 6, max: %d, of: item, by: customer},
  {name: item, kind: id, required: true, shareable: true, categories: [%s]}]}
`, len(items), strings.Join(items, ", "))
}

// cancelPurchases imports cancellations and credit notes.
func (l *life) cancelPurchases() bool {
	s := pick(l, l.shops...)
	l.tell("   at %s", s.name)
	var file []*rawRow
	for i, r := range slices.Concat(s.train[:12], s.train[len(s.train)-12:]) {
		if l.rng.IntN(2) == 0 || r.credit {
			continue
		}
		line := l.lineOf(r, 0, 1)
		line.label = r.label
		switch {
		case i%2 == 0:
			line.order, line.at, line.credit = line.id, r.at+1, true
		case r.id != 0: // a file updates the line, by its key or by its order and item
			line, r.cancelled = r, true
		default:
			line.cancelled = true
		}
		file = append(file, line)
		if line != r {
			s.train = append(s.train, line)
		}
	}
	if l.keyed() {
		l.importOrPost(s, file)
	} else if len(file) > 0 {
		l.importExport(s, store.Train, file)
	}
	return true
}

// purchasesIn returns one row for each item of an order that was neither cancelled nor returned,
// newest first.
func purchasesIn(rows []*rawRow) (bought []*rawRow) {
	type itemOf struct {
		id   int64 // an order or a customer
		item any
	}
	cancelled, seen, returned := map[itemOf]bool{}, map[itemOf]bool{}, map[itemOf]int{}
	for _, r := range rows {
		if r.cancelled {
			cancelled[itemOf{r.order, r.label}] = true
		}
	}
	newestFirst := func(a, b *rawRow) int { return cmp.Compare(b.at, a.at) }
	for _, r := range slices.SortedFunc(slices.Values(rows), newestFirst) {
		ordered, owned := itemOf{r.order, r.label}, itemOf{r.customer, r.label}
		switch {
		case seen[ordered]:
		case r.credit:
			returned[owned]++
		case returned[owned] > 0:
			returned[owned]--
		case !cancelled[ordered]:
			bought = append(bought, r)
		}
		seen[ordered] = true
	}
	return bought
}

// checkPurchases checks that only_new omits exactly a customer's purchases, and that a shop adds
// exactly the items of that customer or of three others to those of the release.
func (l *life) checkPurchases(s *lifeShop) {
	rows := slices.CompactFunc(s.probes(), func(a, b *rawRow) bool { return a.customer == b.customer })
	bought := purchasesIn(s.rows())
	offer := func(answer string, onlyNew bool) (servedReply, []servedAnswer) {
		return l.askWith(map[string]any{"k": 100, "answer": answer, "only_new": onlyNew}, s, rows, true)
	}
	first, shared := offer("shared", false)
	_, all := offer("personal", false)
	last, unbought := offer("personal", true)
	listed, known := l.listed[first.Parameters.Digest]
	if !known || first.Version != last.Version {
		return
	}
	l.counts["purchases compared"]++
	buyers := map[string][]int64{}
	for _, r := range bought {
		if item := l.valueOf(r); !slices.Contains(buyers[item], r.customer) {
			buyers[item] = append(buyers[item], r.customer)
		}
	}
	for i, r := range rows {
		expect := func(rule string, answer servedAnswer, want []string) {
			var got []string
			for _, item := range answer["items"] {
				if item != "" {
					got = append(got, item.(string))
				}
			}
			slices.Sort(got)
			want = slices.Sorted(slices.Values(want))
			if !slices.Equal(got, want) {
				l.failf(rule, "%s offers %v to customer %d, want %v", s.name, got, r.customer, want)
			}
		}
		own := map[string]bool{}
		for _, b := range bought {
			if b.customer == r.customer {
				own[l.valueOf(b)] = true
			}
		}
		offered := slices.Clone(listed)
		for item, customers := range buyers {
			if last.Parameters.Answer == "personal" && !slices.Contains(listed, item) &&
				(own[item] || len(customers) >= 3) {
				offered = append(offered, item)
				l.counts["local items offered"]++
			}
		}
		expect(ruleLocalItems, shared[i], listed)
		expect(ruleLocalItems, all[i], offered)
		expect(ruleCustomer, unbought[i],
			slices.DeleteFunc(slices.Clone(offered), func(item string) bool { return own[item] }))
	}
}

// countPairs adds a shop's customers of each pair of items to `pairs`. An item also pairs with
// itself. The newest tenth of the baskets is held out, and their number is returned.
func (s *lifeShop) countPairs(pairs map[[2]string]int) (heldOut int) {
	bought, baskets := purchasesIn(s.rows()), map[[2]int64]int64{}
	for _, r := range bought {
		baskets[[2]int64{r.customer, r.at}] = r.at
	}
	times := slices.Sorted(maps.Values(baskets))
	cutoff := times[len(times)-len(times)/10]
	items := map[int64][]string{}
	for _, r := range bought {
		item := r.label.(string)
		if r.at < cutoff && !slices.Contains(s.validation, r) &&
			!slices.Contains(items[r.customer], item) {
			items[r.customer] = append(items[r.customer], item)
		}
	}
	for _, own := range items {
		for _, a := range own {
			for _, b := range own {
				pairs[[2]string{a, b}]++
			}
		}
	}
	return len(times) - slices.Index(times, cutoff)
}

// checkBasketModel compares a new release with the purchases of the shops that evaluated it.
func (l *life) checkBasketModel(r lifeRelease, m *model.Model, cohort map[string]bool) {
	items := append([]string{""}, l.listedIn(m.Schema)...)
	pairs, heldOut := map[[2]string]int{}, 0
	for _, s := range l.shops {
		if cohort[s.name] {
			heldOut += s.countPairs(pairs)
		}
	}
	job := l.jobs[r.Job]
	if got := int(r.Variants[0].Metrics["examples"]); job.public == nil && got != heldOut {
		l.failf(ruleMetric, "release %d reports %d baskets, want %d", r.Version, got, heldOut)
	}
	if job.keys == "" { // a pushed model has the counts of another time
		return
	}
	l.counts["basket models compared"]++
	// The parameters are the weights, the neighbours, the popularity and the customers of each item.
	width := len(m.Params)/len(items)/2 - 1
	neighbours, customers := m.Params[len(items)*width:], m.Params[len(m.Params)-len(items):]
	for i, a := range items {
		want := pairs[[2]string{a, a}]
		if want < 3 {
			want = 0
		}
		if int(customers[i]) != want {
			l.failf(rulePairs, "release %d has %v customers of %s, want %d", r.Version,
				customers[i], a, want)
		}
		for j, b := range items {
			n, linked := pairs[[2]string{a, b}], slices.Contains(neighbours[i*width:][:width], float32(j))
			if j > 0 && j != i && linked != (n >= 3) {
				l.failf(rulePairs, "%d customers bought %s and %s; linked in release %d: %v", n, a, b,
					r.Version, linked)
			}
			if n == 2 {
				l.counts["rare pairs dropped"]++
			}
		}
	}
}
