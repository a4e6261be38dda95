package tryout

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"

	"choir.example/internal/basket"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/job"
	"choir.example/internal/usererr"
	"choir.example/model"

	"golang.org/x/sync/errgroup"
)

// maxTestBaskets bounds the time of the evaluation. Beyond it, a random sample is evaluated.
const maxTestBaskets = 20_000

// basketTrial trains and tests the basket recommender: federated, on each node alone, and pooled.
type basketTrial struct {
	trial // its nodes are those with training baskets
	*purchaseLog
	oneShop bool
	sampled map[*record]bool // the test baskets that are evaluated

	// The outcomes are indexed by node. The first three list the same baskets in the same order.
	served, shared, alone, validation [][]basket.Outcome
	central                           []basket.Outcome // of the pooled model
}

// runBaskets is Run for a schema with baskets.
func runBaskets(ctx context.Context, c Config) (*Result, error) {
	if items := c.Schema.LabelColumn().Max; items > basket.MaxItems {
		return nil, usererr.WithHint(fmt.Errorf("column %s has item ids up to %.0f, but the maximum "+
			"is %d", c.Schema.Label, items, basket.MaxItems),
			"list the items under categories, and leave out the rarest ones")
	}
	p, err := c.readPurchases()
	if err != nil {
		return nil, err
	}
	if n := len(p.baskets); n < minRows {
		return nil, fmt.Errorf("comparing models requires at least %d baskets, but the rows form %d",
			minRows, n)
	}
	r, err := p.compare(ctx, c, c.isOneShop())
	if err != nil || !r.OneShop {
		return r, err
	}
	return r, r.addHypothetical(ctx, c,
		func(c Config) (*Result, error) { return p.compare(ctx, c, false) })
}

// compare trains and tests the recommender, on a single node if oneShop is true.
func (p *purchaseLog) compare(ctx context.Context, c Config, oneShop bool) (*Result, error) {
	t := &basketTrial{purchaseLog: p, oneShop: oneShop, trial: trial{Config: c,
		name: model.RecommendBaskets, job: job.Defaults().Complete(job.Basis{Schema: c.Schema})}}
	r := newResult(c)
	r.Rows.Immature, r.OneShop = p.immature, oneShop
	if err := t.split(r, maxTestBaskets); err != nil {
		return nil, err
	}
	if err := t.run(ctx); err != nil {
		return nil, err
	}
	r.compareBaskets(t)
	return r, nil
}

// split assigns the baskets to nodes, holds out the newest, and samples up to `limit` of those.
func (t *basketTrial) split(r *Result, limit int) error {
	rng := rand.New(rand.NewPCG(t.Seed, 0))
	shards, err := t.purchaseLog.shards(t.Config, t.oneShop, rng)
	if err != nil {
		return err
	}
	if len(t.Files) == 1 && t.NodesBy != "" {
		r.Groups = groupsOf(shards)
	}
	var later []*record
	for i, cut := range r.Split.timeCutoffs(t.Schema, shards) {
		n := node{name: shards[i].name}
		n.trainVal, n.testRecords = partitionRecords(shards[i].records,
			func(b *record) bool { return b.start >= cut })
		if n.trainVal != nil {
			t.nodes, later = append(t.nodes, n), append(later, n.testRecords...)
			r.Rows.Train += t.countRows(n.trainVal)
		} else {
			r.Split.SkippedNodes = append(r.Split.SkippedNodes, n.name)
		}
	}
	if later == nil {
		return usererr.WithHint(errors.New("the baskets have too few distinct times to hold out the "+
			"newest"), "export a longer period, or choose another time column with --time")
	}
	r.Nodes, r.Rows.Test, t.sampled = len(t.nodes), t.countRows(later), map[*record]bool{}
	for _, i := range rng.Perm(len(later))[:min(len(later), limit)] {
		t.sampled[later[i]] = true
	}
	return nil
}

// run computes the outcomes.
func (t *basketTrial) run(ctx context.Context) error {
	n := len(t.nodes)
	t.served, t.shared = make([][]basket.Outcome, n), make([][]basket.Outcome, n)
	t.alone, t.validation = make([][]basket.Outcome, n), make([][]basket.Outcome, n)
	if t.oneShop { // One node's federated model is its local model, and the pooled one.
		t.runs = 1
		t.runPooled()
		t.served[0], t.alone[0] = t.central, t.central
		t.updateProgress(func() { t.done, t.round = 1, basket.Rounds })
		return ctx.Err()
	}
	logs := make([]*basket.Log, n)
	for i := range logs {
		logs[i] = basket.NewLog(t.Schema)
		t.fill(logs[i], t.nodes[i].trainVal, t.customerOf, basket.Train)
	}
	federated := basket.Fit(logs...)
	t.updateProgress(func() { t.done, t.round = 1, basket.Rounds })
	var g errgroup.Group
	g.SetLimit(runtime.GOMAXPROCS(0))
	start := func(run func()) {
		g.Go(func() error {
			if ctx.Err() == nil {
				run()
				t.updateProgress(func() { t.done++ })
			}
			return ctx.Err()
		})
	}
	start(t.runPooled)
	for i, l := range logs {
		start(func() { t.runNode(i, l, federated) })
	}
	return g.Wait()
}

func (t *basketTrial) runNode(i int, l *basket.Log, federated basket.Model) {
	serve := func(local bool) *basket.Recommender {
		return basket.NewRecommender(federated, l, basket.Options{Local: local, Repeats: t.job.Repeats})
	}
	served := serve(t.job.Personalises())
	t.validation[i] = served.Validate()
	addTests := func() { t.fill(l, t.nodes[i].testRecords, t.customerOf, basket.Validate) }
	all := scorecard.ScoreBaskets(addTests, served, serve(false),
		scorecard.LocalRecommender(l, t.job.Repeats))
	t.served[i], t.shared[i], t.alone[i] = all[0], all[1], all[2]
}

// runPooled uses one log for all nodes. It keeps their customers apart, because each shop may
// number its own, and so that every model sees the same histories.
func (t *basketTrial) runPooled() {
	l, numbers := basket.NewLog(t.Schema), map[[2]float64]float64{}
	customerAt := func(node int) func(*record) float64 {
		return func(b *record) float64 {
			key := [2]float64{float64(node), t.customerOf(b)}
			if numbers[key] == 0 {
				numbers[key] = float64(len(numbers) + 1)
			}
			return numbers[key]
		}
	}
	for i, n := range t.nodes {
		t.fill(l, n.trainVal, customerAt(i), basket.Train)
	}
	t.central = scorecard.ScoreBaskets(func() {
		for i, n := range t.nodes {
			t.fill(l, n.testRecords, customerAt(i), basket.Validate)
		}
	}, scorecard.LocalRecommender(l, t.job.Repeats))[0]
}

// fill adds baskets to a log. Sampled test baskets become Test rows, and others get the given use.
func (t *basketTrial) fill(
	l *basket.Log, baskets []*record, customer func(*record) float64, use basket.Use,
) {
	for _, b := range baskets {
		if t.sampled[b] {
			t.add(l, b, customer(b), basket.Test)
		} else {
			t.add(l, b, customer(b), use)
		}
	}
}
