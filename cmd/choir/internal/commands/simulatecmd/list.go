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

// listCommand implements `choir simulate list`.
type listCommand struct {
	cli.OutputFlag
	Names []string `arg:"" optional:"" name:"name" help:"Experiments to list; * is a wildcard. Default: one line for each group of experiments." placeholder:"NAME"`
}

// Help returns the detailed text for --help.
func (listCommand) Help() string {
	return `Each experiment cites its source and has reference results, either published by that source or
measured with an independent implementation. choir simulate run and the reports show the reference
results next to choir's own.

With -o json, the command prints a list of objects with the keys name, source and expected. expected
is a list of reference results. Each has a description in text, and one of these kinds in metric:

  accuracy   value is the accuracy (0 to 1), averaged over the rounds listed
             in rounds, or after the last round if that key is absent
  rounds_to  value is the first round that reached a target accuracy
  claim      a qualitative statement by the source; there is no value

Results with a value also have the key from (who measured it) and, if it was reported, spread (the
standard deviation over seeds).

Example: choir simulate list 'robust-*-alie'`
}

// Run lists the built-in experiments.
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

// experimentGroups describes the groups of built-in experiments. An experiment's group is the first
// word of its name.
var experimentGroups = []struct{ first, about string }{
	{"quick", "a first example on web-shop sessions; runs in 0.1 s"},
	{"shoppers", "web-shop sessions with one node per region, as in choir demo"},
	{"banking77", "customer questions to a bank, at 20 help desks with different topics"},
	{"next", "next-purchase recommendation for a gift shop"},
	{"risk", "small-business loans, with one node per state"},
	{"delivery", "taxi trip durations, with one node per city zone"},
	{"devices", "cross-device learning, with a few rows on each phone"},
	{"fmnist", "product images; varies nodes, epochs and batch size (McMahan et al. 2017)"},
	{"mnist", "like fmnist, but with handwritten digits"},
	{"niid", "non-IID data across nodes (NIID-Bench, Li et al. 2022)"},
	{"fedprox", "stragglers: nodes that do not finish in time (Li et al. 2020)"},
	{"reddi", "server-side optimisers (Reddi et al. 2021)"},
	{"bytes", "update compression"},
	{"robust", "Byzantine nodes and robust aggregation rules"},
}

// listGroups prints one line for each group of experiments.
func listGroups(w io.Writer) error {
	names, datasets := map[string][]string{}, map[string][]string{}
	for _, b := range simulate.Builtins() {
		first, _, _ := strings.Cut(b.Name, "-")
		names[first] = append(names[first], b.Name)
		if name := cmp.Or(b.Data.Name, "shoppers"); !slices.Contains(datasets[first], name) {
			datasets[first] = append(datasets[first], name)
		}
	}
	tab := cli.NewTable("EXPERIMENTS", "COUNT", "DATA", "DESCRIPTION")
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
		"\nTo list a group with its reference results, run choir simulate list 'niid-*'.\nThe data "+
			"sets shoppers, loans, trips and fedprox-synthetic are built in. To download the others,\nsee "+
			"docs/reference/data-sets.md.")
	return err
}

// selectedNames returns the names of the experiments that match the arguments, or all names if
// there are no arguments.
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
