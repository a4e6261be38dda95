package upcmd

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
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
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/present/format"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	"choir.example/node/store"
)

// importRows applies the schema to each shop's node and imports the shop's file, unless that has
// been done already. For the shops listed in `reimport`, it always imports the file.
//
// On the first start, a rejected file is a fatal error, because the first model should be trained
// on all shops. On later starts it causes only a warning, because the other nodes must keep
// serving.
func (d *deployment) importRows(ctx context.Context, reimport []string) error {
	var refused, missing []string
	first, loaded := d.state.Job.Name == "", 0
	for _, s := range d.shops {
		if !s.ready {
			continue
		}
		first = first && !s.initial.trained
		err := d.syncTable(ctx, s, slices.Contains(reimport, s.Name))
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			loaded++
			continue
		case errors.Is(err, os.ErrNotExist):
			missing = append(missing, s.Name)
		default:
			refused = append(refused, s.Name)
		}
		d.warn(fmt.Errorf("shop %s: %w", s.Name, err))
	}
	if err := d.warnAboutUnlistedValues(ctx, slices.Concat(refused, missing)); err != nil {
		return err
	}
	if loaded == 0 {
		refused = append(refused, missing...)
	}
	if len(refused) > 0 && first {
		return usererr.WithHint(fmt.Errorf("could not import the rows of %s",
			strings.Join(refused, ", ")),
			"correct the file, or the shop's entry in "+d.folder.Path(shopsfile.Name)+
				"; then run the same command again. Format options go under the \"read\" key, as in read: "+
				"{skip_bad: 10}")
	}
	return nil
}

// warnAboutHashedTexts warns about running nodes that store some texts only as hashes, which the
// job's encoder cannot read.
func (d *deployment) warnAboutHashedTexts() {
	if !vectors.NeedsEncoder(d.schema) {
		return
	}
	for _, s := range d.shops {
		status := s.status()
		if status == nil {
			continue
		}
		for _, texts := range status.Texts {
			if texts.Table != d.schema.Name || texts.HashedRows == 0 {
				continue
			}
			err := fmt.Errorf("node %s stores only hashes of the text of %s in %s; the encoder needs the "+
				"original text",
				s.Name, strings.Join(texts.HashedColumns, ", "), format.Count(texts.HashedRows, "row"))
			d.warn(usererr.WithHint(err, fmt.Sprintf("import the files with those rows again%s: choir "+
				"data import --node %s FILE", d.folderSuffix(), s.Name)))
		}
	}
}

// warnAboutUnlistedValues warns if a data file that several shops share has rows that belong to no
// shop. It reads each file once, with the format options of a shop whose import succeeded. A file
// that passed this check at the previous start is checked again only if the file or shops.yaml has
// changed.
func (d *deployment) warnAboutUnlistedValues(ctx context.Context, failed []string) error {
	listed, err := json.Marshal(d.shopsFile)
	if err != nil {
		return err
	}
	seen, checked := map[string]bool{}, []string(nil)
	for _, s := range d.shops {
		if s.Rows == nil || !s.ready || slices.Contains(failed, s.Name) || seen[s.File] {
			continue
		}
		seen[s.File] = true
		file, err := digestOf(s.File)
		// Skip a file that cannot be read. The earlier attempt to import it has already reported
		// the error.
		if err != nil {
			continue
		}
		digest := fmt.Sprintf("%x", sha256.Sum256(append([]byte(file), listed...)))
		if !slices.Contains(d.state.Checked, digest) {
			var counts map[string]int
			counts, err = d.importCommand(s, s.Read, s.Rows).CountValues(ctx, d.t)
			err = cmp.Or(err, d.shopsFile.CheckUnlisted(s.File, counts))
		}
		if err == nil {
			checked = append(checked, digest)
		} else if ctx.Err() == nil {
			d.warn(err)
		}
	}
	if slices.Equal(checked, d.state.Checked) {
		return nil
	}
	d.state.Checked = checked
	return d.saveState()
}

