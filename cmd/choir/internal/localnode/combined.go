package localnode

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/usererr"
)

// Combined returns the contents of shops.yaml if the shops share one data file, and nil otherwise.
// It also returns nil if the selected shop has a file of its own. The shop is selected by --node.
// Without that flag, it is inferred from the file name in the file argument, which may be empty.
func (n *Flag) Combined(file string) *shopsfile.File {
	n.selectableShops()
	folder, shops, _ := n.shops() // ReadConfig reports the error later
	if shops == nil {
		return nil
	}
	chosen := n.Node
	if chosen == "" && file != "" {
		chosen = shopOf(file, shops)
	}
	at := slices.IndexFunc(shops, func(s shopsfile.Shop) bool {
		return strings.EqualFold(s.Name, chosen)
	})
	listed, err := shopsfile.ReadFile(string(folder))
	if err != nil || listed.Column() == "" || chosen != "" && (at < 0 || shops[at].Rows == nil) {
		return nil
	}
	return &listed
}

// ChooseNodeBy is like ChooseNode, but first looks at inputs of the form KEY=VALUE. When the shops
// share one data file, a column of that file assigns each row to a shop. If an input sets that
// column, its value selects the shop.
func (n *Flag) ChooseNodeBy(t *cli.Terminal, inputs []string) error {
	if n.selectFromInputs(t, inputs) {
		return nil
	}
	return n.ChooseNode(t)
}

// RequireNodeBy is like ChooseNodeBy, but for inputs that will be stored. If the shops share a
// combined file, it returns an error instead of defaulting to the first shop, because a row stored
// at the wrong shop could not be detected later.
func (n *Flag) RequireNodeBy(t *cli.Terminal, inputs []string) error {
	if n.selectFromInputs(t, inputs) {
		return nil
	}
	shops, listed := n.selectableShops(), n.Combined("")
	if shops == nil || listed == nil {
		return n.ChooseNode(t)
	}
	return usererr.Usage(fmt.Sprintf("cannot choose a node: the inputs must set %s to one of the "+
		"values listed in %s",
		listed.Column(), shopsfile.Name), "add --node NAME; the shops are "+namesOf(shops))
}

// selectFromInputs selects the shop that the inputs identify, and reports whether it found one.
func (n *Flag) selectFromInputs(t *cli.Terminal, inputs []string) bool {
	for _, s := range n.selectableShops() {
		names := func(input string) bool {
			key, value, _ := strings.Cut(input, "=")
			return strings.EqualFold(key, s.Rows.Column) && slices.Contains(s.Rows.Values, value)
		}
		if s.Rows != nil && slices.ContainsFunc(inputs, names) {
			n.selectShop(t, s.Name)
			return true
		}
	}
	return false
}
