package simulatecmd

import (
	"fmt"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/experimentfile"
	"choir.example/internal/config/yamlfile"
	"choir.example/simulate"
)

// showCommand is `choir simulate show`.
type showCommand struct {
	cli.OutputFlag
	Name string `arg:"" help:"A name that choir simulate list shows."`
}

// Help is the text of --help.
func (showCommand) Help() string {
	return `Prints a built-in experiment as a YAML file for choir simulate run. Keys that are left out have
their default values, which docs/reference/experiments.md lists. With -o json it prints the same as one object.

Example: choir simulate show quick > mine.yaml`
}

// Run prints.
func (c *showCommand) Run(t *cli.Terminal) error {
	b, ok := simulate.BuiltinNamed(c.Name)
	if !ok {
		return experimentfile.UnknownName(c.Name)
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, b.Experiment)
	}
	text, err := yamlfile.Encode(b.Experiment)
	if err != nil {
		return err
	}
	for _, e := range b.Expected {
		fmt.Fprintf(t.Out, "# expected: %s\n", strings.TrimSpace(e.Text))
	}
	_, err = t.Out.Write(text)
	return err
}
