package localnode

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/upfolder"
)

// ChooseNode settles which shop a command in the folder of choir up is about. Where that is open,
// it says which one it takes.
func (n *Flag) ChooseNode(t *cli.Terminal) { n.ChooseNodeFor(t, "") }

// ChooseNodeFor is ChooseNode for a file of rows, whose name may say whose they are.
func (n *Flag) ChooseNodeFor(t *cli.Terminal, file string) {
	_, shops, err := n.shops()
	if err != nil || n.Node != "" || len(shops) < 2 {
		return // ReadConfig reports the error, if the command needs a node
	}
	n.Node = shopOf(file, shops)
	fmt.Fprintf(t.Err, "choir: node %s; --node NAME picks another\n", n.Node)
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
	var names []string
	for _, s := range shops {
		if strings.EqualFold(s.Name, n.Node) {
			return folder.NodeConfig(s.Name), nil
		}
		names = append(names, s.Name)
	}
	return "", cli.Usage(fmt.Sprintf("no node of %s is called %q", folder, n.Node),
		"it has "+strings.Join(names, ", ")+"; for a node on another machine, run the command there")
}

// shops returns the shops among which --node chooses. It returns none if --config has chosen.
func (n Flag) shops() (upfolder.Folder, []shopsfile.Shop, error) {
	switch {
	case n.Node == "" && n.Config != "":
		return "", nil, nil
	case n.Config != "" && n.Config != os.Getenv("CHOIR_NODE"): // a flag beats the environment
		return "", nil, cli.Usage("--node and --config cannot be used together", "give one of them")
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
		return "", nil, cli.Usage("--node picks a shop in the folder of choir up, and the context "+
			context+" is in none", "change to that folder, or give the node's --config FILE")
	}
	return "", nil, nil
}

// shopOf returns the shop that a file is listed for, or else named after, or else the first one.
func shopOf(file string, shops []shopsfile.Shop) string {
	info, err := os.Stat(file)
	if err != nil {
		return shops[0].Name
	}
	listed := slices.IndexFunc(shops, func(s shopsfile.Shop) bool {
		its, err := os.Stat(s.File)
		return err == nil && os.SameFile(info, its)
	})
	if listed >= 0 {
		return shops[listed].Name
	}
	longest := ""
	for _, s := range shops {
		if len(s.Name) > len(longest) && mentions(filepath.Base(file), s.Name) {
			longest = s.Name
		}
	}
	if longest == "" {
		return shops[0].Name
	}
	return longest
}

// mentions reports whether a file's name has a shop's name as a word: south2.csv has south, but
// southwest.csv does not, and shop12.csv does not have shop1.
func mentions(file, shop string) bool {
	after := `\pL`
	if last := shop[len(shop)-1]; '0' <= last && last <= '9' {
		after = `\d`
	}
	word := strings.NewReplacer("-", "[-_ ]", "_", "[-_ ]").Replace(regexp.QuoteMeta(shop))
	return regexp.MustCompile(`(?i)(^|[^\pL\d])` + word + `([^` + after + `]|$)`).MatchString(file)
}
