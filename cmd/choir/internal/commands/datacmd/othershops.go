package datacmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/node/store"
)

// checkOtherShops prevents a command from acting on an ambiguous customer id. It applies only to a
// command that runs without --node in a `choir up` directory. Such a command acts on the first
// shop, but the same id may belong to a different customer in each shop.
//
// It returns an error if another shop has data for the id or cannot be searched. A command that
// erases also gets one if no shop has any, because its tombstone belongs in the customer's shop. The
// error's hint repeats the command line with --node added. The check modifies no data.
func checkOtherShops(
	ctx context.Context, t *cli.Terminal, flag localnode.Flag, id, command string, erases bool,
) error {
	shops, err := flag.LocalShops()
	if err != nil || len(shops) < 2 {
		return err
	}
	first := shops[0]
	own := searchShop(ctx, t, first.Flag, id)
	var findings, commands []string
	elsewhere := false // true if a shop other than the first has data for the id
	for _, shop := range shops[1:] {
		switch found := searchShop(ctx, t, shop.Flag, id); {
		case ctx.Err() != nil:
			return ctx.Err()
		case found.found != "":
			findings = append(findings, fmt.Sprintf("shop %s holds %s for this id", shop.Name, found.found))
			commands, elsewhere = append(commands, command+" "+shop.Option), true
		case found.err != nil:
			findings = append(findings,
				fmt.Sprintf("shop %s cannot be searched: %v", shop.Name, found.err))
		// This shop has rows that were stored without their customer id. If the first shop has no
		// data for the customer, these rows may be the customer's, so report them.
		case found.ownerless && own.found == "":
			findings = append(findings, fmt.Sprintf("shop %s has rows without a customer id, which may "+
				"belong to this customer", shop.Name))
			commands = append(commands, command+" "+shop.Option)
		}
	}
	if findings == nil && erases && own.found == "" && own.err == nil {
		return usererr.WithHint(errors.New("no shop holds data for this id"),
			"check the id; to block the customer's earlier rows at a shop, run "+command+" --node NAME")
	}
	if findings == nil {
		return nil
	}
	if own.found != "" {
		findings = append(findings, fmt.Sprintf("shop %s also holds %s", first.Name, own.found))
	}
	if own.found != "" || !elsewhere {
		commands = slices.Insert(commands, 0, command+" "+first.Option)
	}
	return usererr.WithHint(errors.New(strings.Join(findings, "; ")),
		"the same id may belong to a different customer in each shop, so specify the shop:\n  "+
			strings.Join(commands, "\n  "))
}

// shopSearchResult is the result of searching a shop for an id.
type shopSearchResult struct {
	found     string // description of the matches; empty if there are none
	ownerless bool   // the shop has rows that a search by customer id cannot find
	err       error  // why the search was incomplete
}

func searchShop(
	ctx context.Context, t *cli.Terminal, shop localnode.Flag, id string,
) shopSearchResult {
	if hasNoRows(shop) {
		return shopSearchResult{}
	}
	var o *store.Owned
	_, err := shop.WithNode(ctx, t, "searching all tables", func(h *node.Controller) (err error) {
		o, err = h.ShowOwner(ctx, id)
		return err
	})
	if err != nil {
		return shopSearchResult{err: err}
	}
	var parts []string
	if o.Count() > 0 {
		parts = append(parts, format.Count(o.Count(), "row"))
	}
	predictions := 0
	for _, model := range o.Predictions {
		predictions += model.Count
	}
	if predictions > 0 {
		parts = append(parts, format.Count(predictions, "stored prediction"))
	}
	if len(o.Ambiguous) > 0 {
		parts = append(parts, "rows under an ambiguous spelling")
	}
	ownerless := len(o.Unowned)+len(o.Colliding)+len(o.AsGuest) > 0 ||
		slices.ContainsFunc(o.Tables, func(r store.OwnedRows) bool { return r.Ownerless > 0 })
	return shopSearchResult{strings.Join(parts, " and "), ownerless, o.Err()}
}

// hasNoRows reports whether a shop was never started, or has left the federation and destroyed its
// rows.
func hasNoRows(shop localnode.Flag) bool {
	file, err := shop.ReadConfig()
	if err == nil {
		_, err = os.Stat(file.Dir)
	}
	if err != nil {
		return errors.Is(err, os.ErrNotExist)
	}
	// An error is ignored here, because it is reported later, when the node's data is opened.
	left, _ := node.HasLeft(file.Dir)
	return left != nil && left.Finished && !left.KeepRows
}
