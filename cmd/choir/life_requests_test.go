package main

import (
	"fmt"
	"slices"
	"strings"
)

// servingShop returns a running shop that serves a release, or nil.
func (l *life) servingShop() *lifeShop {
	if s := pick(l, l.running()...); s != nil && l.serving(s).Version > 0 {
		return s
	}
	return nil
}

// narrow requests recommendations with exclude and candidates, while an item is unavailable. The
// remaining items must keep their order.
func (l *life) narrow() bool {
	s := l.servingShop()
	if s == nil || l.kind.label != nil {
		return false
	}
	ask := func(parameters map[string]any) (reply servedReply, items []any) {
		parameters["k"] = 100
		if refusal := l.post(s, "infer", map[string]any{"parameters": parameters, "inputs": []any{
			map[string]any{"name": "history", "datatype": "BYTES", "shape": []int{1},
				"data": []string{"v3"}},
		}}, &reply); refusal != "" {
			l.failf(ruleServes, "%s answers %s", s.name, refusal)
		}
		return reply, slices.DeleteFunc(reply.Outputs[0].Data, func(item any) bool { return item == "" })
	}
	all := l.values[l.growth()] // the release may lack some of these items
	exclude, candidates := []string{pick(l, all...), pick(l, all...)}, all[l.rng.IntN(len(all)):]
	before, want := ask(map[string]any{})
	soldOut := pick(l, all...)
	l.changeUnavailable(s, "add", soldOut)
	want = slices.DeleteFunc(want, func(item any) bool {
		return slices.Contains(exclude, item.(string)) || !slices.Contains(candidates, item.(string)) ||
			item == soldOut
	})
	after, got := ask(map[string]any{"exclude": exclude, "candidates": strings.Join(candidates, " ")})
	l.changeUnavailable(s, "remove", soldOut)
	if after.Version == before.Version && !slices.Equal(got, want) {
		l.failf(ruleServes, "%s offers %v of %v without %v, want %v", s.name, got, candidates,
			append(exclude, soldOut), want)
	}
	return true
}

func (l *life) changeUnavailable(s *lifeShop, action, item string) {
	body := fmt.Appendf(nil, `{%q:[%q]}`, action, item)
	if refusal := l.send(s, "tables/"+l.table()+"/unavailable", body, new(any)); refusal != "" {
		l.failf(ruleWorks, "%s refuses %s", s.name, refusal)
	}
}

// feedbackInParts sends outcomes one at a time, then repeats one and corrects it. The outcomes are
// the items of a new customer's basket, or the rows of a batch.
func (l *life) feedbackInParts() bool {
	s := l.servingShop()
	if s == nil {
		return false
	}
	first, second := l.anotherLike(s), l.anotherLike(s)
	asked, wrong := []*rawRow{&first, &second}, any(pick(l, s.train...).label)
	if l.kind.label == nil {
		l.customers++
		first = rawRow{customer: l.customers, label: "v1"}
		second = rawRow{customer: l.customers, label: "v2"}
		if l.kind.baskets {
			order := l.newOrder(l.customers)
			first.order, first.at, second.order, second.at = order.order, order.at, order.order, order.at
		}
		asked, wrong = asked[:1], []string{"v7", "v8", "v9"}
	}
	reply, _ := l.ask(s, asked, true)
	tell := func(row int, outcome any, replace bool) string {
		return l.post(s, "feedback", map[string]any{"prediction_id": reply.Parameters.Prediction,
			"row": min(row, len(asked)), "outcome": outcome, "replace": replace}, new(any))
	}
	if refusal := tell(2, wrong, false); refusal != "" {
		l.tell("   at %s: %s", s.name, refusal)
		return false
	}
	if tell(2, wrong, false) == "" {
		l.failf(rulePrinted, "%s takes the same outcome twice", s.name)
	}
	refusal := tell(2, second.label, true)
	l.keepFeedback(s, &second)
	if refusal += tell(1, first.label, false); refusal != "" {
		l.failf(ruleWorks, "%s refuses %s", s.name, refusal)
	}
	l.tell("   %s at %s", fmt.Sprint(second, first), s.name)
	l.keepFeedback(s, &first)
	return true
}
