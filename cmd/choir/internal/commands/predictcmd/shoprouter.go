package predictcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"

	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
	"choir.example/model/task"
)

// shopRouter sends each row of a data file to its shop's node, which has the shop's histories,
// personal model and prediction log.
//
// A row without a usable node gets the federated model and is not logged. If the model needs the
// shop's stored rows, the row gets no prediction.
type shopRouter struct {
	column   string
	byValue  map[string]*route // by the column's value; "" if the cell is empty or absent
	unlisted *route            // for any other value
	fallback *route            // the federated model; nil if the model needs a shop's rows
	routes   []*route          // all of the above, in the order of the summary

	// The file is read for one node's model. Other nodes must have the same inputs and outputs.
	schema    *schemas.Schema
	spellings schemas.Spellings
	outputs   []task.Tensor // without rows
}

// route is the destination of one shop's rows.
type route struct {
	node    string
	connect func(context.Context) (*scorer, error) // called for the first row
	scorer  *scorer
	err     error // why the route cannot be used

	rows     int    // number of rows that it scores
	refused  int    // number of those rows that the node gave no prediction
	diverted int    // number of rows that the fallback scores instead
	example  string // the first of those rows, and the reason
}

// newShopRouter returns a router without shops, for a file that is read for the given scorer.
func newShopRouter(ctx context.Context, column string, first *scorer) (*shopRouter, error) {
	empty, err := first.score(ctx, batch{})
	if err != nil {
		return nil, err
	}
	r := &shopRouter{column: column, byValue: map[string]*route{}, schema: first.Schema,
		spellings: first.Spellings, outputs: empty.Outputs}
	r.unlisted = r.add(&route{err: errors.New(shopsfile.Name + " does not list this shop")})
	return r, nil
}

// add makes `to` the route for the given values of the shop column.
func (r *shopRouter) add(to *route, values ...string) *route {
	r.routes = append(r.routes, to)
	for _, value := range values {
		r.byValue[value] = to
	}
	return to
}

// choose returns the route for a row, or the reason why the row gets no prediction.
func (r *shopRouter) choose(ctx context.Context, line int, shop string) (*route, error) {
	own := cmp.Or(r.byValue[shop], r.unlisted)
	if r.open(ctx, own) {
		own.rows++
		return own, nil
	}
	if r.fallback == nil || !r.open(ctx, r.fallback) {
		return nil, fmt.Errorf("%s is %.60q: %w", r.column, shop, own.err)
	}
	if own.diverted == 0 {
		own.example = fmt.Sprintf("line %d, where %s is %.60q: %v", line, r.column, shop, own.err)
	}
	own.diverted++
	r.fallback.rows++
	return r.fallback, nil
}

// open reports whether a route can be used. It tries to connect only once.
func (r *shopRouter) open(ctx context.Context, to *route) bool {
	if to.scorer == nil && to.err == nil {
		var err error
		if to.scorer, err = r.connectCompatible(ctx, to); err != nil {
			to.err = fmt.Errorf("node %s: %w", to.node, err)
		}
	}
	return to.err == nil
}

func (r *shopRouter) connectCompatible(ctx context.Context, to *route) (*scorer, error) {
	s, err := to.connect(ctx)
	if err != nil {
		return nil, err
	}
	empty, err := s.score(ctx, batch{})
	if err != nil {
		return nil, err
	}
	sameShape := func(x, y task.Tensor) bool { return x.Name == y.Name && x.Width == y.Width }
	if !bytes.Equal(s.Schema.Encode(), r.schema.Encode()) ||
		!reflect.DeepEqual(s.Spellings, r.spellings) ||
		!slices.EqualFunc(empty.Outputs, r.outputs, sameShape) {
		return nil, fmt.Errorf("release %d has other inputs or outputs than on the first shop's node; "+
			"score this shop's rows with --node %s", s.Version, to.node)
	}
	return s, nil
}

// score returns the predictions for a batch's valid rows, in their order.
func (r *shopRouter) score(ctx context.Context, b batch) (all scoring.Predictions, _ error) {
	for _, output := range r.outputs {
		all.Outputs = append(all.Outputs, task.Tensor{Name: output.Name, Width: output.Width})
	}
	outputs := map[*route][]task.Tensor{}
	refused := map[*route]map[int]string{}
	moved := map[*route]int{}
	all.Refused = map[int]string{}
	for row, to := range b.routes {
		if outputs[to] == nil {
			part, err := to.scorer.score(ctx, b.partFor(to))
			if err != nil {
				return all, fmt.Errorf("node %s: %w", to.node, err)
			}
			outputs[to] = part.Outputs
			refused[to] = part.Refused
			for _, note := range part.Notes {
				all.Notes = append(all.Notes, "node "+to.node+": "+note)
			}
			all.Cut += part.Cut
			all.Strangers += part.Strangers
		}
		for i := range all.Outputs {
			moveRow(&all.Outputs[i], &outputs[to][i])
		}
		if reason := refused[to][moved[to]]; reason != "" {
			all.Refused[row] = "node " + to.node + ": " + reason
			to.refused++
		}
		moved[to]++
	}
	return all, nil
}

// partFor returns the values and identifiers of one route's rows.
func (b batch) partFor(to *route) batch {
	part := batch{ids: scoring.Identifiers{}}
	for i, own := range b.routes {
		if own == to {
			part.values = append(part.values, b.values[i])
			for name, texts := range b.ids {
				part.ids[name] = append(part.ids[name], texts[i])
			}
		}
	}
	return part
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

// used returns the routes that have scored rows.
func (r *shopRouter) used() []*route {
	return slices.DeleteFunc(slices.Clone(r.routes), func(to *route) bool { return to.rows == 0 })
}

// printSummary says why rows did not reach their shop's node, and how many rows each model scored.
func (r *shopRouter) printSummary(w io.Writer) {
	for _, to := range r.routes {
		if to.diverted > 0 {
			fmt.Fprintf(w, "warning: %s scored with the federated model and not logged, such as %s\n",
				rowCount(to.diverted), to.example)
		}
	}
	var sources []string
	rows := map[string]int{}
	nodes := map[string][]string{}
	for _, to := range r.used() {
		source := to.scorer.source
		if nodes[source] == nil {
			sources = append(sources, source)
		}
		rows[source] += to.rows - to.refused
		if !slices.Contains(nodes[source], to.node) {
			nodes[source] = append(nodes[source], to.node)
		}
	}
	for _, source := range sources {
		fmt.Fprintf(w, "scored %s with %s, on %s\n", rowCount(rows[source]), source,
			joinFirst(nodes[source]))
	}
}
