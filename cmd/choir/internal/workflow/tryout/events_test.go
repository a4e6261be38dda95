package tryout

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
)

// eventConfig returns ten days with 30 sessions each. A visitor searches, views the result and the
// next two items, returns to the result, and buys it. All that has one time, so only the file gives
// the order. A third of the visitors sign in for the purchase.
func eventConfig(t *testing.T) Config {
	var rows []string
	rng := rand.New(rand.NewPCG(1, 2))
	for s := range 300 {
		first, user := 1+rng.IntN(30)*5, ""
		add := func(kind string, item any, term string) {
			rows = append(rows, fmt.Sprintf("2026-03-%02d 10:%02d:00,s%d,%s,%s,%v,%s", 1+s/30, s%30, s,
				user, kind, item, term))
		}
		add("search", "", fmt.Sprint("secret", first))
		for _, step := range []int{0, 1, 2 + rng.IntN(3), 0} {
			add("view", first+step, "")
		}
		if s%3 == 0 {
			user = fmt.Sprint("u", s%60)
		}
		add("buy", first, "")
	}
	return config(t, `{name: events, unit: event, label: item, baskets: true, columns: [
		{name: at, kind: time, required: true}, {name: session, session: true},
		{name: user, owner: true}, {name: term, search: true}, {name: item, kind: id, min: 1, max: 150},
		{name: kind, kind: category, event: true, categories: [view, search, buy], purchase: [buy]},
		{name: history, kind: sequence, length: 5, max: 150, of: item, by: session}]}`,
		"at,session,user,kind,item,term", len(rows), func(i int) string { return rows[i] })
}

func TestNewestFirstEventsAreReadFromTheEnd(t *testing.T) {
	c := eventConfig(t)
	read := func() (events []string) {
		log, err := c.readEvents()
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range log.events {
			events = append(events, fmt.Sprint(r.start, r.row))
		}
		return events
	}
	want := read()
	text, err := os.ReadFile(c.Files[0].Path)
	lines := slices.Collect(strings.Lines(string(text)))
	slices.Reverse(lines[1:])
	err = errors.Join(err, os.WriteFile(c.Files[0].Path, []byte(strings.Join(lines, "")), 0o600))
	if err != nil || !slices.Equal(read(), want) {
		t.Error("the events differ", err)
	}
}

func TestEventsAreComparedInTheirOwnWords(t *testing.T) {
	r := run(t, eventConfig(t))
	var counts []int
	for _, s := range r.Slices {
		counts = append(counts, s.Baskets)
	}
	if !slices.Equal(counts, []int{300, 240, 180, 60}) || r.Rows.Train != 1440 ||
		r.AgainstBaseline != scorecard.Better || !r.Hypothetical.Slices[2].wins() {
		t.Errorf("%v: %s", counts, jsonOf(t, r.ForJSON()))
	}
	var page strings.Builder
	if err := r.WriteHTML(&page); err != nil {
		t.Fatal(err)
	}
	job := string(r.BestModel.JobFile("job", "schema.yaml")) + string(r.BacktestKey())
	for want, text := range map[string]string{"recently viewed": page.String(),
		`"events":300,"recently_viewed":{`: jsonOf(t, r.Slices), "Each event counts": job,
		"recently viewed events": fmt.Sprint(r.Table(), r.ReleaseTable(), r.Hypothetical.Verdict())} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in %s", want, text)
		}
		text = strings.NewReplacer(": baskets", "", ">baskets<", "").Replace(text) // the model's name
		for _, word := range []string{"basket", "customer", "buy-again", "buy_again", "secret"} {
			if strings.Contains(text, word) {
				t.Errorf("%q in %s", word, text)
			}
		}
	}
}

// The test requests each prediction from a log that has only the earlier rows, as a node has.
func TestEventMetricsAreThoseOfAServedRecommender(t *testing.T) {
	c := eventConfig(t)
	r, l, places := run(t, c), basket.NewLog(c.Schema), schemas.EventPlaces(c.Schema)
	var served *basket.Recommender
	var rows int
	var total float64
	err := c.readRows(c.Files[0], func(_ int, row schemas.Row) error {
		if rows == r.Rows.Train {
			served = scorecard.LocalRecommender(l, true)
			served.Tune()
		}
		if step := rows % 6; served != nil && step > 0 {
			items, _ := served.Recommend(basket.Query{Session: row[places.Session], Customer: math.NaN(),
				K: basket.TopK, Purchase: step == 5})
			if rank := slices.Index(items, int32(row[places.Item])); rank >= 0 {
				total += 1 / math.Log2(float64(2+rank))
			}
		}
		l.Add(c.Schema, row, basket.Train)
		rows++
		return nil
	})
	if got, want := r.BestModel.Federated.Primary(), total/300; err != nil ||
		math.Abs(got-want) > .005 {
		t.Errorf("got %v, want %v: %v", got, want, err)
	}
}

func TestRandomNodesKeepVisitorsTogether(t *testing.T) {
	c := eventConfig(t)
	e, err := c.readEvents()
	if err != nil {
		t.Fatal(err)
	}
	// There are 200 guests, and 20 customers with five sessions each.
	sizes := map[int]int{}
	for _, events := range e.people() {
		sizes[len(events)]++
	}
	if len(sizes) != 2 || sizes[6] != 200 || sizes[30] != 20 {
		t.Errorf("groups by size: %v", sizes)
	}
}

// Both shops use the same sessions and customers. If they merged, the pooled log would have fewer
// visitors, and cases that span the shops.
func TestPooledEventsKeepShopsApart(t *testing.T) {
	c := eventConfig(t)
	c.Files = []File{{Node: "north", Path: c.Files[0].Path}, {Node: "south", Path: c.Files[0].Path}}
	e, err := c.readEvents()
	b := &basketTrial{trial: trial{Config: c}, shopLog: e}
	b.job.Repeats = true
	if err := errors.Join(err, b.split(&Result{}, 720), b.run(t.Context())); err != nil {
		t.Fatal(err)
	}
	visitors := func(outcomes []basket.Outcome) int {
		seen := map[float64]bool{}
		for _, o := range outcomes {
			seen[o.Customer] = true
		}
		return len(seen)
	}
	if len(b.central) != 600 || visitors(b.central) != 2*visitors(b.served[0]) {
		t.Errorf("%d pooled outcomes of %d visitors", len(b.central), visitors(b.central))
	}
}

func TestRepeatedItemsHaveNoSlice(t *testing.T) {
	outcomes := func(unseen, repeated float64) (all []basket.Outcome) {
		for i := range 100 {
			o := basket.Outcome{Customer: float64(i), Next: true, HasNew: true, Served: unseen,
				ServedNew: unseen}
			all = append(all, o, o, o, basket.Outcome{Customer: float64(i), Next: true,
				Served: repeated, BuyAgain: .5})
		}
		return all
	}
	r := &Result{}
	r.compareBaskets(&basketTrial{trial: trial{Config: eventConfig(t), nodes: make([]node, 1)},
		shopLog: &eventLog{}, served: [][]basket.Outcome{outcomes(.6, .2)},
		alone: [][]basket.Outcome{outcomes(.4, .3)}})
	if r.Outcome != federationBetter ||
		strings.Contains(r.Verdict()+jsonOf(t, r.Slices), "repeated") {
		t.Errorf("%s: %s", r.Outcome, r.Verdict())
	}
}
