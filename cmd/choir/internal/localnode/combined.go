package localnode

import (
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/shopsfile"
)

// Combined returns shops.yaml if its shops share a combined file. It returns nil if --node, or
// else the name of file, means a shop with a file of its own. file may be empty.
func (n *Flag) Combined(file string) *shopsfile.File {
	n.open()
	folder, shops, _ := n.shops() // ReadConfig reports the error
	if shops == nil {
		return nil
	}
	meant := n.Node
	if meant == "" && file != "" {
		meant = shopOf(file, shops)
	}
	at := slices.IndexFunc(shops, func(s shopsfile.Shop) bool {
		return strings.EqualFold(s.Name, meant)
	})
	listed, err := shopsfile.ReadFile(string(folder))
	if err != nil || listed.Column() == "" || meant != "" && (at < 0 || shops[at].Rows == nil) {
		return nil
	}
	return &listed
}

// ChooseNodeBy is ChooseNode for inputs of the form KEY=VALUE. If one of them is the column that
// divides the combined file, its value chooses the shop.
func (n *Flag) ChooseNodeBy(t *cli.Terminal, inputs []string) error {
	for _, s := range n.open() {
		names := func(input string) bool {
			key, value, _ := strings.Cut(input, "=")
			return strings.EqualFold(key, s.Rows.Column) && slices.Contains(s.Rows.Values, value)
		}
		if s.Rows != nil && slices.ContainsFunc(inputs, names) {
			n.take(t, s.Name)
			return nil
		}
	}
	return n.ChooseNode(t)
}
