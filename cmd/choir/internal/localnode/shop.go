package localnode

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// ChooseNode settles which shop a command in the folder of choir up is about. Where that is open,
// it takes the first, and says so.
func (n *Flag) ChooseNode(t *cli.Terminal) error {
	if shops := n.selectableShops(); shops != nil {
		n.selectShop(t, shops[0].Name)
		n.defaulted = true
		n.warnIfLeft(t)
	}
	return nil
}

func (n Flag) warnIfLeft(t *cli.Terminal) {
	file, err := n.ReadConfig()
	if err != nil { // the command reports that, if it needs the node
		return
	}
	if left, _ := node.HasLeft(file.Dir); left != nil && left.Finished {
		fmt.Fprintf(t.Err, "choir: warning: node %s has left the federation; add --node NAME, or "+
			"remove it from %s\n", n.Node, shopsfile.Name)
	}
}

// LocalShop is a node in the folder of choir up.
type LocalShop struct {
	Flag
	Name   string
	Option string // the flag that selects it, with its value
}

// LocalShops returns the folder's nodes if no flag has chosen one, the default first. They include
// nodes that shops.yaml no longer lists, because those keep their rows.
func (n Flag) LocalShops() (all []LocalShop, err error) {
	if n.Node != "" && !n.defaulted {
		return nil, nil
	}
	folder, shops, err := n.shops()
	if len(shops) == 0 {
		return nil, err
	}
	for _, s := range shops {
		all = append(all,
			LocalShop{Flag{ContextFlag: n.ContextFlag, Node: s.Name}, s.Name, "--node " + s.Name})
	}
	configs, _ := fs.Glob(os.DirFS(folder.Path("nodes")), "*.yaml") // the pattern is well-formed
	for _, config := range configs {
		name := strings.TrimSuffix(config, ".yaml")
		if !slices.ContainsFunc(shops, func(s shopsfile.Shop) bool { return s.Name == name }) {
			path := folder.NodeConfig(name)
			all = append(all, LocalShop{Flag{ContextFlag: n.ContextFlag, Config: path}, name,
				"--config " + cli.ShellQuote(path)})
		}
	}
	return all, nil
}

// ChooseNodeFor is ChooseNode for a file that is to be stored. Its name must say whose it is,
// because nothing later would tell rows in the wrong shop from that shop's own.
func (n *Flag) ChooseNodeFor(t *cli.Terminal, file string) error {
	shops := n.selectableShops()
	if shops == nil {
		return nil
	}
	shop := shopOf(file, shops)
	if shop == "" {
		return usererr.Usage(fmt.Sprintf("the name %q does not say whose rows these are",
			filepath.Base(file)), "add --node NAME; the shops are "+namesOf(shops))
	}
	n.selectShop(t, shop)
	return nil
}

// selectableShops returns the shops if there are several, and no flag has chosen. It writes the
// shop's name in place of another one that --node has.
func (n *Flag) selectableShops() []shopsfile.Shop {
	_, shops, _ := n.shops() // ReadConfig reports the error, if the command needs a node
	is := func(name string) bool { return strings.EqualFold(name, n.Node) }
	if n.Node != "" && !slices.ContainsFunc(shops, func(s shopsfile.Shop) bool { return is(s.Name) }) {
		if at := slices.IndexFunc(shops,
			func(s shopsfile.Shop) bool { return is(fileStem(s)) }); at >= 0 {
			n.Node = shops[at].Name
		} else {
			n.Node = names.Resolve(n.Node)
		}
	}
	if n.Node != "" || len(shops) < 2 {
		return nil
	}
	return shops
}

func (n *Flag) selectShop(t *cli.Terminal, shop string) {
	n.Node = shop
	fmt.Fprintf(t.Err, "choir: node %s; --node NAME picks another\n", shop)
}

// fileStem is the name of a shop's file without its extensions. It may have letters that the name
// of a node cannot have. For a shop in a combined file it is the shop's first value.
func fileStem(s shopsfile.Shop) string {
	if s.Rows != nil {
		return s.Rows.Values[0]
	}
	name, _, _ := strings.Cut(filepath.Base(s.File), ".")
	return name
}

