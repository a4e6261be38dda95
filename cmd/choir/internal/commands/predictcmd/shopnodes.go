package predictcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/internal/usererr"
)

// ChooseNode does nothing, because the shops are known only once choir up has started. Run chooses
// the nodes after that.
func (c *Command) ChooseNode(*cli.Terminal) error { return nil }

// awaitUp waits for choir up to finish starting. With --wait, it also waits for it to be launched.
func (c *Command) awaitUp(ctx context.Context, t *cli.Terminal) error {
	if c.URL != "" {
		c.awaitUpAtURL(ctx, t)
		return nil
	}
	start := time.Now()
	for {
		err := c.AwaitUp(ctx, t) // fails only after a few seconds
		if err == nil || ctx.Err() != nil || time.Since(start) >= c.Wait {
			return err
		}
	}
}

// awaitUpAtURL waits for the choir up that may run the node at --url. That is the one whose
// directory holds the token file, the configuration or the context, or else the working directory.
func (c *Command) awaitUpAtURL(ctx context.Context, t *cli.Terminal) {
	folder := c.UpFolder()
	if c.Token != "" {
		folder = cmp.Or(upfolder.Enclosing(filepath.Dir(c.Token)), folder)
	}
	if folder == "" {
		return
	}
	responds := func() bool {
		node, err := c.newClient()
		if err != nil {
			return !errors.Is(err, os.ErrNotExist) // choir up may still write the token file
		}
		_, err = node.models(ctx)
		return !errors.As(err, new(*unreachableError))
	}
	// The URL may belong to another node, so the request itself reports a failure.
	_ = folder.Await(ctx, t.Err, responds)
}

// shopScorer returns a node's scorer for a data file. It has a router if the shops have a column.
func (c *Command) shopScorer(ctx context.Context, t *cli.Terminal, path string) (*scorer, error) {
	if c.URL != "" {
		return c.nodeScorer(ctx, t)
	}
	if listed := c.Combined(path); listed != nil && len(c.ServingShops()) > 0 {
		return c.allShopsScorer(ctx, t, listed)
	}
	// The file belongs to one shop, which a flag or the file's name selects.
	unnamed := c.ChooseNodeFor(t, path)
	if unnamed == nil {
		return c.oneShopScorer(ctx, t)
	}
	if c.Combined("") != nil {
		return nil, unnamed
	}
	// If each shop has its own file, the first shop's node makes federated predictions, unless the
	// model reads a shop's rows.
	s, err := c.nodeScorer(ctx, t)
	if err == nil && localnode.NeedsShopRows(s.Schema) {
		return nil, unnamed
	}
	_ = c.ChooseFirst(t) // only names the default node, and cannot fail
	if err != nil {
		return nil, err
	}
	c.predictForNoShop(t)
	return c.oneShopScorer(ctx, t)
}

// predictForNoShop keeps inputs that may be any shop's away from the default node's personal model
// and prediction log.
func (c *Command) predictForNoShop(t *cli.Terminal) {
	if !c.Shared || !c.NoLog {
		fmt.Fprintln(t.Err, "choir: no shop is selected, so the node uses the federated model and "+
			"logs nothing")
	}
	c.Shared = true
	c.NoLog = true
}

// allShopsScorer returns a scorer that routes rows to all shops that share a combined file.
func (c *Command) allShopsScorer(
	ctx context.Context, t *cli.Terminal, listed *shopsfile.File,
) (*scorer, error) {
	var serving []*route
	for _, shop := range c.ServingShops() {
		serving = append(serving, c.routeTo(t, shop.Name, shop.Flag))
	}
	first, err := firstResponding(ctx, serving)
	if err != nil {
		return nil, err
	}
	r, err := newShopRouter(ctx, listed.Column(), first.scorer)
	if err != nil {
		return nil, err
	}
	r.add(&route{err: errors.New("name the shop in this column, or add --node NAME")}, "")
	for _, shop := range listed.Shops {
		if shop.Rows == nil {
			continue
		}
		to := &route{err: fmt.Errorf("node %s has moved or left the federation", shop.Name)}
		if at := slices.IndexFunc(serving, func(s *route) bool { return s.node == shop.Name }); at >= 0 {
			to = serving[at]
		}
		r.add(to, shop.Rows.Values...)
	}
	onFirst := *c
	onFirst.Node = first.node
	onFirst.addFallback(t, r, first.node)
	first.scorer.router = r
	return first.scorer, nil
}

