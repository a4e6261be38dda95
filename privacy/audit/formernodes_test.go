package audit

import (
	"slices"
	"strings"
	"testing"
)

func TestOrdersOfFormerNodes(t *testing.T) {
	type step = []Record
	move := func(from, to string) step {
		return step{&Succeeded{Succession: Succession{to, from, BasisFinal}}, &RowsMoved{from, to}}
	}
	erase := func(node string) step {
		return step{&Order{Number: 1, Action: OrderErase, Nodes: []string{node}}}
	}
	ab, finish := move("a", "b"), step{&RowsDestroyed{Node: "a"}}
	closing := &Order{Number: 2, Action: OrderClose, Nodes: []string{"a"}}
	enrol := step{&Enrolled{Node: "a"}, &Enrolled{Node: "b"}}
	recall := step{&Order{Number: 1, Action: OrderRecall}}
	done := step{&OrdersConfirmed{[]Confirmation{{Node: "a", Order: 1, Outcome: OutcomeDone}}}}
	for _, c := range []struct {
		name, want string
		steps      []step
	}{
		{"after a move", "a:moved b:", []step{ab, erase("b")}},
		{"just before the takeover", "a:moved b:", []step{erase("b"), ab}},
		{"another node", "x:", []step{ab, erase("x")}},
		{"older log", "b:", []step{ab[:1], erase("b")}},
		{"finished later", "b:", []step{ab, erase("b"), finish}},
		{"finished earlier", "b:", []step{ab, finish, erase("b")}},
		{"pending", "a:moved b:inherited", []step{erase("a"), ab}},
		{"pending and finished", "b:inherited", []step{erase("a"), ab, finish}},
		{"begun before an upgrade", "b:inherited", []step{erase("a"), ab[:1], finish}},
		{"chain", "a:moved b:moved c:", []step{ab, move("b", "c"), erase("c")}},
		{"chain with a finished middle", "a:moved c:",
			[]step{ab, move("b", "c"), {&RowsDestroyed{Node: "b"}}, erase("c")}},
		{"lost successor", "b:moved c:", []step{ab, move("a", "c"), finish, erase("c")}},
		{"trainer", "a:partial b:",
			[]step{ab, erase("b"), {&RowsDestroyed{Node: "a", TrainerData: true}}}},
		{"recall after a move", "a: b:", []step{enrol, ab, recall}},
		{"recall after a finished move", "b:", []step{enrol, ab, finish, recall}},
		{"closed later", "a:unverified b:", []step{ab, erase("b"), {closing}}},
		{"closed earlier", "a:unverified b:", []step{ab, {closing}, erase("b")}},
		{"closed and found", "b:", []step{ab, erase("b"), {closing}, finish}},
		{"closed and confirmed", "", []step{erase("a"), {closing}, done}},
	} {
		var got []string
		for _, o := range OrdersOf(slices.Concat(c.steps...)) {
			for _, node := range o.Outstanding() {
				got = append(got, node+":"+o.Answers[node].Outcome)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: outstanding %q, want %q", c.name, got, c.want)
		}
	}
	if closing.IsFor("a") {
		t.Error("a node receives the order that closes it")
	}
}