func namesOf(shops []shopsfile.Shop) string {
	var names []string
	for _, s := range shops {
		names = append(names, s.Name)
	}
	return strings.Join(names, ", ")
}

// Shop returns the chosen shop. It reports false outside a folder of choir up, and after an error,
// which ReadConfig returns.
func (n Flag) Shop() (shopsfile.Shop, bool) {
	_, shops, _ := n.shops()
	for _, s := range shops {
		if n.Node == "" || strings.EqualFold(s.Name, n.Node) {
			return s, true
		}
	}
	return shopsfile.Shop{}, false
}

// shopConfig returns the configuration of the chosen shop, or "" outside a folder of choir up.
func (n Flag) shopConfig() (string, error) {
	folder, shops, err := n.shops()
	switch {
	case err != nil || len(shops) == 0:
		return "", err
	case n.Node == "":
		return folder.NodeConfig(shops[0].Name), nil
	}
	for _, s := range shops {
		if strings.EqualFold(s.Name, n.Node) {
			return folder.NodeConfig(s.Name), nil
		}
	}
	return "", usererr.Usage(fmt.Sprintf("no node of %s is called %q", folder, n.Node),
		"it has "+namesOf(shops)+"; for a node on another machine, run the command there")
}

// shops returns the shops among which --node chooses. It returns none if --config has chosen.
func (n Flag) shops() (upfolder.Folder, []shopsfile.Shop, error) {
	switch {
	case n.Node == "" && n.Config != "":
		return "", nil, nil
	case n.Config != "" && n.Config != os.Getenv("CHOIR_NODE"): // a flag beats the environment
		return "", nil, usererr.Usage("--node and --config cannot be used together", "give one of them")
	}
	context, err := n.Dir()
	if err == nil {
		context, err = filepath.Abs(context)
	}
	if err != nil {
		return "", nil, err
	}
	folder := upfolder.Folder(filepath.Dir(context))
	switch {
	case folder.Started() && folder.Context() == context:
		shops, err := shopsfile.Read(string(folder))
		return folder, shops, err
	case n.Node != "":
		return "", nil, usererr.Usage("--node picks a shop in the folder of choir up, and the context "+
			context+" is in none", "change to that folder, or give the node's --config FILE")
	}
	return "", nil, nil
}

// shopOf returns the shop that a file is listed for, or else named after; "" if that is not clear.
func shopOf(file string, shops []shopsfile.Shop) string {
	if info, err := os.Stat(file); err == nil {
		for _, s := range shops {
			if shopInfo, err := os.Stat(s.File); err == nil && os.SameFile(info, shopInfo) && s.Rows == nil {
				return s.Name
			}
		}
	}
	named := shopsInFileName(file, shops, func(s shopsfile.Shop) string { return s.Name })
	if len(named) == 0 {
		named = shopsInFileName(file, shops, fileStem)
	}
	if len(named) != 1 {
		return ""
	}
	return named[0]
}

// shopsInFileName returns the shops whose word a file's name has, other than as a part of
// another's.
func shopsInFileName(
	file string, shops []shopsfile.Shop, word func(shopsfile.Shop) string,
) []string {
	found := slices.DeleteFunc(slices.Clone(shops), func(s shopsfile.Shop) bool {
		return word(s) == "" || !fileNameHasShop(filepath.Base(file), word(s))
	})
	var names []string
	for _, s := range found {
		hasIt := func(other shopsfile.Shop) bool {
			return len(word(other)) > len(word(s)) && fileNameHasShop(word(other), word(s))
		}
		if !slices.ContainsFunc(found, hasIt) {
			names = append(names, s.Name)
		}
	}
	return names
}

// fileNameHasShop reports whether a file's name has a shop's name as a word: south2.csv has south,
// but southwest.csv does not, and shop12.csv does not have shop1.
func fileNameHasShop(file, shop string) bool {
	after := `\pL`
	if last := shop[len(shop)-1]; '0' <= last && last <= '9' {
		after = `\d`
	}
	word := strings.NewReplacer("-", "[-_ ]", "_", "[-_ ]").Replace(regexp.QuoteMeta(shop))
	return regexp.MustCompile(`(?i)(^|[^\pL\d])` + word + `([^` + after + `]|$)`).MatchString(file)
}
