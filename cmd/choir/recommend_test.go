package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/testutil/tier"
	"choir.example/node/store"
)

// inShops runs a test in a TestLife federation whose customers buy items in a fixed order. After
// each job it checks the invariants of TestLife, for example that served predictions match the
// reported metric.
func inShops(t *testing.T, story func(l *life)) {
	synctest.Test(t, func(t *testing.T) {
		items := slices.IndexFunc(labelKinds, func(k labelKind) bool { return k.label == nil })
		l := newLife(t, uint64(items+len(labelKinds))) // a seed whose rows have no key column
		defer l.end()
		if l.fault = faultOf(func() { l.found(); story(l) }); l.fault != nil {
			t.Errorf("%s: %s\n%s", l.fault.rule, l.fault.text, strings.Join(l.story, "\n"))
		}
	})
}

// train runs a job on the newest schema, and checks that the first shop then serves its release.
func (l *life) train(keys string) (job string) {
	job = fmt.Sprint("j", len(l.jobs))
	l.tell("%s: %s", job, strings.ReplaceAll(keys, "\n", "; "))
	l.writeJobFile("name: %s\nmodel: m\nschema: schema-%d.yaml\n%s\n", job, l.growth(), keys)
	l.choir("job submit ./job.yaml")
	l.jobs[job] = lifeJob{growth: l.growth(), repeats: strings.Contains(keys, "repeats: true")}
	l.settle()
	l.releaseIfHeld(job)
	if l.release(l.serving(l.shops[0]).Version).Job != job {
		l.failf(ruleServes, "job %s is not served: %+v", job, l.states[job])
	}
	return job
}

// offers returns the items that the first shop recommends for a purchase history.
func (l *life) offers(history ...string) []any {
	_, answers := l.ask(l.shops[0], []*rawRow{{history: history}}, false)
	return answers[0]["items"]
}

// wantOrder checks that the served model predicts the next item after each of v1 to v10.
func (l *life) wantOrder() {
	for i := 1; i <= 10; i++ {
		if got := l.offers(fmt.Sprint("v", i-1), fmt.Sprint("v", i)); got[0] != fmt.Sprint("v", i+1) {
			l.failf(ruleWorks, "after v%d come %v", i, got)
		}
	}
}

// addItem inserts an item into the catalogue of all shops.
func (l *life) addItem(at int) (item string) {
	old := l.values[l.growth()]
	item = fmt.Sprint("v", len(old))
	l.values = append(l.values, slices.Insert(slices.Clone(old), at, item))
	l.writeSchema()
	for _, s := range l.shops {
		l.setSchema(s)
	}
	return item
}

// itemNetwork returns the keys of a job that trains a network at a learning rate.
func itemNetwork(rate float64) string {
	return fmt.Sprintf("architecture: {name: next-item}\n"+
		"local: {epochs: 4, optimiser: {kind: adam}, learning_rate: %v}\n", rate)
}

func TestRecommendersTrainOnWhenTheCatalogueGrows(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	inShops(t, func(l *life) {
		for i, how := range []string{"counts", "neural", "both"} {
			keys := "recommend: " + how + "\n" + itemNetwork(.02)
			l.train(keys + "rounds: 3")
			l.wantOrder()
			item := l.addItem([]int{0, 5, 18}[i])
			l.train("start: m\nrounds: 0")
			l.wantOrder()
			for _, s := range l.shops {
				l.importRows(s, store.Train, 160, false)
			}
			l.train(keys + "start: m\nrounds: 3")
			l.wantOrder()
			if l.offers(item)[0] != "v0" || !slices.Contains(
				l.offers(fmt.Sprint("v", 14+i), fmt.Sprint("v", 15+i))[:2], any(item)) {
				l.failf(ruleWorks, "%s has not learnt %s", how, item)
			}
		}
		// These jobs learn almost nothing, so they can predict the order only if their starting
		// model does.
		l.train(itemNetwork(.02) + "rounds: 3")
		recurring := itemNetwork(1e-6) + "rounds: 1\nevery: 24h"
		for range 2 {
			l.addItem(0)
			job := l.train(recurring)
			l.wantOrder()
			l.choir("job stop %s", job)
		}
		l.writeJobFile("name: other\nschema: schema-%d.yaml\nstart: m@1\nrecommend: both\n%s",
			l.growth(), itemNetwork(.02))
		_, messages, _ := l.command("job submit ./job.yaml")
		if !strings.Contains(messages, "a different architecture") {
			l.failf(rulePrinted, "counts became the start of a network: %s", messages)
		}
	})
}

// importMilk imports customers for whom every second purchase is v0.
func (l *life) importMilk(s *lifeShop, part store.Part, customers int) {
	file := "customer,at,item\n"
	for range customers {
		l.customers++
		var history []string
		for k := range 6 {
			r := &rawRow{customer: l.customers, history: slices.Clone(history),
				label: fmt.Sprint("v", k%2*(1+l.rng.IntN(15)))}
			history = append(history, r.label.(string))
			file += fmt.Sprintf("%d,%d,%s\n", r.customer, 1750000000+k, r.label)
			if part == store.Train {
				s.train = append(s.train, r)
			} else {
				s.validation = append(s.validation, r)
			}
		}
	}
	_, err := s.node.Store().Import(l.t.Context(), strings.NewReader(file),
		store.Source{Name: "milk.csv", Part: part})
	l.must(err)
}

func TestRecommendersOfferWhatIsBoughtAgain(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	inShops(t, func(l *life) {
		for _, s := range l.shops {
			l.importMilk(s, store.Train, 20)
		}
		l.train("recommend: counts")
		if got := l.offers("v0", "v3", "v0", "v7"); slices.Contains(got, "v0") {
			l.failf(ruleWorks, "without repeats: %v", got)
		}
		l.narrow()
		l.feedbackInParts()
		l.importMilk(l.shops[0], store.Validation, 10)
		network := "\n" + itemNetwork(.02) + "rounds: 3"
		for _, keys := range []string{"recommend: counts\nstart: m", "recommend: neural" + network,
			"recommend: both" + network} {
			compared := l.counts["metrics compared"]
			l.train(keys + "\nrepeats: true")
			got := l.offers("v0", "v3", "v0", "v7") // the other customers buy v8 next
			if !slices.Contains(got[:2], "v0") || l.counts["metrics compared"] == compared {
				l.failf(ruleWorks, "%v are offered, or no metric was compared", got)
			}
		}
	})
}
