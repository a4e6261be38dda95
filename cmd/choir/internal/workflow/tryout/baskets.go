package tryout

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"

	"choir.example/internal/basket"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/job"
	"choir.example/internal/usererr"

	"golang.org/x/sync/errgroup"
)

// maxTestBaskets bounds the time of the evaluation. Beyond this many baskets or events, a random
// sample is evaluated.
const maxTestBaskets = 20_000

// shopLog holds the files of a schema with baskets: a purchase log or an event log.
type shopLog interface {
	// cases returns one record per basket or event.
	cases() []*record
	// people groups the cases that must stay on one node if they are assigned at random.
	people() [][]*record
	countRows(cases []*record) int
	// adder returns a function that adds a case to a log.
	adder(l *basket.Log, rename renaming) func(*record, basket.Use)
}

// renaming maps a customer or a session to the one that a basket.Log gets. NaN stays NaN.
type renaming func(id float64) float64

func sameID(id float64) float64 { return id }

// basketTrial trains and tests the basket recommender: federated, on each node alone, and pooled.
type basketTrial struct {
	trial // its nodes are those with training baskets
	shopLog
	oneShop bool
	sampled map[*record]bool // the test baskets that are evaluated

	// The outcomes are indexed by node. The first three list the same baskets in the same order.
	served, shared, alone, validation [][]basket.Outcome
	central                           []basket.Outcome // of the pooled model
}

// runBaskets is Run for a schema with baskets.
func runBaskets(ctx context.Context, c Config) (*Result, error) {
	if items := cmp.Or(c.JobSchema, c.Schema).LabelColumn().Max; items > basket.MaxItems {
		return nil, usererr.WithHint(fmt.Errorf("column %s has item ids up to %.0f, but the maximum "+
			"is %d", c.Schema.Label, items, basket.MaxItems),
			"list the items under categories, and leave out the rarest ones")
	}
	log, immature, err := c.readLog()
	if err != nil {
		return nil, err
	}
	if n := len(log.cases()); n < minRows {
		return nil, fmt.Errorf("comparing models requires at least %d %ss, but the rows form %d",
			minRows, scorecard.LogOf(c.Schema).Unit, n)
	}
	compare := func(c Config, oneShop bool) (*Result, error) {
		r := newResult(c)
		r.Rows.Immature, r.OneShop = immature, oneShop
		return r.tryBaskets(ctx, c, log)
	}
	r, err := compare(c, c.isOneShop())
	if err != nil || !r.OneShop {
		return r, err
	}
	return r, r.addHypothetical(ctx, c, func(c Config) (*Result, error) { return compare(c, false) })
}

// readLog also returns the number of rows that the label delay leaves out. Like a node's table, it
// keeps the rows of items that a growing schema lacks.
func (c Config) readLog() (_ shopLog, immature int, _ error) {
	if table := schemas.ForFiles(c.Schema); table != nil && table.Grow {
		c.growth = growth.New(table)
		c.Schema = c.growth.Schema()
	}
	if c.Schema.Problem() == schemas.Events {
		e, err := c.readEvents()
		return e, 0, err
	}
	p, err := c.readPurchases()
	if err != nil {
		return nil, 0, err
	}
	return p, p.immature, nil
}

// tryBaskets trains and tests the recommender, on a single node if r.OneShop is true.
func (r *Result) tryBaskets(ctx context.Context, c Config, log shopLog) (*Result, error) {
	t := &basketTrial{shopLog: log, oneShop: r.OneShop, trial: trial{Config: c,
		job: job.Defaults().Complete(job.Basis{Schema: c.Schema})}}
	t.name = t.job.Recommend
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
	shards, err := t.assign(rng)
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
		return usererr.WithHint(fmt.Errorf("the %ss have too few distinct times to hold out the newest",
			scorecard.LogOf(t.Schema).Unit),
			"export a longer period, or choose another time column with --time")
	}
	r.Nodes, r.Rows.Test, t.sampled = len(t.nodes), t.countRows(later), map[*record]bool{}
	for _, i := range rng.Perm(len(later))[:min(len(later), limit)] {
		t.sampled[later[i]] = true
	}
	return nil
}

// assign assigns the cases to nodes like Config.shards. A random assignment is by person.
func (t *basketTrial) assign(rng *rand.Rand) ([]shard, error) {
	if t.oneShop {
		return []shard{{records: t.cases()}}, nil
	}
	if !t.isOneShop() {
		return t.shards(t.cases(), rng)
	}
	people := t.people()
	if len(people) < 2 {
		return nil, fmt.Errorf("all rows belong to one %s, so they cannot be divided among nodes",
			scorecard.LogOf(t.Schema).Person)
	}
	return randomShards(people, len(t.cases()), rng), nil
}

// newLog returns a log that treats unlisted items as a node does.
func (t *basketTrial) newLog() *basket.Log { return basket.NewLog(cmp.Or(t.JobSchema, t.Schema)) }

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
	t.runs = n + 2 // the local models, the federated one and the pooled one
	logs := make([]*basket.Log, n)
	for i := range logs {
		older := t.nodes[i].trainVal
		logs[i] = t.newLog()
		logs[i].Load(t.countRows(older), func() { t.fill(logs[i], older, sameID, basket.Train) })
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
	t.validation[i] = served.TuneAndValidate()
	addTests := func() { t.fill(l, t.nodes[i].testRecords, sameID, basket.Validate) }
	others := scorecard.ScoreBaskets(addTests, serve(false),
		scorecard.LocalRecommender(l, t.job.Repeats))
	t.served[i] = served.Test(math.MaxInt)
	t.shared[i], t.alone[i] = others[0], others[1]
}

// runPooled uses one log for all nodes. It keeps their customers and sessions apart, because each
// shop may number its own, and so that every model sees the same histories.
func (t *basketTrial) runPooled() {
	l := t.newLog()
	numbers := map[[2]float64]float64{}
	atNode := func(node int) renaming {
		return func(id float64) float64 {
			if math.IsNaN(id) {
				return id
			}
			key := [2]float64{float64(node), id}
			if numbers[key] == 0 {
				numbers[key] = float64(len(numbers) + 1)
			}
			return numbers[key]
		}
	}
	rows := 0
	for _, n := range t.nodes {
		rows += t.countRows(n.trainVal)
	}
	l.Load(rows, func() {
		for i, n := range t.nodes {
			t.fill(l, n.trainVal, atNode(i), basket.Train)
		}
	})
	t.central = scorecard.ScoreBaskets(func() {
		for i, n := range t.nodes {
			t.fill(l, n.testRecords, atNode(i), basket.Validate)
		}
	}, scorecard.LocalRecommender(l, t.job.Repeats))[0]
}

// fill adds baskets to a log. Sampled test baskets become Test rows, and others get the given use.
func (t *basketTrial) fill(l *basket.Log, baskets []*record, rename renaming, use basket.Use) {
	add := t.adder(l, rename)
	for _, b := range baskets {
		if t.sampled[b] {
			add(b, basket.Test)
		} else {
			add(b, use)
		}
	}
}
