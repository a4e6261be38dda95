// Package browsing generates a small event log for tests.
package browsing

import (
	"fmt"
	"math/rand/v2"

	"choir.example/internal/data/schemas"
)

// Schema returns the schema of the event log that Shop writes.
func Schema(items int) (*schemas.Schema, error) {
	return schemas.ParseSchema(fmt.Appendf(nil, `{"name": "events", "unit": "event", "label": "item",
		"baskets": true, "columns": [
		{"name": "at", "kind": "time", "required": true},
		{"name": "session", "kind": "key", "session": true},
		{"name": "customer", "kind": "id", "hashed": true, "min": 1, "max": 1e15, "owner": true},
		{"name": "kind", "kind": "category", "event": true, "categories": ["search", "view", "buy"],
			"purchase": ["buy"]},
		{"name": "item", "kind": "id", "min": 1, "max": %d},
		{"name": "term", "kind": "text", "search": true, "length": %d, "buckets": %d, "words": 2},
		{"name": "history", "kind": "sequence", "length": 5, "max": %[1]d, "of": "item",
			"by": "session"}]}`, items, schemas.SearchWords, schemas.MaxID))
}

// Shop generates visits to a shop with 40 items. A visitor views five items, each usually Step
// after the last, and sometimes returns to the first. Half buy the last item, and a quarter are
// signed in.
type Shop struct {
	Rand     *rand.Rand
	Time     int64  // of the last event, in Unix seconds
	First    int    // the lowest item id
	Step     int    // see above
	Searches int    // the number of searches that start a visit
	Term     string // the start of each search term
}

// CSV returns the events of the next visits, with a header.
func (b *Shop) CSV(visits int) string {
	const items = 40
	text := []byte("at,session,customer,kind,item,term\n")
	for range visits {
		session, customer, path := b.Rand.Uint64(), "", []int{b.Rand.IntN(items)}
		if b.Rand.IntN(4) == 0 {
			customer = fmt.Sprint("c", b.Rand.IntN(500))
		}
		add := func(kind string, item any, term string) {
			b.Time += 20
			text = fmt.Appendf(text, "%d,s%d,%s,%s,%v,%s\n", b.Time, session, customer, kind, item, term)
		}
		for range b.Searches {
			add("search", "", fmt.Sprint(b.Term, path[0]))
		}
		for range 4 {
			path = append(path, (path[len(path)-1]+b.Step+b.Rand.IntN(8)/7)%items)
		}
		if b.Rand.IntN(3) == 0 {
			path = append(path, path[0])
		}
		for _, item := range path {
			add("view", b.First+item, "")
		}
		if b.Rand.IntN(2) == 0 {
			add("buy", b.First+path[len(path)-1], "")
		}
	}
	return string(text)
}
