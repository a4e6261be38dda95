package basket

import (
	"fmt"
	"slices"
	"testing"
)

// sharedID is a customer id such as "guest" that has a new item in each of its rows.
const sharedID = 900

// withSharedID returns the log of an ordinary shop, in which sharedID has the given number of rows.
// Five of them form a basket or a session.
func withSharedID(t testing.TB, events bool, rows int) *Log {
	l := logOf(purchaseSchema(t, 400), shop(1, 100, true))
	table := purchaseSchema(t, 2)
	if events {
		l = eventsOf(eventSchema(t, 200), browse(1, 1, 400))
		table = eventSchema(t, 2)
	}
	table.LabelColumn().Categories = nil
	for i := range rows {
		group := float64(i / 5)
		share := 5 * group / float64(rows)
		row := sale{customer: sharedID, day: 100 * share, item: float64(1 + i)}.row()
		if events {
			row = action{session: 1000 + group, customer: sharedID,
				second: 400_000*share + float64(i%5), item: float64(1 + i)}.row()
		}
		l.Add(table, row, Train)
	}
	return l
}

func TestEvaluationSkipsOnlyTheRestOfAHugeHistory(t *testing.T) {
	const rows = 20_000
	for _, events := range []bool{false, true} {
		l := withSharedID(t, events, rows)
		r := NewRecommender(Fit(l), l, allowAll)
		evaluate := func(has func(customer float64) bool) []Outcome {
			held := r.heldOut()
			return r.test(selection{limit: 10 * rows, has: func(customer, time float64, use Use) bool {
				return has(customer) && held.has(customer, time, use)
			}})
		}
		all := evaluate(func(float64) bool { return true })
		others := slices.DeleteFunc(slices.Clone(all),
			func(o Outcome) bool { return o.Customer == sharedID })
		history := rows * 8 / 10 // at least, for a held-out basket
		if events {
			history = rows / 5
		}
		if n := len(all) - len(others); n == 0 || n > maxReread/history+1 {
			t.Errorf("events %t: the shared id was evaluated %d times", events, n)
		}
		want := evaluate(func(customer float64) bool { return customer != sharedID })
		if len(want) == 0 || !slices.Equal(others, want) {
			t.Errorf("events %t: the others have %d outcomes, which differ from their %d alone",
				events, len(others), len(want))
		}
	}
}

func TestAHugeHistoryIsSettledOnlyAfterManyChanges(t *testing.T) {
	l := withSharedID(t, false, 20_000)
	s := purchaseSchema(t, 400)
	settlings := func(customer float64) (n int) {
		l.settle()
		for i := range 2000 {
			l.Add(s, sale{customer: customer, day: 50, item: float64(1 + i%400)}.row(), Train)
			if i%100 == 0 && l.WorthSettling() {
				l.settle()
				n++
			}
		}
		return n
	}
	if ordinary, huge := settlings(1001), settlings(sharedID); ordinary != 20 || huge != 1 {
		t.Errorf("settled %d and %d times, want 20 and 1", ordinary, huge)
	}
}

func BenchmarkValidateWithASharedID(b *testing.B) {
	for _, kind := range []string{"purchases", "events"} {
		for _, rows := range []int{7000, 70_000} {
			b.Run(fmt.Sprint(kind, "/", rows), func(b *testing.B) {
				l := withSharedID(b, kind == "events", rows)
				r := NewRecommender(Fit(l), l, allowAll)
				for b.Loop() {
					r.Validate()
				}
			})
		}
	}
}
