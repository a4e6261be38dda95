package inference

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// The server remembers the latest 100,000 rows for 24 hours, and its memory does not grow beyond
// that.
func TestOldPredictionsAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newRecentPredictions()
		id := func(i int) (id [16]byte) { copy(id[:], fmt.Sprint(i)); return id }
		for i := range 3 * maxRecentRows / 2 {
			m.add(&prediction{id: id(i), count: 1, rows: []schemas.Row{nil}, at: time.Now()})
		}
		if m.find(id(maxRecentRows/2-1), time.Now()) != nil ||
			m.find(id(maxRecentRows/2), time.Now()) == nil {
			t.Error("not the latest 100,000 are remembered")
		}
		m.add(&prediction{id: id(-1), count: maxRecentRows - 1, at: time.Now()})
		if m.find(id(maxRecentRows*3/2-1), time.Now()) == nil ||
			m.find(id(maxRecentRows*3/2-2), time.Now()) != nil {
			t.Error("a request of many rows does not count as many")
		}
		time.Sleep(maxRecentAge)
		if m.find(id(-1), time.Now()) == nil {
			t.Error("forgotten within 24 hours")
		}
		time.Sleep(time.Second)
		if m.find(id(-1), time.Now()) != nil || len(m.byID) != 0 || m.rows != 0 || m.next != m.first ||
			m.models[0].model != nil {
			t.Errorf("after 24 hours %d are left", len(m.byID))
		}
		if want := 1 << 17; len(m.ring) > want {
			t.Errorf("the ring holds %d places, want at most %d", len(m.ring), want)
		}
	})
}

// Each remembered prediction keeps its own model and rows while others are added and evicted.
func TestRecentPredictionsKeepTheirRows(t *testing.T) {
	tier.Long.Require(t)
	m, now := newRecentPredictions(), time.Unix(1, 0)
	models := []*model.Model{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	rows := func(i int) (out []schemas.Row) {
		for k := range i%4 + 1 {
			out = append(out, schemas.Row{float64(i), float64(k), float64(i * k)}[:2+i%2])
		}
		return out
	}
	id := func(i int) (id [16]byte) { copy(id[:], fmt.Sprint(i)); return id }
	const n = 60_000
	for i := range n {
		m.add(&prediction{id: id(i), model: models[i*3/n], count: i%4 + 1, rows: rows(i), at: now})
	}
	seen := 0
	for i := range n {
		p := m.find(id(i), now)
		if p == nil {
			continue
		}
		seen += p.count
		if p.model != models[i*3/n] || fmt.Sprint(p.rows) != fmt.Sprint(rows(i)) {
			t.Fatalf("prediction %d: %s %v", i, p.model.Name, p.rows)
		}
	}
	if seen < maxRecentRows-4 || seen > maxRecentRows || m.find(id(n-1), now) == nil {
		t.Errorf("%d rows are remembered, want %d", seen, maxRecentRows)
	}
	if m.models[0].model != nil || len(m.blocks) > maxRecentRows*3/blockValues+2 {
		t.Errorf("a model nobody asked for is kept, or %d blocks are", len(m.blocks))
	}
}

func TestRecentPredictionsStayWithinTheirRoom(t *testing.T) {
	m, now := newRecentPredictions(), time.Unix(1, 0)
	m.maxBytes = 1 << 20
	for i := range 5000 {
		m.add(&prediction{id: [16]byte{byte(i), byte(i >> 8)}, count: 1,
			rows: []schemas.Row{make(schemas.Row, 100)}, at: now})
	}
	if bytes := 800 * m.rows; bytes > 1<<20 || bytes < 1<<19 {
		t.Errorf("%d bytes of rows in a megabyte", bytes)
	}
}
