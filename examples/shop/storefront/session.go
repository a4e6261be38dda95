package main

import (
	"crypto/rand"
	"log"
	"net/http"
	"slices"
	"sync"
	"time"
)

// A session is one browser's visit. The shop keeps working if the node fails.
type session struct {
	node node
	mu   sync.Mutex // held during a request; guards the fields below
	id   string     // the session's name on the node; unlike the cookie, it stays on the server

	Cart    []*product
	Orders  [][]*product // oldest first
	removed []*product   // taken out of the cart, and not offered there again
	Events  []call       // the latest events, newest first
	Request call         // the latest request for recommendations
}

// A call is a request to the node, as the page's panel shows it.
type call struct {
	Action, Subject string
	Milliseconds    float64
	Failed          bool
}

// sessions maps cookies to sessions.
type sessions struct {
	node node
	all  sync.Map
}

// with gives a handler the browser's session, which lasts a day. A browser cannot choose its own
// cookie: an unknown one is replaced.
func (ss *sessions) with(h func(*session, http.ResponseWriter, *http.Request)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var found any
		if cookie, err := r.Cookie("session"); err == nil {
			found, _ = ss.all.Load(cookie.Value)
		}
		s, known := found.(*session)
		if !known {
			key := rand.Text()
			s = &session{node: ss.node, id: rand.Text()}
			ss.all.Store(key, s)
			time.AfterFunc(24*time.Hour, func() { ss.all.Delete(key) })
			http.SetCookie(w, &http.Cookie{Name: "session", Value: key, Path: "/", HttpOnly: true,
				SameSite: http.SameSiteLaxMode})
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		h(s, w, r)
	}
}

// record sends an event to the node. It has either a product or a query.
func (s *session) record(action string, p *product, query string) {
	e, subject := event{Session: s.id, Action: action, Query: query}, "“"+query+"”"
	if p != nil {
		e.Product, subject = p.ID, p.Name
	}
	start := time.Now()
	err := s.node.store(e)
	older := s.Events[:min(len(s.Events), 7)]
	s.Events = slices.Insert(older, 0, timed(action, subject, start, err))
}

// recommend asks the node for products, apart from those that are in the cart, were bought, or are
// listed in `omit`. A re-ranked list has these at its end. It returns none if the node fails.
func (s *session) recommend(
	purpose string, given inputs, parameters object, omit ...*product,
) (products []*product) {
	parameters["exclude"] = ids(slices.Concat(s.Cart, slices.Concat(s.Orders...), omit))
	start := time.Now()
	items, err := s.node.recommend(given, parameters)
	s.Request = timed("predict", purpose, start, err)
	for _, id := range items {
		if p := byID[id]; p != nil { // empty names pad a short list
			products = append(products, p)
		}
	}
	return products
}

func timed(action, subject string, start time.Time, err error) call {
	if err != nil {
		log.Print("warning: ", err)
	}
	return call{action, subject, time.Since(start).Seconds() * 1000, err != nil}
}

// NextOrder returns the number of the order that the cart would become, counting from 1.
func (s *session) NextOrder() int { return len(s.Orders) + 1 }

// Total returns the price of the cart in euros.
func (s *session) Total() (euros int) {
	for _, p := range s.Cart {
		euros += p.Euros
	}
	return euros
}
