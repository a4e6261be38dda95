package localnode

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/internal/config/setting"
	"choir.example/internal/usererr"
)

// RowFilter selects a node's rows in a combined file, like a shop's "rows" key in shops.yaml.
type RowFilter struct {
	Column string   `yaml:"column"` // the column that names the shop
	Values []string `yaml:"values"` // this shop's values in that column
}

func (r *RowFilter) check() error {
	if r != nil && (r.Column == "" || len(r.Values) == 0) {
		return setting.Errorf("Rows", " needs a column and values, as in {column: shop, values: [North]}")
	}
	return nil
}

// OwnRows returns the node's filter from shops.yaml, or else the one in its own configuration. It
// finds shops.yaml from the configuration's path, so it also works for a shop selected by --config.
func (f File) OwnRows() (*RowFilter, error) {
	path, err := filepath.Abs(f.path)
	folder := upfolder.Folder(filepath.Dir(filepath.Dir(path)))
	if err != nil || folder.NodeConfig(f.Name) != path || !folder.Started() {
		return f.Rows, err
	}
	shops, err := shopsfile.Read(string(folder))
	for _, s := range shops {
		if s.Name == f.Name && s.Rows != nil {
			return (*RowFilter)(s.Rows), nil
		}
	}
	return f.Rows, err
}

// Combined returns the contents of shops.yaml if the shops share one data file. It returns nil if
// they do not, or if the selected shop has its own data file. The selected shop is the one named by
// --node, or else the one inferred from the `file` argument. That argument may be empty.
func (n *Flag) Combined(file string) *shopsfile.File {
	n.selectableShops()
	// An error is ignored here, because the command gets it again when it reads the node's
	// configuration.
	folder, shops, _ := n.shops()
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

// ChooseNodeBy is like ChooseFirst, but first looks at inputs of the form KEY=VALUE. When the shops
// share one data file, a column of that file assigns each row to a shop. If an input sets that
// column, its value selects the shop.
func (n *Flag) ChooseNodeBy(t *cli.Terminal, inputs []string) error {
	if n.selectFromInputs(t, inputs) {
		return nil
	}
	return n.ChooseFirst(t)
}

// RequireNodeBy selects the shop that will store a row given as KEY=VALUE inputs. Among several
// shops, a flag must select one, unless they share a data file and the inputs set the column that
// assigns its rows.
func (n *Flag) RequireNodeBy(t *cli.Terminal, inputs []string) error {
	if n.selectFromInputs(t, inputs) {
		return nil
	}
	shops := n.selectableShops()
	if shops == nil {
		return nil
	}
	listed := n.Combined("")
	if len(inputs) == 0 || listed == nil {
		return usererr.Usage("cannot choose a node: a prediction's id does not identify its node",
			"add --node NAME for the shop that the outcome belongs to; the shops are "+namesOf(shops))
	}
	return errNoShop(fmt.Sprintf("cannot choose a node: the inputs must set %s to one of the "+
		"values listed in %s", listed.Column(), shopsfile.Name), shops)
}

// selectFromInputs looks for a KEY=VALUE input whose column assigns rows to shops, and selects the
// shop that has this value. It reports whether it selected a shop.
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
