package datacmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/format"
	"choir.example/node"
	"choir.example/node/store"
)

// checkOtherShops returns an error if --node was left out in the folder of choir up, and a shop
// other than the first holds the id or cannot be searched. An id may mean another customer in each
// shop, so only the user can choose. command is what the hint repeats with --node. It changes
// nothing.
func checkOtherShops(
	ctx context.Context, t *cli.Terminal, first localnode.Flag, id, command string,
) error {
	others, err := first.OtherShops()
	if err != nil {
		return err
	}
	var findings, commands []string
	for _, shop := range others {
		held, err := holdings(ctx, t, shop, id)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case held != "":
			findings = append(findings, fmt.Sprintf("shop %s holds %s of this id", shop.Node, held))
			commands = append(commands, command+" --node "+shop.Node)
		case err != nil:
			findings = append(findings, fmt.Sprintf("shop %s cannot be searched: %v", shop.Node, err))
		}
	}
	if findings == nil {
		return nil
	}
	if held, _ := holdings(ctx, t, first, id); held != "" || commands == nil {
		commands = append([]string{command + " --node " + first.Node}, commands...)
		if held != "" {
			findings = append(findings, fmt.Sprintf("shop %s also holds %s", first.Node, held))
		}
	}
	return cli.WithHint(errors.New(strings.Join(findings, "; ")),
		"the same id may be another customer in another shop, so name the shop:\n  "+
			strings.Join(commands, "\n  "))
}

// holdings describes what a shop holds of an id; empty if nothing was found. The error says why
// not everything was searched.
func holdings(
	ctx context.Context, t *cli.Terminal, shop localnode.Flag, id string,
) (string, error) {
	if hasNoRows(shop) {
		return "", nil
	}
	var o *store.Owned
	_, err := shop.WithEraser(ctx, t, "searching all tables", func(h localnode.Eraser) (err error) {
		o, err = h.ShowOwner(ctx, id)
		return err
	})
	if err != nil {
		return "", err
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
		parts = append(parts, format.Count(predictions, "remembered prediction"))
	}
	return strings.Join(parts, " and "), o.Err()
}

// hasNoRows reports whether a shop was never started, or has left and destroyed its rows.
func hasNoRows(shop localnode.Flag) bool {
	file, err := shop.ReadConfig()
	if err == nil {
		_, err = os.Stat(file.Dir)
	}
	if err != nil {
		return errors.Is(err, os.ErrNotExist)
	}
	left, _ := node.HasLeft(file.Dir) // opening the node reports the error
	return left != nil && left.Finished && !left.KeepRows
}
