package node

import (
	"encoding/json"
	"errors"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/browsing"
	"choir.example/model"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/columncheck"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// webShop is a node that serves release 1 of an event recommender with items 1 to 40. Its table
// accepts items up to 80.
type webShop struct {
	grocer
	browsing.Shop
}

func withWebShop(t *testing.T, test func(*testing.T, *webShop)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep((27*366*24 + 12) * time.Hour) // advance the clock to noon on a plausible date
		w := &webShop{grocer{t: t}, browsing.Shop{Rand: rand.New(rand.NewPCG(1, 1)), Time: 17e8,
			First: 1, Step: 3, Searches: 1, Term: "socks"}}
		w.Node = newTestFederation(t, "test").node(t.TempDir(), func(c *Config, _ *Deps) {
			c.InProcess, c.Alone = true, true
		}, "c1")
		if err := w.Store().SetSchema(fedtest.Must(browsing.Schema(80))); err != nil {
			t.Fatal(err)
		}
		w.visit(300)
		w.serve(w.release(true), 1)
		time.Sleep(time.Minute)
		test(t, w)
	})
}

func (w *webShop) visit(visits int) {
	storetest.Import(w.t, w.Store(), store.Train, w.CSV(visits))
	w.live.Refresh(w.t.Context())
}

func (w *webShop) release(trained bool) *model.Model {
	s := fedtest.Must(browsing.Schema(40))
	spec := fedtest.Must(model.Head{Recommend: model.RecommendEvents, Repeats: true}.Spec(
		model.Architecture{Name: "next-item"}.For(s), s.Input(), 41, 41))
	rows := fedtest.Must(storetest.Rows(w.Store(), s))
	m := &model.Model{Name: "item", Variant: "float32", Schema: s,
		Network:    fedtest.Must(spec.Compile()),
		Statistics: fedtest.Must(schemas.NewStatistics(s, schemas.Collect(s, rows)))}
	m.Params = m.Network.Initial(1)
	reader := fedtest.Must(w.evaluator.RowsFor(s, acceptance.Basis{}))
	defer reader.Close()
	log, view := fedtest.Must(reader.Purchases(s)), basket.ViewEvents(m.Params, 41)
	for round := 0; trained && round < basket.Rounds; round++ {
		var sum []int64
		for _, count := range log.Count(view) {
			sum = append(sum, int64(count))
		}
		view.Advance(sum)
	}
	return m
}

// wantEventWords checks that a report has the given texts, and no word of a purchase log or term.
func wantEventWords(t *testing.T, report string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(report, text) {
			t.Errorf("no %q in %s", text, report)
		}
	}
	if word := regexp.MustCompile(`basket|buy.again|socks|term`).FindString(report); word != "" {
		t.Errorf("%q in %s", word, report)
	}
}

func TestEventReleaseCheck(t *testing.T) {
	withWebShop(t, func(t *testing.T, w *webShop) {
		// Without personalisation, the node's own pairs cannot stand in for an empty release.
		err := w.evaluator.CheckWorse(t.Context(), w.release(false), 2, acceptance.Basis{})
		if !errors.Is(err, acceptance.ErrWorse) {
			t.Fatalf("an empty model: %v", err)
		}
		wantEventWords(t, err.Error(), "on this node's newest events")
		w.evaluator.ForgetRefused("item")
		w.visit(50)
		if err := w.evaluator.CheckWorse(t.Context(), w.release(true), 2, acceptance.Basis{}); err != nil {
			t.Errorf("a newer model: %v", err)
		}
	})
}

func TestEventsBesideLocalModel(t *testing.T) {
	withWebShop(t, func(t *testing.T, w *webShop) {
		e := w.evaluate()
		wantEventWords(t, e.String(), "newest events", "all events:", "next items:", "new items:",
			"purchases:", "recently viewed")
		// The release was trained on this node alone, so it equals the local model.
		for _, s := range e.Baskets.Slices() {
			if s.Local == nil || *s.Local != s.Served {
				t.Error(e)
			}
		}
		wantEventWords(t, string(fedtest.Must(json.Marshal(e.Baskets))), `"all":{"events":`,
			`"recently_viewed":`, `"new_items":`, `"verdict":"better"`)
	})
}

func TestLiveEventsCountVisitors(t *testing.T) {
	withWebShop(t, func(t *testing.T, w *webShop) {
		w.handlePollReply(t.Context(), w.pollRequest(nil), &choirv1.PollReply{Figures: true})
		w.server.Measure(map[string]uint64{"item": 1})
		w.releases.Servings()
		storetest.Import(t, w.Store(), store.Train, regexp.MustCompile(`,s\d+,(c\d+)?,`).
			ReplaceAllString(w.CSV(20), ",one,,"))
		w.live.Refresh(t.Context())
		if c := w.live.Condition("item"); len(c.Days) > 0 {
			t.Errorf("the events of one visitor were reported: %v", c)
		}
		w.visit(40)
		c, later := w.live.Condition("item"), w.live.Later("item")
		if len(c.Days) != 1 || !c.Events || c.Weights[0] > 41 || c.Values[0] <= c.BuyAgain[0] {
			t.Fatalf("reported %v", c)
		}
		wantEventWords(t, modelDisclosures(c, false)[0], "events of", "visitors (popularity",
			"recently viewed")
		wantEventWords(t, later.String(), "on the events that arrived", "purchases:")
		if s := w.releases.Servings()[0]; s.Examples != later.Rows || 2*s.Correct < s.Examples {
			t.Errorf("the canary has %+v of %d events", s, later.Rows)
		}
	})
}

func TestSearchesAreNeitherDriftNorNewItems(t *testing.T) {
	withWebShop(t, func(t *testing.T, w *webShop) {
		job := fedtest.Must(browsing.Schema(40))
		excluded := func() int64 {
			rows := w.Store().Snapshot()
			defer rows.Close()
			return fedtest.Must(columncheck.CountExcluded(rows, job)).LeftOutRows
		}
		w.Searches = 20
		w.visit(30)
		if d := w.live.Condition("item").Drifted; len(d) > 0 || excluded() > 0 {
			t.Errorf("searches gave drift %v and %d rows with new items", d, excluded())
		}
		time.Sleep(24 * time.Hour)
		w.First = 41 // searches must not hide that the items were renumbered
		w.visit(30)
		d := w.live.Condition("item").Drifted
		if len(d) != 1 || d[0].Column != "item" || d[0].How != "unknown" || excluded() > 30*7 ||
			excluded() < 30*5 {
			t.Errorf("new items gave drift %v and %d rows with new items", d, excluded())
		}
	})
}
