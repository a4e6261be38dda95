package upcmd

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/tableimport"
	"choir.example/internal/data/dialects"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// invitedSchemaFile is the local copy of the invitation's schema. It is not called schema.yaml,
// because the user may already have a file of that name in the directory. The copies for further
// jobs have the job's name as a prefix.
const invitedSchemaFile = "invited-schema.yaml"

// importedFile lists the digests of the data files that choir join has imported. It is in the
// node's data directory.
const importedFile = "joined-files"

// fillTables applies the invitation's schemas if they have not been applied yet, and imports the
// data file.
func (c *JoinCommand) fillTables(ctx context.Context, m *member) error {
	flag := localnode.Flag{Config: m.configPath()}
	for i, j := range m.jobs() {
		if err := j.prepareSchema(); err != nil {
			return err
		}
		name := invitedSchemaFile
		if i > 0 {
			name = j.Job + "-" + name
		}
		path, pending := filepath.Join(m.dir, name), filepath.Join(m.dir, "pending-"+name)
		had, _ := os.ReadFile(path) // absent at first
		if string(had) == j.Schema {
			continue
		}
		if err := seal.WriteFile(pending, []byte(j.Schema)); err != nil {
			return err
		}
		err := setSchema(ctx, m.t, flag, pending, c.dialect(j.Dialect))
		if err != nil && had != nil && ctx.Err() == nil {
			// The node was invited again, and must reconnect even if its owner has changed the table.
			m.progress.printf("choir: warning: the table keeps its own schema, because that of job %s "+
				"cannot replace it\nhint: if the job needs a change, merge it with choir data schema "+
				"--accept --config %s", j.Job, cli.ShellQuote(m.configPath()))
			continue
		}
		if err != nil {
			return err
		}
		if err := osfile.Rename(pending, path); err != nil {
			return err
		}
	}
	if c.File == "" {
		return nil
	}
	imported, _ := os.ReadFile(filepath.Join(m.config.Dir, importedFile)) // absent at first
	err := c.importOnce(ctx, m, imported)
	if err != nil && imported != nil && ctx.Err() == nil {
		// The node has rows from an earlier start, so it must serve again.
		m.progress.printf("choir: warning: %s\nhint: import the file with choir data import",
			format.OneLine(err.Error()))
		return nil
	}
	return err
}

// importOnce imports the data file unless `imported` lists it. Importing it again would undo later
// changes to its rows.
func (c *JoinCommand) importOnce(ctx context.Context, m *member, imported []byte) error {
	if info, err := os.Stat(c.File); err != nil || !info.Mode().IsRegular() {
		return c.importFile(ctx, m, c.Flags) // a pipe can be read only once
	}
	digest, err := digestOf(c.File)
	if err != nil {
		return usererr.FileError("data file", err)
	}
	if strings.Contains(string(imported), digest) {
		m.progress.printf("%s was imported at an earlier start; to import it again, use choir data "+
			"import", c.File)
		return nil
	}
	flags := c.Flags
	if imported == nil && m.Dialect.String() == "" {
		flags = c.detectFormat(m)
	}
	if err := c.importFile(ctx, m, flags); err != nil {
		return err
	}
	return seal.WriteFile(filepath.Join(m.config.Dir, importedFile), append(imported, digest+"\n"...))
}

// detectFormat returns the user's format options together with those that a draft would detect.
func (c *JoinCommand) detectFormat(m *member) rowsfile.Flags {
	fitted, err := rowsfile.DraftShared(&cli.Terminal{Err: io.Discard},
		[]shopsfile.Shop{{File: c.File}}, rowsfile.SchemaSource{Flags: &c.Flags, Out: m.dir,
			Schema: filepath.Join(m.dir, invitedSchemaFile)})
	if err != nil {
		return c.Flags // the import explains what is wrong with the file
	}
	return rowsfile.FlagsFor(fitted.Shops[0].Read)
}

func (c *JoinCommand) importFile(ctx context.Context, m *member, flags rowsfile.Flags) error {
	m.progress.printf("importing %s", c.File)
	rows := tableimport.Command{Flag: localnode.Flag{Config: m.configPath()}, File: c.File,
		Flags: flags, SourceFlags: tableimport.SourceFlags{ExportsFlag: c.ExportsFlag}}
	first, err := m.table()
	if err != nil {
		return err
	}
	if len(m.MoreJobs) > 0 {
		rows.AllTables, rows.PositiveTable = true, first.Name
	} else {
		rows.Table = first.Name
	}
	err = rows.Run(ctx, stderrTerminal(m.t))
	if tableimport.IsConflict(err) {
		return usererr.WithHint(err, "nothing was imported; run choir join without the data file, and "+
			"import the file with choir data import")
	}
	return err
}

// dialect returns a copy of the invitation's format options (d). It clears every option that the
// user has overridden with a flag, because the first import saves the flag's value in the node's
// table instead.
func (c *JoinCommand) dialect(d dialects.Dialect) *dialects.Dialect {
	if c.Separator != "" || c.Numbers != "" || c.DecimalComma {
		d.Separator, d.Numbers = "", ""
		d.Columns = dialects.ColumnForms{}
	}
	if c.Positive != "" {
		d.Negative = ""
	}
	for field, flag := range map[*string]string{&d.Dates: c.Dates, &d.Zone: c.Zone,
		&d.Encoding: c.Encoding, &d.Missing: c.Missing, &d.Positive: c.Positive} {
		if flag != "" {
			*field = ""
		}
	}
	return &d
}