// syncTable brings one shop's table up to date.
func (d *deployment) syncTable(ctx context.Context, s *shop, reimport bool) error {
	schema, err := digestOf(d.job.SchemaFile)
	if err != nil {
		return err
	}
	had, err := d.reconcile(s, schema)
	if err != nil {
		return err
	}
	if had.Lost && !reimport {
		d.warn(d.lostTableWarning(s))
	}
	if had.Schema != schema {
		if err := setSchema(ctx, d.t, d.nodeFlag(s), d.job.SchemaFile, nil); err != nil {
			return fmt.Errorf("cannot apply %s to the shop's table: %w", d.job.SchemaFile, err)
		}
		if had.Schema != "" {
			d.printf("applied the edited schema to node %s", s.Name)
		}
		had.Schema = schema
		if err := d.saveImportState(s, had); err != nil {
			return err
		}
	}
	// The node's table was lost. Leave the new table empty unless the user asked for a reimport, so
	// that a backup can still be restored into it.
	if had.Lost && !reimport {
		return nil
	}
	return d.importIfNew(ctx, s, had, reimport)
}

// importIfNew imports a shop's file if the file is known to be new. Importing an old file again
// would undo later changes to its rows.
func (d *deployment) importIfNew(
	ctx context.Context, s *shop, had importState, reimport bool,
) error {
	file, err := digestOf(s.File)
	rows := s.Rows.Digest(file)
	same := file == had.fileDigest()
	switch {
	case errors.Is(err, os.ErrNotExist) && had.Rows != "" && !reimport:
		d.printf("node %s keeps its imported rows, although %s no longer exists", s.Name, s.File)
		return nil
	case errors.Is(err, os.ErrNotExist):
		return usererr.WithHint(fmt.Errorf("read data file: %w", err),
			fmt.Sprintf("put the file back, or correct its path in %s; then restart choir up",
				d.folder.Path(shopsfile.Name)))
	case err != nil:
		return usererr.FileError("data file", err)
	case reimport, same && s.Read != had.Read && !s.initial.hasLaterImport(had.Rows):
		err = d.importFile(ctx, s, had.optionsFor(file, s.Read), s.Rows)
	case same:
		return d.applyEdits(ctx, s, had)
	case slices.Contains(s.initial.files, rows) && (had.Rows == unknownRows || s.Read == had.Read):
		d.printf("node %s has already imported %s; use --reimport %[1]s to import it again",
			s.Name, s.File)
	case had.Rows == unknownRows:
		d.warn(d.unknownFileWarning(s))
	default:
		err = d.importFile(ctx, s, had.optionsFor(file, s.Read), s.Rows)
	}
	if err != nil {
		return err
	}
	had.Rows, had.Read, had.Lost = rows, s.Read, false
	had.File, had.Imported = "", s.Rows
	if s.Rows != nil {
		had.File = file
	}
	return d.saveImportState(s, had)
}

// applyEdits handles a shop whose entry in shops.yaml has changed but whose data file has not. If
// the shop's row filter lists new values, it imports the rows with those values. It does not import
// the other rows again, because the node's copies of them may have been corrected in the meantime.
func (d *deployment) applyEdits(ctx context.Context, s *shop, had importState) error {
	now, old := had, had.Imported
	now.Read = s.Read
	switch {
	// The earlier import had no row filter, so the node already has all rows of the file.
	case old == nil:
	case s.Rows == nil || s.Rows.Column != old.Column:
		d.warn(d.editedKeyWarning(s, "rows"))
		now.Imported = s.Rows
	default:
		added := &readers.Filter{Column: old.Column}
		added.Values = slices.DeleteFunc(slices.Clone(s.Rows.Values),
			func(value string) bool { return slices.Contains(old.Values, value) })
		if len(added.Values) == 0 {
			break
		}
		if err := d.importFile(ctx, s, s.Read, added); err != nil {
			return err
		}
		now.Imported = &readers.Filter{Column: old.Column,
			Values: slices.Concat(old.Values, added.Values)}
	}
	if s.Read != had.Read {
		d.warn(d.editedKeyWarning(s, "read"))
	}
	if now == had {
		return nil
	}
	return d.saveImportState(s, now)
}

