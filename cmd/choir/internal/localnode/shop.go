package localnode

import (
	"errors"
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
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// ChooseNode runs before every command that embeds Flag. In a choir up directory with several shops,
// it requires a flag that selects one, because a change at the wrong shop may never be noticed.
func (n *Flag) ChooseNode(*cli.Terminal) error {
	if shops := n.selectableShops(); shops != nil {
		return errNoShop("this directory has several shops", shops)
	}
	return nil
}

func errNoShop(cause string, shops []shopsfile.Shop) error {
	return usererr.Usage(cause, "add --node NAME; the shops are "+namesOf(shops))
}

// ChooseFirst is ChooseNode for a command that only reads. If there are several shops and no flag
// selects one, it selects the first, and prints a note.
func (n *Flag) ChooseFirst(t *cli.Terminal) error {
	if shops := n.selectableShops(); shops != nil {
		n.selectShop(t, shops[0].Name)
		n.defaulted = true
		n.warnIfLeft(t)
	}
	return nil
}

// NeedsShopRows reports whether a model's predictions depend on the rows that a node stores.
func NeedsShopRows(s *schemas.Schema) bool {
	return s.History != nil || schemas.PurchaseHistory(s) != nil || s.Problem() == schemas.Events
}

// RequireChosenNode returns the error for a model that NeedsShopRows, if ChooseFirst has fallen
// back on the first of several shops.
func (n Flag) RequireChosenNode() error {
	if !n.defaulted {
		return nil
	}
	_, shops, _ := n.shops() // ChooseFirst has read them
	return errNoShop("the model reads a shop's stored rows, but the inputs select no shop", shops)
}

func (n Flag) warnIfLeft(t *cli.Terminal) {
	file, err := n.ReadConfig()
	// Print no warning if the configuration cannot be read. The command reports that error itself
	// if it needs the node.
	if err != nil {
		return
	}
	if left, _ := node.HasLeft(file.Dir); left != nil && left.Finished {
		fmt.Fprintf(t.Err, "choir: warning: node %s has left the federation; select another with "+
			"--node NAME, or remove the shop from %s\n", n.Node, shopsfile.Name)
	}
}

// LocalShop is a node in a choir up directory.
type LocalShop struct {
	Flag
	Name   string
	Option string // the flag and value that select this node
}

// LocalShops returns all nodes of the choir up directory, with the default node first. It returns
// nil if a flag has selected a node. The result includes nodes that shops.yaml no longer lists,
// because they still hold rows.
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
	// Glob fails only for a malformed pattern.
	configs, _ := fs.Glob(os.DirFS(folder.Path("nodes")), "*.yaml")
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

// HasSeveralShops reports whether the node is one of several in a choir up directory.
func (n Flag) HasSeveralShops() bool {
	_, shops, _ := n.shops() // the command reports the error when it reads its configuration
	return len(shops) > 1
}

// ServingShops returns the shops that have neither moved nor left, if there are several shops and no
// flag has selected one.
func (n *Flag) ServingShops() (all []LocalShop) {
	for _, s := range n.selectableShops() {
		own := Flag{ContextFlag: n.ContextFlag, Node: s.Name}
		if file, err := own.ReadConfig(); err == nil {
			if left, _ := node.HasLeft(file.Dir); left != nil && left.Finished {
				continue
			}
		}
		if own.MovedTo() == "" {
			all = append(all, LocalShop{own, s.Name, "--node " + s.Name})
		}
	}
	return all
}

// ChooseNodeFor is like ChooseNode, but the name of the file that will be imported may identify the
// shop.
func (n *Flag) ChooseNodeFor(t *cli.Terminal, file string) error {
	shops := n.selectableShops()
	if shops == nil {
		return nil
	}
	shop := shopOf(file, shops)
	if shop == "" {
		return errNoShop(fmt.Sprintf("cannot tell from the file name %q which shop these rows "+
			"belong to", filepath.Base(file)), shops)
	}
	n.selectShop(t, shop)
	return nil
}

// selectableShops returns the shops if there are several and no flag has selected one. Otherwise it
// returns nil.
//
// As a side effect, it resolves an alias in n.Node to the node's real name. An alias can be the
// name of a shop's file, for example.
func (n *Flag) selectableShops() []shopsfile.Shop {
	// The error can be ignored here, because it occurs again when a command reads the node's
	// configuration.
	_, shops, _ := n.shops()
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
	fmt.Fprintf(t.Err, "choir: using node %s; select another with --node NAME\n", shop)
}

// fileStem returns the name of a shop's data file without extensions. If several shops share one
// file, each selects its rows with a filter, and fileStem returns the first value in that filter.
// The result may contain characters that are not allowed in node names.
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

// Shop returns the selected shop. It returns false outside a `choir up` directory. It also returns
// false on an error; call ReadConfig to get that error.
func (n Flag) Shop() (shopsfile.Shop, bool) {
	_, shops, _ := n.shops()
	for _, s := range shops {
		if n.Node == "" || strings.EqualFold(s.Name, n.Node) {
			return s, true
		}
	}
	return shopsfile.Shop{}, false
}

// shopConfig returns the path of the selected shop's node configuration, or "" outside a choir up
// directory. If the directory has no shops, it selects the node with which the user has joined.
func (n Flag) shopConfig() (string, error) {
	folder, shops, err := n.shops()
	switch {
	case err != nil || folder == "":
		return "", err
	case len(shops) == 0:
		return n.joinedConfig(folder)
	case n.Node == "":
		return folder.NodeConfig(shops[0].Name), nil
	}
	for _, s := range shops {
		if strings.EqualFold(s.Name, n.Node) {
			return folder.NodeConfig(s.Name), nil
		}
	}
	return "", usererr.Usage(fmt.Sprintf("%s has no node named %q", folder, n.Node),
		"the nodes "+
			"here are "+namesOf(shops)+"; for a node on another machine, run the command on that machine")
}

// joinedConfig returns the node configuration that the directory's context names, or else the one
// that the user's default context names.
func (n Flag) joinedConfig(folder upfolder.Folder) (string, error) {
	contexts := []string{folder.Context()}
	if base, err := os.UserConfigDir(); err == nil && n.Context == "" {
		contexts = append(contexts, filepath.Join(base, "choir"))
	}
	for _, dir := range contexts {
		var known ContextFile
		err := yamlfile.Read(filepath.Join(dir, "node.yaml"), &known)
		if n.Node == "" && !errors.Is(err, os.ErrNotExist) {
			return known.Config, err
		}
	}
	return "", usererr.Usage(folder.Path(shopsfile.Name)+" lists no shops, so no node runs here",
		"run the command on a machine that has joined, or select a node with --config FILE")
}

// shops returns the choir up directory and the shops that --node can select, with the default shop
// first. It returns no shops if --config selects the node.
func (n Flag) shops() (upfolder.Folder, []shopsfile.Shop, error) {
	switch {
	case n.Node == "" && n.Config != "":
		return "", nil, nil
	// --node cannot be combined with --config. However, n.Config may also come from the environment
	// variable CHOIR_NODE, and --node overrides that variable.
	case n.Config != "" && n.Config != os.Getenv("CHOIR_NODE"):
		return "", nil, usererr.Usage("--node and --config cannot be used together",
			"use only one of them")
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
		return "", nil, usererr.Usage("--node selects a shop in a choir up directory, but the context "+
			context+" is not in such a directory",
			"change to the directory of choir up, or select the node with "+
				"--config FILE")
	}
	return "", nil, nil
}

// shopOf returns the name of the shop that a data file belongs to. It first looks for the file in
// shops.yaml, and then for a shop's name in the file name. It returns "" unless exactly one shop
// matches.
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

// shopsInFileName returns the names of the shops that a file name mentions. For each shop, it
// searches the file name for the text that the `word` callback returns. If one match is part of a
// longer match, such as "north" in "north-east", only the longer match counts.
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

// fileNameHasShop reports whether a file name contains a shop's name as a whole word. For example,
// south2.csv matches south, but southwest.csv does not, and shop12.csv does not match shop1.
func fileNameHasShop(file, shop string) bool {
	after := `\pL`
	if last := shop[len(shop)-1]; '0' <= last && last <= '9' {
		after = `\d`
	}
	word := strings.NewReplacer("-", "[-_ ]", "_", "[-_ ]").Replace(regexp.QuoteMeta(shop))
	return regexp.MustCompile(`(?i)(^|[^\pL\d])` + word + `([^` + after + `]|$)`).MatchString(file)
}
