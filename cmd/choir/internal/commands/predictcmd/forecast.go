package predictcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/predict/scoring"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
)

// nodeColumn names the shop in a forecast, or in plans, for several nodes.
const nodeColumn = "node"

// nodeForecast is one node's reply. The name is empty if only one node was asked.
type nodeForecast struct {
	scoring.Forecast
	node   string
	schema *schemas.Schema
	onHand onHand
}

// forecast implements --next and --cover. It writes nothing unless all nodes have replied.
func (c *Command) forecast(ctx context.Context, t *cli.Terminal) error {
	switch {
	case c.isModelFile():
		return usererr.Usage(c.forecastFlag()+" needs a node, because a model file has no sales",
			"pass the model's name instead of its file")
	case len(c.Values) > 1, len(c.Values) == 1 && !isRowsFile(c.Values[0]), c.Reasons:
		return usererr.Usage(
			c.forecastFlag()+" forecasts all items, and takes at most one file of plans",
			"for one item or for --reasons, omit it and pass the item and the date as KEY=VALUE")
	}
	shops := c.ServingShops()
	if shops == nil || c.URL != "" {
		shops = []localnode.LocalShop{{Flag: c.Flag}}
	}
	if len(shops) > 1 && slices.Contains(c.Values, "-") {
		return usererr.Usage("standard input can hold the plans of only one node",
			"pass a file, or add --node NAME")
	}
	// Nodes log forecasts, so check all plans before the first request.
	var requests []*forecastRequest
	for _, shop := range shops {
		r := &forecastRequest{Command: *c, shop: shop.Name, t: t}
		r.Flag = shop.Flag
		if err := r.prepare(ctx); err != nil {
			return r.explain(ctx, err)
		}
		requests = append(requests, r)
	}
	hasPlans := func(r *forecastRequest) bool { return !r.foreign }
	if !slices.ContainsFunc(requests, hasPlans) && !c.AsIs {
		return usererr.WithHint(errors.New("all rows of the plans name other shops"),
			"check the shops' spelling, or add --as-is to forecast with the usual values")
	}
	if c.OnHand != "" {
		if err := c.readOnHand(ctx, t, requests); err != nil {
			return err
		}
	}
	return c.sendForecasts(ctx, t, requests)
}

// sendForecasts asks the nodes, and writes their replies.
func (c *Command) sendForecasts(
	ctx context.Context, t *cli.Terminal, requests []*forecastRequest,
) error {
	var all []nodeForecast
	var refused, unordered int
	for _, r := range requests {
		f, err := r.send(ctx)
		if err != nil {
			return r.explain(ctx, err)
		}
		if c.OnHand != "" {
			unknown, err := r.checkOnHand(&f)
			if err != nil {
				return r.explain(ctx, err)
			}
			unordered += unknown
		}
		all = append(all, f)
		refused += len(f.Refused)
	}
	layout := stepLayout(all[0].schema)
	if c.Cover != nil {
		layout = c.stockLayout()
	}
	if err := writeForecasts(cli.Data(t.Out), all, layout, c.JSON()); err != nil {
		return err
	}
	if refused > c.SkipBad {
		return usererr.WithHint(fmt.Errorf("%d series got no forecast", refused),
			"their rows stay in the output, without values; add --as-is to accept too short a history, "+
				"or --skip-bad N to allow up to N such series")
	}
	if refused+unordered > c.SkipBad {
		return usererr.WithHint(errors.New("the stock on hand is unknown for "+
			format.Count(unordered, "item")), "their rows stay in the output, without an order; "+
			"add --as-is if none of them is in stock, or --skip-bad N to allow up to N such items")
	}
	return nil
}

// forecastFlag returns the flag that asked for a forecast.
func (c *Command) forecastFlag() string {
	if c.Cover != nil {
		return "--cover"
	}
	return "--next"
}

