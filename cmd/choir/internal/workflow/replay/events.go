package replay

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/basket"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// An event log is scored in real time. A node receives a period's events in order, and predicts a
// sample of them just before they arrive.

// sampledEvents is the expected size of that sample. Each event costs a commit and two requests.
const sampledEvents = 5000

// eventSample decides which events are predicted.
type eventSample struct {
	share float64
	rng   *rand.Rand
}

func (s *eventSample) takes() bool { return s.rng.Float64() < s.share }

func (f *File) newEventSample() *eventSample {
	rows := 0
	for _, batch := range f.periods[f.first:] {
		for _, own := range batch.Rows {
			rows += len(own)
		}
	}
	return &eventSample{sampledEvents / float64(rows), rand.New(rand.NewPCG(f.source.Seed, 1))}
}

// checkEvents rejects the options that do not apply to an event log.
func (f *File) checkEvents(c Config) error {
	if !c.trainsBaskets() {
		return usererr.Usage("an event log can be replayed only with its default recommender",
			"omit --model, and remove recommend and architecture from the job")
	}
	if c.Feedback {
		return usererr.Usage("--feedback cannot be used with an event log, whose events are posted "+
			"as they happen", "omit --feedback")
	}
	if own := timeColumn(f.source.Schema); !strings.EqualFold(f.source.Time, own) {
		return usererr.Usage("the events are ordered by column "+own+", but --time is "+f.source.Time,
			"omit --time")
	}
	return nil
}

// byVisitor returns the file with a session's rows on one node, and a customer's sessions too,
// unless a column assigns the rows. A visitor's rows with the same time are adjacent, in file
// order.
func (f *File) byVisitor() (*File, error) {
	g, rows, t := *f, slices.Clone(f.rows), f.table
	g.nodes, g.periods, g.first = nil, nil, 0
	slices.SortStableFunc(rows, func(a, b timedRow) int {
		if a.time != b.time {
			return cmp.Compare(a.time, b.time)
		}
		return cmp.Compare(a.Row[t.visitorColumn(a.Row)], b.Row[t.visitorColumn(b.Row)])
	})
	if f.source.NodesBy == "" {
		for i, number := range basket.LinkVisitors(len(rows), func(i int) (_, _ string) {
			return rows[i].join(t.session), rows[i].join(t.rowOwner)
		}) {
			rows[i].group = strconv.Itoa(int(number))
		}
	}
	nodes, err := g.assignNodes(rows)
	if err != nil {
		return nil, err
	}
	return &g, g.splitPeriods(rows, nodes)
}

// visitorColumn returns the index of an event's session, or of its customer if it has none.
func (t *table) visitorColumn(r Row) int {
	if t.rowOwner == nil || r.join(t.session) != "" {
		return t.session[0]
	}
	return t.rowOwner[0]
}

// playEvents posts a period's rows to a node, and scores its predictions for a sample of them.
func (p *Player) playEvents(ctx context.Context, node int, rows []Row, into *Scores) error {
	cases, err := p.eventCases(node, rows)
	if err != nil {
		return err
	}
	sent := 0
	for _, e := range cases {
		if err := p.post(ctx, node, rows[sent:e.Row]); err != nil {
			return err
		}
		sent = e.Row
		var onlyNew []string
		all, err := p.nextEvent(ctx, node, rows[sent], e.Own.Purchase, false)
		if err == nil && e.Own.HasNew {
			onlyNew, err = p.nextEvent(ctx, node, rows[sent], false, true)
		}
		if err != nil {
			return err
		}
		into.servedBaskets = append(into.servedBaskets, e.Score(all, onlyNew))
		into.firstBaskets = append(into.firstBaskets, e.Own)
	}
	return p.post(ctx, node, rows[sent:])
}

// eventCases samples the rows that a node is about to receive, and scores the first release and the
// baselines on the sample.
func (p *Player) eventCases(node int, rows []Row) ([]basket.LaterEvent, error) {
	if len(rows) == 0 {
		return nil, nil
	}
	known, err := p.storedPurchases(node)
	if err != nil {
		return nil, err
	}
	first := predictor.NewRecommender(p.first.model, known, p.job.Spec.Personalise)
	first.Tune()
	backtest, g := first.BacktestEvents(), growth.New(p.table.schema)
	parsed := make(schemas.Row, p.table.schema.Values())
	for _, r := range rows {
		if err := p.table.parse(g, r, parsed); err != nil {
			return nil, err
		}
		backtest.Add(g.Schema(), parsed)
	}
	return backtest.Cases(p.events.takes), nil
}

// nextEvent requests recommendations from a node, with the visitor and the search term of a row.
func (f *Fleet) nextEvent(
	ctx context.Context, at int, r Row, purchase, onlyNew bool,
) ([]string, error) {
	var inputs []node.Tensor
	for _, k := range append([]int{f.table.visitorColumn(r)}, f.table.search...) {
		if r[k] != "" {
			inputs = append(inputs, textInput(f.table.columns[k], r[k]))
		}
	}
	parameters := map[string]any{"only_new": onlyNew, "target": "view"}
	if purchase {
		parameters["target"] = "purchase"
	}
	return f.recommend(ctx, at, parameters, inputs...)
}
