package replay

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
	"choir.example/node"
	"choir.example/node/store"
)

// A basket recommender is scored on baskets instead of rows. A request names only the customer, so
// every source of predictions knows just the rows that the node had when the period began.

// byCustomer returns the file with all rows of a customer on the node of the customer's first row.
// The assignment does not depend on the order of the file.
func (f *File) byCustomer() (*File, error) {
	g, rows, customer := *f, slices.Clone(f.rows), f.table.owner
	g.nodes, g.periods, g.first = nil, nil, 0
	if f.source.NodesBy == "" {
		for i := range rows {
			rows[i].group = rows[i].Row[customer]
		}
	}
	slices.SortStableFunc(rows, func(a, b timedRow) int {
		return cmp.Or(cmp.Compare(a.time, b.time), cmp.Compare(a.group, b.group))
	})
	nodes, err := g.assignNodes(rows)
	if err != nil {
		return nil, err
	}
	nodeOf := map[string]int{}
	for i, r := range rows {
		if first, known := nodeOf[r.Row[customer]]; known {
			nodes[i] = first
		}
		nodeOf[r.Row[customer]] = nodes[i]
	}
	return &g, g.splitPeriods(rows, nodes)
}

// orders forms baskets from one node's rows before the node receives them.
type orders struct {
	growth *growth.Growth
	log    *basket.Log
	names  map[float64]string // each customer as the file names it
}

func newOrders(s *schemas.Schema) *orders {
	return &orders{growth.New(s), basket.NewLog(s), map[float64]string{}}
}

// add returns the baskets that begin in a period's rows, after the period's cancellations.
func (o *orders) add(t *table, rows []Row) ([]basket.Later, error) {
	customer, _ := t.schema.Place(t.history.By)
	parsed := make(schemas.Row, t.schema.Values())
	for _, r := range rows {
		if err := t.parse(o.growth, r, parsed); err != nil {
			return nil, err
		}
		o.log.Add(o.growth.Schema(), parsed, basket.Test)
		o.names[parsed[customer]] = r[t.owner]
	}
	return o.log.TakeTest(), nil
}

// scoreBaskets scores the predictions for the baskets in the rows that a node is about to receive.
func (p *Player) scoreBaskets(ctx context.Context, node int, rows []Row, into *Scores) error {
	baskets, err := p.orders[node].add(p.table, rows)
	if err != nil || len(baskets) == 0 {
		return err
	}
	known, err := p.storedPurchases(node)
	if err != nil {
		return err
	}
	first := predictor.NewRecommender(p.first.model, known, p.job.Spec.Personalise)
	first.Tune()
	for _, b := range baskets {
		customer := p.orders[node].names[b.Customer]
		all, errAll := p.nextBasket(ctx, node, customer, b.Given, false)
		onlyNew, errNew := p.nextBasket(ctx, node, customer, b.Given, true)
		if err := cmp.Or(errAll, errNew); err != nil {
			return err
		}
		ofFirst, served, ok := first.Backtest(b, all, onlyNew)
		if !ok {
			into.Repeated += len(b.Items)
			continue
		}
		into.servedBaskets = append(into.servedBaskets, served)
		into.firstBaskets = append(into.firstBaskets, ofFirst)
	}
	return nil
}

// storedPurchases reads a node's table as its prediction server does.
func (p *Player) storedPurchases(node int) (*basket.Log, error) {
	snapshot := p.Node(p.Members[node].Name).Store().Snapshot()
	defer snapshot.Close()
	log := basket.NewLog(p.first.model.Schema)
	var batch store.Batch
	for block := range snapshot.Blocks() {
		if err := snapshot.ReadWithWaiting(block, &batch); err != nil {
			return nil, err
		}
		for i := range batch.Len() {
			log.Add(snapshot.Schema(), batch.Row(i), basket.Train)
		}
	}
	return log, nil
}

// nextBasket requests recommendations from a node, for a customer or for the given items.
func (f *Fleet) nextBasket(
	ctx context.Context, node int, customer string, given []string, onlyNew bool,
) ([]string, error) {
	input := textInput(f.table.history.By, customer)
	if given != nil {
		list, _ := json.Marshal(given) // cannot fail for strings
		input = textInput(f.table.history.Name, string(list))
	}
	return f.recommend(ctx, node, map[string]any{"only_new": onlyNew}, input)
}

func textInput(name, value string) node.Tensor {
	return node.Tensor{Name: name, Datatype: "BYTES", Shape: []int{1}, Data: []any{value}}
}

// recommend sends a request with one row to a node, and returns the recommended items.
func (f *Fleet) recommend(
	ctx context.Context, node int, parameters map[string]any, inputs ...node.Tensor,
) (items []string, err error) {
	var reply inferResponse
	request := map[string]any{"parameters": parameters, "inputs": inputs}
	if err := f.call(ctx, node, "/infer", request, &reply); err != nil {
		return nil, err
	}
	err = reply.decodeScored(&items)
	return items, err
}