// forecastRequest asks one node for its forecast.
type forecastRequest struct {
	Command
	shop    string // empty if only one node is asked
	t       *cli.Terminal
	served  *scorer
	plans   []byte
	foreign bool // see readPlans
	onHand  onHand
}

func (r *forecastRequest) prefix() string {
	if r.shop == "" {
		return ""
	}
	return "node " + r.shop + ": "
}

func (r *forecastRequest) warn(text string) {
	fmt.Fprintf(r.t.Err, "warning: %s%s\n", r.prefix(), text)
}

func (r *forecastRequest) explain(ctx context.Context, err error) error {
	return interruptedError(ctx, fmt.Errorf("%s%w", r.prefix(), err))
}

// prepare finds the node's model and reads its plans.
func (r *forecastRequest) prepare(ctx context.Context) (err error) {
	if r.served, err = r.nodeScorer(ctx, r.t); err != nil {
		return err
	}
	if s := r.served.Schema; r.Next == nil && s.Problem() == schemas.Totals {
		r.Next = new(totals.Horizon(s.History))
	}
	if err := r.checkForecast(r.served.Schema); err != nil {
		return err
	}
	r.plans, r.foreign, err = r.readPlans(ctx, r.t, r.served, r.warn)
	return err
}

func (r *forecastRequest) send(ctx context.Context) (nodeForecast, error) {
	f := nodeForecast{node: names.Display(r.shop), schema: r.served.Schema, onHand: r.onHand}
	path := fmt.Sprintf("%s/forecast?next=%d&log=%t", r.modelPath(ctx, r.node), *r.Next, !r.NoLog)
	if r.Shared {
		path += "&answer=shared"
	}
	if r.Cover != nil {
		path += "&cover=" + url.QueryEscape(*r.Cover)
	}
	if r.AsIs {
		path += "&as_is=true"
	}
	r.node.client.Timeout = 10 * time.Minute // the node may first have to sum its lines
	reply, err := r.node.send(ctx, http.MethodPost, path, "text/csv", r.plans)
	if err != nil {
		return f, err
	}
	if json.Unmarshal(reply, &f.Forecast) != nil || !f.Has(*r.Next) {
		return f, errors.New("the node's reply does not have a forecast for each step")
	}
	for _, text := range f.Warnings {
		r.warn(text)
	}
	for _, series := range f.Refused[:min(len(f.Refused), maxBadRowsShown)] {
		fmt.Fprintf(r.t.Err, "no forecast: %s%s: %s\n", r.prefix(),
			describeID(f.schema, idValues(f.schema, series.ID)), series.Error)
	}
	fmt.Fprintf(r.t.Err, "%sforecast %d series from %s to %s with %s\n", r.prefix(), len(f.Series),
		f.Steps[0], f.Steps[len(f.Steps)-1], r.served.source)
	return f, nil
}

func (c *Command) checkForecast(s *schemas.Schema) error {
	if s.Problem() != schemas.Totals {
		return usererr.WithHint(
			fmt.Errorf("%s needs a model of totals, which %s is not", c.forecastFlag(), c.Name),
			"pass a file of rows instead, or draft a schema with --horizon; see docs/how-to/forecast.md")
	}
	switch h := s.History; {
	case *c.Next < 1 || *c.Next > totals.Horizon(h):
		return usererr.Usage(fmt.Sprintf("--next is %d; expected 1 to %d steps of %s", *c.Next,
			totals.Horizon(h), h.Step), "for more steps, raise horizon in the job's schema")
	case len(h.Plans) > 0 && len(c.Values) == 0:
		return usererr.Usage("the model needs plans for "+strings.Join(h.Plans, ", "),
			fmt.Sprintf("pass a file with the columns %s: choir predict %s --next %d plans.csv",
				strings.Join(totals.PlanColumns(s), ", "), cli.ShellQuote(c.Name), *c.Next))
	case len(h.Plans) == 0 && len(c.Values) > 0:
		return usererr.Usage("the model has no planned inputs",
			"omit the file, or draft the schema with --keep COLUMN")
	}
	return nil
}
