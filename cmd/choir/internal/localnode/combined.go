package localnode

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/usererr"
)

// Combined returns shops.yaml if its shops share a combined file. It returns nil if --node, or
// else the name of file, means a shop with a file of its own. file may be empty.
func (n *Flag) Combined(file string) *shopsfile.File {
	n.selectableShops()
	folder, shops, _ := n.shops() // ReadConfig reports the error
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

// ChooseNodeBy is ChooseNode for inputs of the form KEY=VALUE. If one of them is the column that
// divides the combined file, its value chooses the shop.
func (n *Flag) ChooseNodeBy(t *cli.Terminal, inputs []string) error {
	if n.selectFromInputs(t, inputs) {
		return nil
	}
	return n.ChooseNode(t)
}

// RequireNodeBy is ChooseNodeBy for inputs that are to be stored. Among the shops of a combined
// file it takes no default, because nothing later would tell that the row is another shop's.
func (n *Flag) RequireNodeBy(t *cli.Terminal, inputs []string) error {
	if n.selectFromInputs(t, inputs) {
		return nil
	}
	shops, listed := n.selectableShops(), n.Combined("")
	if shops == nil || listed == nil {
		return n.ChooseNode(t)
	}
	return usererr.Usage(fmt.Sprintf("no input gives a %s that %s lists, so the node is unknown",
		listed.Column(), shopsfile.Name), "add --node NAME; the shops are "+namesOf(shops))
}

// selectFromInputs takes the shop that the inputs name, and reports whether there is one.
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
