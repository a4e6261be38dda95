package simulatecmd

import (
	"fmt"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/experimentfile"
	"choir.example/internal/config/yamlfile"
	"choir.example/simulate"
)

// showCommand implements `choir simulate show`.
type showCommand struct {
	cli.OutputFlag
	Name string `arg:"" help:"Name of a built-in experiment; see choir simulate list."`
}

// Help returns the detailed text for --help.
func (showCommand) Help() string {
	return `Prints a built-in experiment as a YAML file that you can edit and pass to choir simulate run.
Omitted keys have their default values; see docs/reference/experiments.md. With -o json, the command
prints the same settings as one JSON object.

Example: choir simulate show quick > mine.yaml`
}

// Run prints the experiment.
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
	_, err = cli.Data(t.Out).Write(text)
	return err
}
