package scorecard_test

import (
	"slices"
	"strings"
	"testing"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/model/task"
)

// These return n outcomes of an event log. Popularity scores 0.1 on each.
func newItems(n int, served float64) []basket.Outcome {
	return slices.Repeat([]basket.Outcome{{Next: true, HasNew: true, Served: served,
		ServedNew: served, Popular: .1, PopularNew: .1}}, n)
}

func repeats(n int, served, recent float64) []basket.Outcome {
	return slices.Repeat([]basket.Outcome{{Next: true, Served: served, Popular: .1,
		BuyAgain: recent}}, n)
}

func purchases(n int, served, recent float64) []basket.Outcome {
	return slices.Repeat([]basket.Outcome{{Purchase: true, Served: served, Popular: .1,
		BuyAgain: recent}}, n)
}

func TestVerdictOnEvents(t *testing.T) {
	for name, c := range map[string]struct {
		outcomes []basket.Outcome
		why      string
	}{
		"loses repeated items": {slices.Concat(newItems(800, .4), repeats(200, .2, .9)), ""},
		"wins only on repeats": {slices.Concat(newItems(9000, .1), repeats(100, .9, .9)), "not clearly"},
		"ties on purchases":    {slices.Concat(newItems(800, .4), purchases(200, .79, .8)), ""},
		"too few purchases":    {slices.Concat(newItems(800, .4), purchases(49, 0, .8)), ""},
		"too few events":       {newItems(49, .9), "49 events"},
		"loses on new items":   {slices.Concat(newItems(500, 0), repeats(500, .9, .9)), "on new items"},
		"loses on all events":  {slices.Concat(newItems(100, .4), repeats(900, .2, .9)), "on all events"},
		"loses on the purchase": {slices.Concat(newItems(800, .4), purchases(200, .5, .8)),
			"each visitor's recently viewed items on purchases"},
	} {
		e := basket.Sum(c.outcomes)
		_, _, why := scorecard.CompareBaskets(e.Examples, e.Sums)
		if (why == nil) != (c.why == "") || !strings.Contains(why.String(), c.why) {
			t.Errorf("%s: got %q, want %q", name, why, c.why)
		}
	}
}

func TestEventSlicesWithoutCasesOfTheirOwnAreNotShown(t *testing.T) {
	s := &schemas.Schema{Columns: []schemas.Column{{Name: "session", Session: true}}}
	for want, outcomes := range map[string][]basket.Outcome{
		"all_events":           nil,
		"all_events new_items": slices.Concat(newItems(3, .4), repeats(1, 0, 1)),
		"all_events next_item new_items purchases": slices.Concat(newItems(3, .4), purchases(1, 1, 1)),
	} {
		var keys []string
		for _, part := range scorecard.ShownSlices(s, outcomes) {
			keys = append(keys, part.Key)
		}
		if got := strings.Join(keys, " "); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// The totals, the task's metrics and the slices of outcomes are three views of the same numbers.
func TestEventTotalsAgreeWithTheirOutcomes(t *testing.T) {
	outcomes := slices.Concat(newItems(4, .5), repeats(1, .25, 1), purchases(5, .75, .5))
	e, log := basket.Sum(outcomes), scorecard.EventLog
	figures := map[string]int64{}
	for i, value := range task.Values(log.Task(), &e) {
		figures[log.Task().Figures()[i].Key] = value
	}
	want := []int64{600_000, 450_000, 500_000, 750_000}
	for i, prefix := range []string{"", "next_", "new_", "purchase_"} {
		part := log.Slices[i]
		count, ndcg := part.Totals(e.Examples, e.Sums)
		got := []int64{figures[prefix+"ndcg@10"], ndcg[0] * basket.SumUnit / count,
			int64(part.NDCG(outcomes).Primary() * 1e6)}
		if slices.Min(got) != want[i] || slices.Max(got) != want[i] {
			t.Errorf("%s: got %v, want %d", part.Key, got, want[i])
		}
	}
	if figures["recently_viewed"] != 350_000 || figures["purchase_recently_viewed"] != 500_000 {
		t.Errorf("baselines: %v", figures)
	}
}

func TestTotalsMustFitTheirLog(t *testing.T) {
	events, baskets := basket.Sum(purchases(5, .75, .5)), basket.Sum([]basket.Outcome{{Served: 1}})
	ofEvents, ofBaskets := scorecard.EventLog.Task(), scorecard.PurchaseLog.Task()
	if len(baskets.Sums) != 10 || ofEvents.Check(&events, 9) != nil ||
		ofBaskets.Check(&baskets, 9) != nil {
		t.Fatalf("valid totals were changed or refused: %v, %v", baskets, events)
	}
	if ofEvents.Check(&baskets, 9) == nil || ofBaskets.Check(&events, 9) == nil {
		t.Error("the totals of the other kind of log were accepted")
	}
	for _, at := range []int{basket.SumRepeat + 1, basket.SumPurchase} {
		wrong := basket.Sum(purchases(5, .75, .5))
		wrong.Sums[at] = 4 * basket.SumUnit
		if ofEvents.Check(&wrong, 9) == nil {
			t.Errorf("an impossible total at %d was accepted", at)
		}
	}
}
