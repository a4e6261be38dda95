package basket

import (
	"slices"
	"testing"

	"choir.example/internal/encoding/sparse"
)

// phones returns one log for each customer. They all call their customer by the same id.
func phones(t *testing.T, sales []sale) (logs []*Log) {
	s := purchaseSchema(t, 400)
	for i, one := range sales {
		if i == 0 || one.customer != sales[i-1].customer {
			logs = append(logs, NewLog(s))
		}
		one.customer = 1
		logs[len(logs)-1].Add(s, one.row(), Train)
	}
	return logs
}

func TestPersonalLogsEvaluateOneBasketAndBeatTheBaselines(t *testing.T) {
	logs := phones(t, shop(1, 200, true))
	m := Fit(logs...)
	var o []Outcome
	for _, l := range logs {
		o = append(o, NewRecommender(m, l, allowAll).Validate()...)
	}
	if len(o) != len(logs) || mean(o, SumServed) < mean(o, SumBuyAgain) ||
		mean(o, SumNewServed) < 3*mean(o, SumNewPopular) {
		t.Errorf("%d logs evaluated %d baskets, with the sums %v", len(logs), len(o), Sum(o).Sums)
	}
}

func TestOnePersonsPurchasesAreNotPopularity(t *testing.T) {
	logs := phones(t, shop(1, 60, true))
	r := NewRecommender(Fit(logs...), logs[0], allowAll)
	_, local := r.Recommend(Query{Customer: 1, K: 20})
	_, shared := r.Recommend(Query{Customer: 1, K: 20, SharedOnly: true})
	if !slices.Equal(local, shared) {
		t.Errorf("the scores are %v, but %v with the federated popularity", local, shared)
	}
}

func TestDeviceWithTwoIDsCountsAsOneCustomer(t *testing.T) {
	l := logOf(purchaseSchema(t, 3), []sale{{customer: 1, item: 1}, {customer: 1, item: 2},
		{customer: 2, item: 1}, {customer: 2, item: 2}})
	m := Fit(l, l)
	onDevice := make([]int32, CountsLen(m.ids()))
	l.CountDevice(sparse.Dense(onDevice), m)
	for want, vector := range map[int32][]int32{1: onDevice, 2: l.Count(m)} {
		items, _, pairs, _ := sections(vector, m.ids())
		if slices.Max(items) != want || slices.Max(pairs) != want {
			t.Errorf("items %v and pairs %v, want %d customers", items, pairs, want)
		}
	}
}
