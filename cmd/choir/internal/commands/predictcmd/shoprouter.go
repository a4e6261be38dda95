package predictcmd

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/predict/scoring"
	"choir.example/internal/usererr"
	"choir.example/model/task"
)

const scoreByShopHint = "score a separate file for each shop, with --node NAME"

// shopRouter assigns rows to nodes, because only a row's own node has its history.
type shopRouter struct {
	column  string
	nodes   map[string]string // node names by the column's value
	refusal string            // why a row with any other value gets no prediction

	connect func(ctx context.Context, node string) (*scorer, error)
	scorers map[string]*scorer // by node name
}

// shopScorer returns a node's scorer for a data file. If the model has history and the file may
// hold several shops' rows, the scorer has a router.
func (c *Command) shopScorer(ctx context.Context, t *cli.Terminal, path string) (*scorer, error) {
	s, err := c.nodeScorer(ctx, t)
	if c.URL != "" {
		return s, err
	}
	if err != nil || s.Schema.History == nil {
		_ = c.Flag.ChooseNode(t) // only names the default node, and cannot fail
		return s, err
	}
	if listed := c.Combined(path); listed != nil && len(listed.Shops) > 1 && c.Node == "" {
		if !c.Shared { // choir up had not started when ChooseNode ran
			c.Shared = true
			return c.shopScorer(ctx, t, path)
		}
		s.router = c.newShopRouter(t, listed)
		s.source += ", each on its shop's node"
		return s, nil
	}
	if err := c.ChooseNodeFor(t, path); err != nil {
		return nil, err
	}
	c.node = nil // the file's name may have selected another node
	if s, err = c.nodeScorer(ctx, t); err != nil {
		return nil, err
	}
	file, err := c.ReadConfig()
	if err != nil {
		return nil, err
	}
	own, err := file.OwnRows()
	if own != nil {
		s.router = &shopRouter{column: own.Column, nodes: map[string]string{"": file.Name},
			scorers: map[string]*scorer{file.Name: s},
			refusal: "node " + file.Name + " lacks this shop's history; use the shop's own node"}
		s.router.assign(file.Name, own.Values)
	}
	return s, err
}

// checkShop returns an error if the KEY=VALUE inputs name a shop whose rows the node does not have.
func (c *Command) checkShop() error {
	file, err := c.ReadConfig()
	if c.URL != "" || err != nil {
		return nil // only a node's configuration says which shops it has
	}
	own, err := file.OwnRows()
	for _, input := range c.Values {
		key, value, _ := strings.Cut(input, "=")
		if own != nil && strings.EqualFold(key, own.Column) && !slices.Contains(own.Values, value) {
			return usererr.WithHint(fmt.Errorf("node %s lacks the history of %s", file.Name, input),
				"spell the shop as in "+shopsfile.Name+", and use its own node")
		}
	}
	return err
}

func (c *Command) newShopRouter(t *cli.Terminal, listed *shopsfile.File) *shopRouter {
	r := &shopRouter{column: listed.Column(), nodes: map[string]string{},
		scorers: map[string]*scorer{},
		refusal: "the model needs a shop's history; use a value from " + shopsfile.Name +
			", or omit the column and add --node NAME"}
	for _, shop := range listed.Shops {
		if shop.Rows != nil {
			r.assign(shop.Name, shop.Rows.Values)
		}
	}
	r.connect = func(ctx context.Context, node string) (*scorer, error) {
		own := *c
		own.Node, own.node = node, nil
		return own.nodeScorer(ctx, t)
	}
	return r
}

func (r *shopRouter) assign(node string, values []string) {
	for _, value := range values {
		r.nodes[value] = node
	}
}

// scoreBatch returns the predictions for a batch's valid rows, in their order.
func (s *scorer) scoreBatch(ctx context.Context, b batch) (scoring.Predictions, error) {
	if s.router == nil {
		return s.score(ctx, b)
	}
	all, err := s.score(ctx, batch{}) // the outputs' names and widths
	if err != nil {
		return all, err
	}
	outputs := map[string][]task.Tensor{}
	for _, node := range b.nodes {
		if outputs[node] == nil {
			if outputs[node], err = s.scoreOn(ctx, node, b.partFor(node), &all); err != nil {
				return all, fmt.Errorf("node %s: %w", node, err)
			}
		}
		for i := range all.Outputs {
			moveRow(&all.Outputs[i], &outputs[node][i])
		}
	}
	return all, nil
}

// partFor returns the values and identifiers of one node's rows.
func (b batch) partFor(node string) batch {
	part := batch{ids: scoring.Identifiers{}}
	for i, own := range b.nodes {
		if own == node {
			part.values = append(part.values, b.values[i])
			for name, texts := range b.ids {
				part.ids[name] = append(part.ids[name], texts[i])
			}
		}
	}
	return part
}

// scoreOn returns a node's outputs for rows of s.Schema, and adds its warnings to `all`.
func (s *scorer) scoreOn(
	ctx context.Context, node string, rows batch, all *scoring.Predictions,
) (_ []task.Tensor, err error) {
	r := s.router
	if r.scorers[node] == nil {
		if r.scorers[node], err = r.connect(ctx, node); err != nil {
			return nil, err
		}
	}
	own := r.scorers[node]
	mismatch := usererr.WithHint(fmt.Errorf("release %d has other inputs or outputs than on the "+
		"first shop's node", own.Version), scoreByShopHint)
	if !bytes.Equal(own.Schema.Encode(), s.Schema.Encode()) {
		return nil, mismatch
	}
	a, err := own.score(ctx, rows)
	if err != nil {
		return nil, err
	}
	sameShape := func(x, y task.Tensor) bool { return x.Name == y.Name && x.Width == y.Width }
	if !slices.EqualFunc(a.Outputs, all.Outputs, sameShape) {
		return nil, mismatch
	}
	if own.Version != s.Version {
		a.Notes = append(a.Notes, fmt.Sprint("used release ", own.Version))
	}
	for _, note := range a.Notes {
		all.Notes = append(all.Notes, "node "+node+": "+note)
	}
	all.Cut, all.Strangers = all.Cut+a.Cut, all.Strangers+a.Strangers
	return a.Outputs, nil
}

// moveRow moves the first row of one tensor to the end of another.
func moveRow(to, from *task.Tensor) {
	switch n := max(from.Width, 1); {
	case len(from.Texts) > 0:
		to.Texts, from.Texts = append(to.Texts, from.Texts[:n]...), from.Texts[n:]
	case len(from.Flags) > 0:
		to.Flags, from.Flags = append(to.Flags, from.Flags[:n]...), from.Flags[n:]
	default:
		to.Numbers, from.Numbers = append(to.Numbers, from.Numbers[:n]...), from.Numbers[n:]
	}
}