// editedKeyWarning returns a warning that a setting in shops.yaml has changed, but that the change
// does not affect the rows already stored.
func (d *deployment) editedKeyWarning(s *shop, key string) error {
	err := fmt.Errorf("shop %s: the %q setting has changed in %s, but %s was not imported "+
		"again, because that could undo later imports", s.Name, key, shopsfile.Name, s.File)
	return usererr.WithHint(err, fmt.Sprintf("to import the file again, restart with: choir up %s "+
		"--reimport %s; then repeat the later imports", cli.ShellQuote(d.dir()), s.Name))
}

// hasLaterImport reports whether the table's most recent import was of some file other than the one
// with the given digest.
func (s nodeContents) hasLaterImport(digest string) bool {
	return len(s.files) > 0 && s.files[len(s.files)-1] != digest
}

// fileDigest returns the digest of the whole data file that was last imported. Unlike the digest in
// the `Rows` field, it does not depend on the shop's row filter.
func (had importState) fileDigest() string { return cmp.Or(had.File, had.Rows) }

// optionsFor returns the options for reading the file with the given digest. The `as_is` option
// skips data validation, so it may apply to only one version of a file. optionsFor turns it off if
// it was already used for a different version.
func (had importState) optionsFor(file string, read dialects.Options) dialects.Options {
	read.AsIs = read.AsIs && (!had.Read.AsIs || file == had.fileDigest())
	return read
}

func (d *deployment) saveImportState(s *shop, now importState) error {
	d.state.Shops[s.Name] = now
	return d.saveState()
}

func (d *deployment) nodeFlag(s *shop) localnode.Flag {
	return localnode.Flag{Config: d.folder.NodeConfig(s.Name)}
}

// importCommand returns a command that imports the rows of a shop's file that match a filter.
func (d *deployment) importCommand(
	s *shop, read dialects.Options, rows *readers.Filter,
) *tableimport.Command {
	c := &tableimport.Command{Flag: d.nodeFlag(s), File: s.File, Format: read.Format,
		Flags: rowsfile.FlagsFor(read), Filter: rows, RefuseOverlap: true}
	c.Table = d.schema.Name
	return c
}

func (d *deployment) importFile(
	ctx context.Context, s *shop, read dialects.Options, rows *readers.Filter,
) error {
	err := d.importCommand(s, read, rows).Run(ctx, stderrTerminal(d.t))
	if errors.Is(err, store.ErrOverlap) {
		return usererr.WithHint(err, fmt.Sprintf("nothing was imported, because the table has no key "+
			"and the overlapping rows would be duplicated. If the file replaces an earlier file: (1) find "+
			"the earlier import's ID with choir data list --node %s; (2) run choir data delete --node "+
			"%[1]s ID; (3) run choir data import --node %[1]s FILE",
			s.Name))
	}
	return err
}

// stderrTerminal returns a copy of t that sends standard output to standard error.
func stderrTerminal(t *cli.Terminal) *cli.Terminal {
	stderr := *t
	stderr.Out = t.Err
	return &stderr
}

// setSchema applies the schema file at path to a node's table, as an import would. If the table is
// empty and dialect is not nil, it also sets the table's format options.
func setSchema(
	ctx context.Context, t *cli.Terminal, flag localnode.Flag, path string, dialect *dialects.Dialect,
) (err error) {
	h, done, err := flag.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	table, schema, err := tableimport.TableFlag{}.SchemaOf(ctx, t, h, path, true)
	if err != nil || dialect == nil {
		return err
	}
	tables, err := h.Tables(ctx)
	for _, held := range tables {
		if held.Name == schema.Name && tableimport.CountRows(held) == 0 {
			return table.SetDialect(ctx, *dialect)
		}
	}
	return err
}
