// Package initcmd implements `choir init`, which prepares a directory for `choir up` from the draft
// schemas of parties that keep their rows.
package initcmd

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/internal/config/setting"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/merge"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
)

// Command implements `choir init`.
type Command struct {
	cli.OutputFlag
	Dir     string   `arg:"" help:"The directory to write. Its name becomes the name of the table, the job and the model."`
	Drafts  []string `arg:"" help:"The output of choir data schema --draft from each party, in files named after the parties."`
	Purpose string   `help:"Why the model is trained. Invitations and the audit log state it. Default: to predict the label." placeholder:"TEXT"`
	Parties int      `help:"How many parties must join before training starts. Default: the number of drafts." placeholder:"N"`
	Plain   bool     `help:"Do not use secure aggregation. The coordinators then see each party's updates."`
	Ignore  []string `help:"Leave out this column. Can be repeated." placeholder:"COLUMN" sep:"none"`
	Keep    []string `help:"Use this column although some drafts ignore it, or seem to have another name for it. Can be repeated." placeholder:"COLUMN" sep:"none"`
	History []string `help:"The entities whose earlier rows become inputs, such as customer,store+item,node, or none. Default: those of all drafts." placeholder:"ENTITY"`
	Horizon string   `help:"How far ahead to forecast: a number of steps, or a duration such as 7d. Default: the longest horizon of the drafts." placeholder:"N"`
	AsIs    bool     `help:"Merge drafts whose labels have no class in common, or of which only some list the false values."`
	Force   bool     `help:"Overwrite the files of an earlier choir init."`
}

// Help returns the detailed text for --help.
func (Command) Help() string {
	return `Starts a federation without collecting any rows. Each party drafts a schema from its own file and
sends only that draft. This command merges the drafts, and writes a directory for choir up.

The merged schema has the union of the drafts' lists and their widest ranges. The job trains the
default model once a day. With three or more parties, it uses secure aggregation. See
docs/how-to/parties.md.

Example: choir init returns north.yaml south.yaml west.yaml`
}

// maxPurposeBytes is the coordinators' limit on a job's purpose.
const maxPurposeBytes = 1024

// Run merges the drafts and writes the directory.
func (c *Command) Run(t *cli.Terminal) error {
	name, err := c.checkArguments()
	if err != nil {
		return err
	}
	drafts, err := c.readDrafts()
	if err != nil {
		return err
	}
	schema, warnings, err := merge.Drafts(drafts,
		merge.Options{Name: name, Ignore: c.Ignore, Keep: c.Keep, SameName: infer.SameName,
			History: c.History, Horizon: c.Horizon, AsIs: c.AsIs})
	if err != nil {
		return usererr.WithHint(fmt.Errorf("the drafts conflict:\n%w", err), "ask the parties for "+
			"corrected drafts, or leave out a column with --ignore COLUMN")
	}
	if err := rowsfile.CheckLabelListed(schema); err != nil {
		return err
	}
	schema.TestSplit = schema.Problem() != schemas.Texts // choir node compare cannot run a trainer
	schema.LogPredictions = schemas.CanLogPredictions(schema)
	j := jobPlan{schema: schema, parties: cmp.Or(c.Parties, len(drafts)), plain: c.Plain,
		purpose: cmp.Or(c.Purpose, "to predict "+schema.Label)}
	if j.masked() {
		warnings = append(warnings, c.sizeWarnings()...)
	}
	for _, warning := range warnings {
		fmt.Fprintln(t.Err, "warning:", format.OneLine(warning))
	}
	if err := c.write(schema, j); err != nil {
		return err
	}
	dir := cli.ShellQuote(c.Dir)
	return c.PrintResult(t, t.Out, map[string]any{"folder": c.Dir, "job": name, "parties": j.parties,
		"masked": j.masked(), "warnings": append([]string{}, warnings...)},
		"Merged %s into %s. Training starts when %d parties have joined.\n\n%s\n\n%sStart the "+
			"federation with an address that the parties can reach:\n  choir up %s --address HOST:PORT",
		format.Count(len(drafts), "draft"), filepath.Join(c.Dir, shopsfile.Schema), j.parties,
		j.describeProtection(), j.describeTrainer(dir), dir)
}

// checkArguments validates the command line, and returns the name of the job.
func (c *Command) checkArguments() (name string, err error) {
	dir, err := filepath.Abs(c.Dir)
	if err != nil {
		return "", err
	}
	switch {
	case slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(dir)):
		return "", usererr.Usage("the first argument must be the directory to write, not a draft",
			"choir init returns north.yaml south.yaml west.yaml")
	case cli.Exists(upfolder.Folder(dir).CoordinatorConfig()):
		return "", usererr.WithHint(fmt.Errorf("%s already contains a federation", c.Dir),
			"choose another directory; to change this one's schema, see docs/how-to/up.md#change-a-schema")
	case cmp.Or(c.Parties, len(c.Drafts)) < 2:
		return "", usererr.Usage("a federation needs at least two parties",
			"pass each party's draft, or say how many parties will join with --parties N")
	case len(c.Purpose) > maxPurposeBytes:
		return "", usererr.Usage(fmt.Sprintf("--purpose is longer than %d bytes", maxPurposeBytes), "")
	}
	return shopsfile.ModelName(filepath.Base(dir)), nil
}

func (c *Command) readDrafts() (drafts []merge.Source, err error) {
	for i, path := range c.Drafts {
		if slices.Contains(c.Drafts[:i], path) {
			return nil, usererr.Usage(path+" is given twice", "to expect more parties, pass --parties N")
		}
		s, err := rowsfile.ReadTableSchema(path)
		if err == nil {
			err = rowsfile.CheckMayLeave(path, nil)
		}
		if err != nil {
			return nil, usererr.WithHint(err, "each party creates its draft with: choir data schema "+
				"--draft FILE --label COLUMN > NAME.yaml")
		}
		for k := range s.Columns {
			column := &s.Columns[k]
			column.Encoder = encoderloader.RelativeTo(c.Dir, column.Encoder, filepath.Dir(path))
		}
		drafts = append(drafts, merge.Source{Name: path, Schema: s})
	}
	return drafts, nil
}

// partyNames returns the node names that the drafts' file names suggest. It returns none if they
// are not valid and distinct.
func (c *Command) partyNames() []string {
	parties := []string{}
	for _, path := range c.Drafts {
		stem, _, _ := strings.Cut(filepath.Base(path), ".")
		id := names.ID(stem)
		if setting.CheckName(id) != nil || slices.Contains(parties, names.Display(id)) {
			return []string{}
		}
		parties = append(parties, names.Display(id))
	}
	return parties
}

// write writes the directory's files. It changes nothing if one of them may not be overwritten.
func (c *Command) write(schema *schemas.Schema, j jobPlan) error {
	schemaText, err := rowsfile.SchemaText(schema)
	if err != nil {
		return err
	}
	parties, err := yamlfile.Inline(c.partyNames())
	if err != nil {
		return err
	}
	shops := "# No node runs on this machine. Add each party with choir invite.\nshops: []\n" +
		"parties: " + parties + "\n"
	out := rowsfile.NewOutput("", c.Dir, "", c.Force)
	files := []string{shopsfile.Schema, shopsfile.Job, shopsfile.Name}
	bodies := [][]byte{schemaText, j.file(), []byte(shops)}
	for _, step := range []func(string, []byte) error{out.CheckWrite, out.WriteIfChanged} {
		for i, name := range files {
			if err := step(name, bodies[i]); err != nil {
				return err
			}
		}
	}
	return nil
}