// firstResponding connects the routes in turn until a node responds, so that a stopped shop does not
// hold up the others. If none responds, it returns the first error.
func firstResponding(ctx context.Context, routes []*route) (*route, error) {
	for _, to := range routes {
		var err error
		if to.scorer, err = to.connect(ctx); err == nil {
			return to, nil
		}
		to.err = fmt.Errorf("node %s: %w", to.node, err)
		if errors.As(err, new(*notFoundError)) { // the node responds, but lacks the model
			return nil, to.err
		}
	}
	return nil, routes[0].err
}

// oneShopScorer returns a scorer for the selected node. Rows that name no shop belong to that node.
func (c *Command) oneShopScorer(ctx context.Context, t *cli.Terminal) (*scorer, error) {
	c.node = nil // the file's name may have selected another node
	s, err := c.nodeScorer(ctx, t)
	if err != nil {
		return nil, err
	}
	node, own := c.ownRows()
	if own == nil {
		return s, nil
	}
	r, err := newShopRouter(ctx, own.Column, s)
	if err != nil {
		return nil, err
	}
	r.unlisted.err = fmt.Errorf("node %s lacks this shop's rows; use the shop's own node", node)
	r.add(&route{node: node, scorer: s}, append([]string{""}, own.Values...)...)
	c.addFallback(t, r, node)
	s.router = r
	return s, nil
}

// routeTo returns a route with its own connection to a node.
func (c *Command) routeTo(t *cli.Terminal, node string, flag localnode.Flag) *route {
	own := *c
	own.Flag = flag
	own.node = nil
	connect := func(ctx context.Context) (*scorer, error) { return own.nodeScorer(ctx, t) }
	return &route{node: node, connect: connect}
}

// addFallback lets the selected node score the rows that have no node, if the model allows it.
func (c *Command) addFallback(t *cli.Terminal, r *shopRouter, node string) {
	if localnode.NeedsShopRows(r.schema) {
		return
	}
	federated := *c
	federated.Shared = true
	federated.NoLog = true
	r.fallback = r.add(federated.routeTo(t, node, c.Flag))
}

// ownRows returns the selected node's name, and the filter for its rows in a combined file. The
// filter is nil if the node has none, or if only its URL is known.
func (c *Command) ownRows() (node string, _ *localnode.RowFilter) {
	config, err := c.ReadConfig()
	if c.URL != "" || err != nil {
		return "", nil
	}
	own, _ := config.OwnRows() // the node is running, so its configuration is valid
	return config.Name, own
}

// checkDefaultNode handles KEY=VALUE inputs that select no shop. It refuses them if the model reads
// a shop's rows.
func (c *Command) checkDefaultNode(ctx context.Context, t *cli.Terminal) error {
	unnamed := c.RequireChosenNode()
	if unnamed == nil {
		return nil
	}
	s, err := c.nodeScorer(ctx, t)
	if err == nil && localnode.NeedsShopRows(s.Schema) {
		return unnamed
	}
	c.predictForNoShop(t)
	return nil // a model without a schema reads no rows, and the request reports other errors
}

// checkShop applies the rule of shopRouter to KEY=VALUE inputs that name a shop other than the
// selected node's.
func (c *Command) checkShop(ctx context.Context, t *cli.Terminal) error {
	node, own := c.ownRows()
	at := slices.IndexFunc(c.Values, func(input string) bool {
		key, value, _ := strings.Cut(input, "=")
		return own != nil && strings.EqualFold(key, own.Column) && value != "" &&
			!slices.Contains(own.Values, value)
	})
	if at < 0 {
		return nil
	}
	s, err := c.nodeScorer(ctx, t)
	if err != nil {
		return err
	}
	foreign := fmt.Errorf("node %s lacks the rows of %s", node, c.Values[at])
	if localnode.NeedsShopRows(s.Schema) {
		return usererr.WithHint(foreign, "spell the shop as in "+shopsfile.Name+", and use its own node")
	}
	fmt.Fprintf(t.Err, "choir: warning: %v, so it uses the federated model and logs nothing\n", foreign)
	c.Shared = true
	c.NoLog = true
	return nil
}
