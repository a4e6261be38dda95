package node

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/internal/data/importlog"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

func TestTableConditionsOfARunningNode(t *testing.T) {
	t.Parallel()
	p, s := newTestFederation(t, "test"), fedtest.NewPublisher().Service()
	s.OnPoll = fedtest.Hold
	p.Coordinator("c1", s)
	start := time.Now().Truncate(time.Hour).Add(time.Hour)
	const day = 24 * time.Hour
	var days atomic.Int64
	n := p.node(t.TempDir(), func(cfg *Config, deps *Deps) {
		withControl(cfg, deps)
		deps.Now = func() time.Time { return start.Add(time.Duration(days.Load())*day + time.Minute) }
	}, "c1")
	c := running(t, n)
	if err := c.SetSchema(t.Context(), nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	check := func(want *choirv1.TableCondition) {
		t.Helper()
		if got := n.tableConditions(); len(got) != 1 || !proto.Equal(got[0], want) {
			t.Errorf("%v, want %v", got, want)
		}
	}
	check(&choirv1.TableCondition{Table: "toy"})
	for i := range 4 {
		_, err := c.Import(t.Context(), strings.NewReader(nodetest.CSV(1+i)), Source{Name: "a.csv"})
		if err != nil {
			t.Fatal(err)
		}
		days.Add(1)
	}
	if err := c.Table("toy").NoteRefusal(t.Context(), importlog.Unreadable, "in/b.csv"); err != nil {
		t.Fatal(err)
	}
	nodetest.WantError(t, c.NoteRefusal(t.Context(), "anna.csv is gone", ""), "unknown kind")
	last := start.Add(3 * day)
	check(&choirv1.TableCondition{Table: "toy", ImportedMs: last.UnixMilli(),
		ArrivedMs: last.UnixMilli(), UsualGapHours: 24, Refusal: "unreadable", StillRefused: true,
		RefusedMs: last.Add(day).UnixMilli()})

	// An old file neither ends the rejection nor replaces it.
	days.Add(1)
	_, err := c.Import(t.Context(), strings.NewReader(nodetest.CSV(1)), Source{Name: "a.csv"})
	if err != nil {
		t.Fatal(err)
	}
	tables, _ := n.tables.All()
	want := ImportEvent{Table: "toy", Time: last.Add(day + time.Minute).UTC(), File: "b.csv",
		Rejected: "unreadable"}
	if got := recentImports(tables)[0]; got != want || !n.tableConditions()[0].StillRefused {
		t.Errorf("%v, want %v", got, want)
	}
}
