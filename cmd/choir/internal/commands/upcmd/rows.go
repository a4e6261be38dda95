package upcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/tableimport"
	"choir.example/internal/encoder/vectors"
	"choir.example/internal/format"
	"choir.example/model/data"
	"choir.example/node/store"
)

// importRows gives each node the schema and its shop's file, as far as it has not had them. A
// refusal ends the first start, because the first model should know all shops. Later it is a
// warning, because the other shops must go on serving.
func (ch *chain) importRows(ctx context.Context) error {
	var refused []string
	for _, s := range ch.shops {
		err := ch.load(ctx, s)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			refused = append(refused, s.Name)
			ch.warn(fmt.Errorf("shop %s: %w", s.Name, err))
		}
	}
	if len(refused) > 0 && ch.done.Job.Name == "" {
		return cli.WithHint(fmt.Errorf("no rows of %s", strings.Join(refused, ", ")),
			"mend the file or the shop's line in "+ch.folder.Path(shopsfile.Name)+", where flags go "+
				"under read, as in read: {skip_bad: 10}; then run the same command again")
	}
	return nil
}

// warnOfHashes names the running nodes with rows that the job's encoder cannot read.
func (ch *chain) warnOfHashes() {
	if !vectors.Needed(ch.schema) {
		return
	}
	for _, s := range ch.shops {
		status, _ := s.node.Status() // an error is about other fields
		if status == nil {
			continue
		}
		for _, texts := range status.Texts {
			if texts.Table != ch.schema.Name || texts.HashedRows == 0 {
				continue
			}
			err := fmt.Errorf("node %s has only hashes of %s in %s, which the encoder cannot read",
				s.Name, strings.Join(texts.HashedColumns, ", "), format.Count(texts.HashedRows, "row"))
			ch.warn(cli.WithHint(err, fmt.Sprintf("import their files again, in %s: choir data import "+
				"--node %s FILE", cli.ShellWord(ch.dir()), s.Name)))
		}
	}
}

// load brings one shop's table up to date.
func (ch *chain) load(ctx context.Context, s *shop) error {
	had := ch.done.Shops[s.Name]
	if !slices.ContainsFunc(s.tables, func(t store.Table) bool { return t.Name == ch.schema.Name }) {
		if len(s.tables) > 0 && tableimport.RowsIn(s.tables[0]) > 0 {
			return cli.WithHint(fmt.Errorf("its table is %s, and the schema's name is %s",
				s.tables[0].Name, ch.schema.Name), fmt.Sprintf("write name: %s in %s; choir data "+
				"import --schema makes a second table", s.tables[0].Name, ch.job.SchemaFile))
		}
		had = loaded{}
	}
	schema, err := digestOf(ch.job.SchemaFile)
	if err != nil {
		return err
	}
	flag := localnode.Flag{Config: ch.folder.NodeConfig(s.Name)}
	if had.Schema != schema {
		if err := setSchema(ctx, ch.t, flag, ch.job.SchemaFile, nil); err != nil {
			return fmt.Errorf("its table does not take %s: %w", ch.job.SchemaFile, err)
		}
		if had.Schema != "" {
			ch.say("node %s has the edited schema", s.Name)
		}
		had.Schema = schema
		if err := ch.noteLoaded(s, had); err != nil {
			return err
		}
	}
	rows, err := digestOf(s.File)
	switch {
	case errors.Is(err, os.ErrNotExist) && had.Rows != "":
		ch.say("node %s keeps its rows; %s is gone", s.Name, s.File)
		return nil
	case err != nil:
		return cli.FileError("its file", err)
	case rows == had.Rows && s.Read == had.Read:
		return nil
	}
	if err := ch.importFile(ctx, s, flag, had.optionsFor(rows, s.Read)); err != nil {
		return err
	}
	had.Rows, had.Read = rows, s.Read
	return ch.noteLoaded(s, had)
}

// optionsFor returns how to read the file with the digest rows. as_is vouches for one file, so it
// must not switch off the checks of all later exports.
func (had loaded) optionsFor(rows string, read data.Options) data.Options {
	read.AsIs = read.AsIs && (!had.Read.AsIs || rows == had.Rows)
	return read
}

func (ch *chain) noteLoaded(s *shop, now loaded) error {
	ch.done.Shops[s.Name] = now
	return ch.saveProgress()
}

func (ch *chain) importFile(
	ctx context.Context, s *shop, flag localnode.Flag, read data.Options,
) error {
	c := tableimport.Command{Flag: flag, File: s.File, Format: read.Format,
		Flags: rowsfile.FlagsFor(read), RefuseOverlap: true}
	c.Table = ch.schema.Name
	err := c.Run(ctx, talking(ch.t))
	if errors.Is(err, store.ErrOverlap) {
		return cli.WithHint(err, fmt.Sprintf("nothing was imported, because without a key those rows "+
			"would count twice. If the file replaces an earlier one, find that with choir data list "+
			"--node %s, and run choir data delete --node %[1]s ID and choir data import --node %[1]s FILE",
			s.Name))
	}
	return err
}

// talking returns a terminal on which a command's results are messages.
func talking(t *cli.Terminal) *cli.Terminal {
	talk := *t
	talk.Out = t.Err
	return &talk
}

// setSchema gives a node's table the schema in a file, as an import does. A table that has no rows
// also gets the spelling, unless that is nil.
func setSchema(
	ctx context.Context, t *cli.Terminal, flag localnode.Flag, path string, spelling *data.Dialect,
) (err error) {
	h, done, err := flag.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	table, schema, err := tableimport.TableFlag{}.SchemaOf(ctx, t, h, path, true)
	if err != nil || spelling == nil {
		return err
	}
	tables, err := h.Tables(ctx)
	for _, held := range tables {
		if held.Name == schema.Name && tableimport.RowsIn(held) == 0 {
			return table.SetDialect(ctx, *spelling)
		}
	}
	return err
}
