package simulatecmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/experimentfile"
	"choir.example/simulate"
)

// listCommand is `choir simulate list`.
type listCommand struct {
	cli.OutputFlag
	Names []string `arg:"" optional:"" name:"name" help:"List these experiments; * matches any letters. Default: a line for each group." placeholder:"NAME"`
}

// Help is the text of --help.
func (listCommand) Help() string {
	return `Each experiment names its source, and the figures that the source or an independent program found.
choir simulate run and reports show these figures beside choir's own.

With -o json it prints a list of objects with the keys name, source and expected. expected is a
list of objects with a text and the key metric, which is one of:
  accuracy   value is a share, after the rounds in rounds: their mean if there
             are several, the last round if there is no such key
  rounds_to  value is the first round that reached an accuracy
  claim      what the source says without a number for this task; no value
Objects with a value also have from, who found it, and, if it was reported, spread, the standard
deviation over seeds.

Example: choir simulate list 'robust-*-alie'`
}

// Run lists.
func (c *listCommand) Run(t *cli.Terminal) error {
	type listed struct {
		Name     string              `json:"name"`
		Source   string              `json:"source"`
		Expected []simulate.Expected `json:"expected"`
	}
	if len(c.Names) == 0 && !c.JSON() {
		return listGroups(t.Out)
	}
	var all []listed
	tab := cli.NewTable("NAME", "EXPECTED")
	wanted, err := c.selectedNames()
	if err != nil {
		return err
	}
	sources := []string{}
	for _, b := range simulate.Builtins() {
		if !slices.Contains(wanted, b.Name) {
			continue
		}
		all = append(all, listed{b.Name, b.Source, append([]simulate.Expected{}, b.Expected...)})
		first := ""
		if len(b.Expected) > 0 {
			first = b.Expected[0].Text
		}
		tab.Add(b.Name, first)
		if !slices.Contains(sources, b.Source) {
			sources = append(sources, b.Source)
		}
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, all)
	}
	if err := tab.Print(t.Out, "none"); err != nil {
		return err
	}
	_, err = fmt.Fprintf(t.Out, "\n%s\n", strings.Join(sources, "\n"))
	return err
}

// experimentGroups describes the groups of built-in experiments. The first word of an experiment's
// name is its group.
var experimentGroups = []struct{ first, about string }{
	{"quick", "a first example: web-shop sessions, takes a tenth of a second"},
	{"shoppers", "the same sessions with a node for each region, as in choir demo"},
	{"banking77", "questions to a bank, at twenty desks with different subjects"},
	{"next", "what customers of a gift shop buy next"},
	{"risk", "loans to small firms with a node for each state"},
	{"delivery", "minutes of taxi trips with a node for each zone of a city"},
	{"fmnist", "product images: numbers of nodes, epochs and rows in a batch (McMahan et al. 2017)"},
	{"mnist", "the same with handwritten digits"},
	{"niid", "nodes with different data (NIID-Bench, Li et al. 2022)"},
	{"fedprox", "nodes that do not finish in time (Li et al. 2020)"},
	{"reddi", "optimisers on the server (Reddi et al. 2021)"},
	{"bytes", "smaller updates"},
	{"robust", "malicious nodes, and rules against them"},
}

// listGroups prints a line for each group.
func listGroups(w io.Writer) error {
	names, datasets := map[string][]string{}, map[string][]string{}
	for _, b := range simulate.Builtins() {
		first, _, _ := strings.Cut(b.Name, "-")
		names[first] = append(names[first], b.Name)
		if name := cmp.Or(b.Data.Name, "shoppers"); !slices.Contains(datasets[first], name) {
			datasets[first] = append(datasets[first], name)
		}
	}
	tab := cli.NewTable("EXPERIMENTS", "COUNT", "DATA", "ABOUT")
	for _, g := range experimentGroups {
		all := names[g.first]
		name := all[0]
		if len(all) > 1 {
			name = g.first + "-*"
		}
		tab.Add(name, len(all), strings.Join(datasets[g.first], ", "), g.about)
	}
	if err := tab.Print(w, "none"); err != nil {
		return err
	}
	_, err := fmt.Fprintln(w,
		"\nchoir simulate list 'niid-*' lists a group with the figures of its sources. "+
			"The data sets shoppers,\n"+
			"loans, trips and fedprox-synthetic are built in; docs/reference/fleets.md says where to "+
			"get the files of the others.")
	return err
}

// selectedNames returns the names to list.
func (c *listCommand) selectedNames() ([]string, error) {
	all := experimentfile.BuiltinNames()
	if len(c.Names) == 0 {
		return all, nil
	}
	names, err := experimentfile.MatchNames(c.Names)
	for _, name := range names {
		if !slices.Contains(all, name) {
			return nil, experimentfile.UnknownName(name)
		}
	}
	return names, err
}
