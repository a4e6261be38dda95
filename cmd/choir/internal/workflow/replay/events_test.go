package replay

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/testutil/testseed"
)

const eventsSchema = `{name: events, unit: event, label: item, baskets: true,
  columns: [{name: at, kind: time, required: true}, {name: session, session: true},
  {name: user, owner: true}, {name: term, search: true}, {name: item, kind: id, min: 1, max: 60},
  {name: kind, kind: category, event: true, categories: [view, search, buy], purchase: [buy]},
  {name: history, kind: sequence, length: 5, max: 60, of: item, by: session}]}`

// eventFile returns three days with 40 sessions each. A visitor searches, views the result and the
// next two items, returns to the result, and buys two items in one order. A quarter sign in for
// that. Every other visitor's search is on the row of the first view.
func eventFile(t *testing.T) (*File, Config) {
	text, rng := "at,session,user,kind,item,term\n", rand.New(rand.NewPCG(1, 2))
	for s := range 120 {
		first, user := 1+rng.IntN(10)*5, ""
		add := func(second int, kind string, item any, term string) {
			text += fmt.Sprintf("2026-03-0%d 10:%02d:%02d,s%d,%s,%s,%v,%s\n", 1+s/40, s%40, second, s,
				user, kind, item, term)
		}
		term := fmt.Sprint("secret", first)
		if s%2 == 0 {
			add(0, "search", "", term)
			add(1, "view", first, "")
		} else {
			add(1, "view", first, term)
		}
		for _, step := range []int{1, 2 + rng.IntN(3), 0} { // only the file orders these
			add(2, "view", first+step, "")
		}
		if s%4 == 0 {
			user = fmt.Sprint("u", s%28)
		}
		add(3, "buy", first, "")
		add(3, "buy", first+1, "")
	}
	schema, job := readJob(t, eventsSchema, "")
	f, err := Read(Source{File: strings.NewReader(text), Schema: schema, From: "2026-03-03",
		Nodes: 2})
	must(t, err)
	return f, Config{Job: job}
}

// The first model is scored by the procedure of choir try, and the served one by requests. They
// agree only if each request knows exactly the events before its case.
func TestNodesServeWhatTheEvaluationMeasures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, c := eventFile(t)
		r, err := Run(testseed.Context(t), f, c)
		must(t, err)
		if *r.Events != (EventCounts{All: 240, New: 120, Repeated: 40, Purchases: 80}) ||
			r.Rows != 260 {
			t.Errorf("%s; %s", r.Coverage(), r.Summary())
		}
		if !maps.Equal(r.Served, r.First) || r.Served["new_ndcg@10"] < .7 ||
			r.Baseline["new_ndcg@10"] > .4 || r.RecentlyViewed["purchase_ndcg@10"] < .6 {
			t.Errorf("%q have %v", r.Sources(), r.bySource())
		}
		var page strings.Builder
		must(t, r.WriteHTML(&page))
		if text := page.String(); !strings.Contains(text, "recently viewed") ||
			strings.Contains(text, "basket") || strings.Contains(text, "secret") {
			t.Error(text)
		}
	})
}

func TestVisitorsStayOnOneNode(t *testing.T) {
	f, _ := eventFile(t)
	f, err := f.byVisitor()
	must(t, err)
	nodeOf, used := map[string]int{}, map[int]bool{}
	for _, batch := range f.periods {
		for node, rows := range batch.Rows {
			for _, r := range rows {
				for _, id := range []string{r.join(f.table.session), r.join(f.table.rowOwner)} {
					if first, known := nodeOf[id]; known && first != node && id != "" {
						t.Fatalf("%s is on two nodes", id)
					}
					nodeOf[id], used[node] = node, true
				}
			}
		}
	}
	if len(used) != 2 {
		t.Errorf("the nodes with rows are %v", used)
	}
}

func TestEventSampleIsBounded(t *testing.T) {
	const rows = 20 * sampledEvents
	f := &File{first: 1, periods: []Batch{{Rows: [][]Row{make([]Row, rows)}},
		{Rows: [][]Row{make([]Row, rows/2), make([]Row, rows/2)}}}}
	sample, taken := f.newEventSample(), 0
	for range rows {
		if sample.takes() {
			taken++
		}
	}
	if taken < sampledEvents*.95 || taken > sampledEvents*1.05 {
		t.Errorf("%d events were sampled", taken)
	}
}

func TestEventsTakeNoFeedbackAndNoOtherModel(t *testing.T) {
	f, c := eventFile(t)
	c.Feedback = true
	if _, err := Run(t.Context(), f, c); !strings.Contains(fmt.Sprint(err), "event log") {
		t.Errorf("got %v", err)
	}
	_, other := readJob(t, basketsSchema(), "recommend: neural")
	_, err := Run(t.Context(), f, Config{Job: other})
	if !strings.Contains(fmt.Sprint(err), "default recommender") {
		t.Errorf("got %v", err)
	}
}

func TestRepeatedEventsArePostedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, c := eventFile(t)
		ctx := testseed.Context(t)
		p, err := NewPlayer(ctx, f.table.schema, f.nodes, c)
		must(t, err)
		defer func() { must(t, p.Close()) }()
		row := f.periods[f.first].Rows[0][:1]
		must(t, p.Begin(ctx, f.periods[:f.first]))
		table := p.Node(p.Members[0].Name).Store()
		must(t, p.post(ctx, 0, row))
		before := table.Revision()
		must(t, p.post(ctx, 0, row))
		if table.Revision() == before {
			t.Error("the second event was taken for a retry")
		}
	})
}
