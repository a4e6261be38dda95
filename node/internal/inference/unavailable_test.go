package inference

import (
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/unavailable"
	"choir.example/internal/predict/scoring"
)

func TestUnavailableItemsAreNotRecommended(t *testing.T) {
	s := newBasketShop(t)
	index := s.models()["toy"].histories.purchases
	s.post("unavailable", `{"set":["i4","i0","new"]}`)
	check := func() {
		t.Helper()
		s.wantBest("customer=c2", "", "i1", "i5")
		s.wantBest("customer=c2", `"answer":"shared","exclude":"i5"`, "i1")
		s.wantBest("customer=c2", `"candidates":"i4 i9"`, "i9")
		s.wantOffered("history=i5", "i4", false)
		s.wantOffered("customer=ann", "new", false)
		q := scoring.Request{Model: describedScoring(t, s.Server).Personal, Items: 100}
		if got := s.scored(schemas.HashOwner("c2"), q); slices.Contains(got, "i4") {
			t.Errorf("a file got %v", got)
		}
	}
	check()
	s.send("a,ann,2026-03-11 10:00,new,1\n")
	check()
	if index != s.models()["toy"].histories.purchases {
		t.Error("the table was read again")
	}
	s.Swap(s.model, 2, [32]byte{1})
	check()
	s.restart()
	check()
	s.post("unavailable", `{"remove":["new"]}`)
	s.wantOffered("customer=ann", "new", true)
}

func TestSequenceModelsOmitUnavailableItems(t *testing.T) {
	s := &basketShop{Server: shopServer(t), t: t}
	s.wantBest("history=a", "", "b")
	_, err := s.deps.Store.Catalogue().ChangeUnavailable(t.Context(),
		unavailable.Change{Add: []unavailable.Name{"b", "unknown"}})
	s.must(err)
	if got := s.offer("history=a", `"exclude":"c e"`); len(got.items) != 1 || got.warnings != "" {
		t.Errorf("got %+v, want only d", got)
	}
	got := s.scored(7, scoring.Request{Model: s.models()["toy"].digest, Items: 5})
	if strings.Join(got, "") != "acde" {
		t.Errorf("a file got %v", got)
	}
}

func TestUnavailableRoute(t *testing.T) {
	s := newBasketShop(t)
	const path = "/v2/tables/sales/unavailable"
	for _, c := range []struct {
		method, body string
		code         int
		want         string
	}{
		{"GET", "", 200, `{"items":[]}`},
		{"POST", `{"add":["b"," a ","b",12345678901234567890]}`, 200, `["12345678901234567890","a","b"]`},
		{"POST", `{"set":["c","d"],"add":["007"],"remove":["c","x"]}`, 200, `["007","d"]`},
		{"POST", `{"set":["e",null]}`, 400, "item 2 is empty"},
		{"POST", `{"add":[true]}`, 400, "expected a string"},
		{"POST", `{"items":["e"]}`, 400, "unknown field"},
		{"POST", `{"add":["` + strings.Repeat("x", 4<<20) + `"]}`, 400, "limited to"},
		{"PUT", `{"set":[]}`, 405, "GET or POST"},
		{"GET", `{"set":[]}`, 200, `["007","d"]`},
		{"POST", `{"set":[]}`, 200, `{"items":[]}`},
	} {
		if w := ask(s.handler(), c.method, path, c.body, nil); w.Code != 401 && c.code != 405 {
			t.Errorf("%s without the token: %d", c.method, w.Code)
		}
		w := ask(s.handler(), c.method, path, c.body, s.token.show)
		if w.Code != c.code || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s %.60s: %d %s, want %d %s", c.method, c.body, w.Code, w.Body, c.code, c.want)
		}
	}
}
