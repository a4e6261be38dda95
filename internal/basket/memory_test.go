package basket

import (
	"math/rand/v2"
	"reflect"
	"runtime"
	"testing"

	"choir.example/internal/data/schemas"
)

func loadEvents(s *schemas.Schema, actions []action) *Log {
	l := NewLog(s)
	l.Load(len(actions), func() {
		for _, a := range actions {
			l.Add(s, a.row(), Train)
		}
	})
	return l
}

func liveBytes() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// A node's budget allows 40 bytes per row, which must also cover the tables by item.
func TestALoadedEventTakesAtMost36Bytes(t *testing.T) {
	s := eventSchema(t, 200)
	actions := browse(1, 1, 10_000)
	before := liveBytes()
	l := loadEvents(s, actions)
	l.settle()
	if each := float64(liveBytes()-before) / float64(l.Len()); each > 36 {
		t.Errorf("an event takes %.1f bytes", each)
	}
	runtime.KeepAlive(actions)
}

// untidyEvents returns shuffled events with searches, ties in time, and shared sessions.
func untidyEvents() []action {
	rng := rand.New(rand.NewPCG(2, 0))
	actions := browse(1, 1, 400)
	for i := range actions {
		a := &actions[i]
		a.second = float64(int(a.second) % 5000)
		if rng.IntN(6) == 0 {
			a.customer = float64(1 + rng.IntN(30))
		}
		if rng.IntN(6) == 0 {
			a.term = []string{"red vase", "vase", "lamp"}[rng.IntN(3)]
		}
	}
	rng.Shuffle(len(actions), reflect.Swapper(actions))
	return actions
}

func TestLoadingEventsEqualsAddingThem(t *testing.T) {
	s := eventSchema(t, 200)
	actions := untidyEvents()
	first, later := actions[:2000], actions[2000:]
	observe := func(l *Log) (all []any) {
		r := NewRecommender(Fit(l), l, Options{Local: true, Repeats: true})
		all = append(all, r.Validate())
		for i, a := range later {
			l.Add(s, a.row(), Train)
			l.Remove(s, first[i].row())
			items, shares := r.Recommend(Query{Session: a.session, Customer: orMissing(0), K: 10})
			all = append(all, items, shares)
		}
		return all
	}
	if !reflect.DeepEqual(observe(loadEvents(s, first)), observe(eventsOf(s, first))) {
		t.Error("the outcomes or recommendations differ")
	}
}
