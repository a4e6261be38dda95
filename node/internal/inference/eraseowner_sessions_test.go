package inference

import (
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// shopWithGuests serves an event recommender. In session s, a guest signs in as 7. The
// sessions 7 and u are guests'.
func shopWithGuests(t *testing.T) *basketShop {
	own := &schemas.Schema{Name: "sales", Unit: "row", Label: "item", Baskets: true,
		Columns: []schemas.Column{
			{Name: "at", Kind: schemas.Time, Required: true},
			{Name: "session", Session: true},
			{Name: "customer", Owner: true},
			{Name: "item", Kind: schemas.ID, Categories: []string{"a", "b", "c"}},
			{Name: "history", Kind: schemas.Sequence, Length: 20, Max: 3, Of: "item", By: "session"},
		}}
	own.Complete()
	return trainedShop(t, own, "at,session,customer,item\n",
		"1,s,,a\n2,s,7,b\n1,7,,c\n1,u,,a\n1,v,8,a\n2,v,8,b\n3,v,8,c\n")
}

func (s *basketShop) wantForgotten(session string, want bool) {
	s.t.Helper()
	warnings := s.offer("session="+session, `"k":2`).warnings
	if strings.Contains(warnings, "no events of this visitor") != want {
		s.t.Errorf("session %s: warnings %q, want forgotten: %v", session, warnings, want)
	}
}

func TestErasureReachesThePredictionsOfSessions(t *testing.T) {
	s := shopWithGuests(t)
	for _, session := range []string{"s", "7", "u"} {
		s.wantForgotten(session, false)
	}
	cached := func(id string) (n int) {
		o, err := s.deps.Tables.FindOwner(t.Context(), id, true)
		s.must(err)
		s.FindOwner(o)
		if len(o.Gaps()) > 0 {
			t.Errorf("the search for %s has the gaps %v", id, o.Gaps())
		}
		for _, model := range o.Predictions {
			n += model.Count
		}
		return n
	}
	if n := cached("7"); n != 1 {
		t.Errorf("customer 7 has %d predictions, want the one of session s", n)
	}
	eraseCustomer(t, s.Server, "7", func() {})
	eraseCustomer(t, s.Server, "session:u", func() {})
	for session, want := range map[string]int{"s": 0, "7": 1, "u": 0} {
		if n := cached("session:" + session); n != want {
			t.Errorf("session %s has %d predictions, want %d", session, n, want)
		}
		s.wantForgotten(session, want == 0)
	}
}

func TestErasureKeepsOtherVisitorsPredictions(t *testing.T) {
	requests := []string{"customer=7", "customer=8", "session=u", "session=s&customer=8"}
	for erased, destroyed := range map[string][]string{
		"session:u": {"session=u"},
		// The history of session s can list the items of customer 7.
		"7": {"customer=7", "session=s&customer=8"},
	} {
		s, ids := shopWithGuests(t), map[string][16]byte{}
		for _, inputs := range requests {
			s.offer(inputs, `"k":2`)
			ids[inputs] = s.recent.ring[s.recent.next-1].id
		}
		eraseCustomer(t, s.Server, erased, func() {})
		for inputs, id := range ids {
			kept := s.recent.find(id, s.deps.Now()) != nil
			if kept == slices.Contains(destroyed, inputs) {
				t.Errorf("after erasing %s, the prediction for %s is kept: %v", erased, inputs, kept)
			}
		}
	}
}

func TestIndexFollowsTheExpiryOfGuestsAndTheirReturn(t *testing.T) {
	s, ahead := shopWithGuests(t), time.Duration(0)
	now := func() time.Time { return time.Now().Add(ahead) }
	s.must(s.deps.Tables.SetKeep(store.Keep{Guests: time.Hour, Now: now, Machine: now}))
	eraseCustomer(t, s.Server, "session:7", func() {})
	s.wantForgotten("u", false)
	ahead = 2 * time.Hour
	s.must(s.Forget(nil, func() error {
		_, err := s.deps.Tables.Expire(t.Context(), store.Sweep{Destroy: true})
		return err
	}))
	s.wantForgotten("u", true)
	s.wantForgotten("v", false)
	s.post("rows", "session,item\n7,a\n")
	s.wantForgotten("7", false)
}

func TestALateErasureReachesThePredictionsOfItsSession(t *testing.T) {
	s := shopWithGuests(t)
	eraseCustomer(t, s.Server, "7", func() {})
	ids := map[string][16]byte{}
	for _, session := range []string{"u", "v"} {
		s.offer("session="+session, `"k":2`)
		ids[session] = s.recent.ring[s.recent.next-1].id
	}
	s.post("rows", "at,session,customer,item\n2,u,7,b\n")
	late := s.deps.Tables.FindLate()
	s.must(s.Forget(late.Owned, func() error { return s.deps.Tables.EraseLate(t.Context(), late) }))
	for session, id := range ids {
		if kept := s.recent.find(id, s.deps.Now()) != nil; kept != (session == "v") {
			t.Errorf("the prediction for session %s is kept: %v", session, kept)
		}
	}
}
