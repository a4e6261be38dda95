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
)

// importRows applies the schema to each shop's node and imports the shop's file, unless that has
// been done already.
//
// On the first start, a rejected file is a fatal error, because the first model should be trained
// on all shops. On later starts it causes only a warning, because the other nodes must keep
// serving.
func (j *folderJob) importRows(ctx context.Context) error {
	var refused, missing []string
	submitted := func(j *folderJob) bool { return j.record.Job.Name != "" }
	first, loaded := !slices.ContainsFunc(j.jobs, submitted), 0
	for _, s := range j.shops {
		if !s.ready {
			continue
		}
		first = first && !j.initial[s.Name].trained
		err := j.syncTable(ctx, s, j.reimports(s))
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
		j.warn(fmt.Errorf("shop %s: %w", j.subject(s), err))
	}
	if err := j.warnAboutUnlistedValues(ctx, slices.Concat(refused, missing)); err != nil {
		return err
	}
	if loaded == 0 {
		refused = append(refused, missing...)
	}
	if len(refused) > 0 && first {
		return usererr.WithHint(fmt.Errorf("could not import the rows of %s",
			strings.Join(refused, ", ")),
			"correct the file, or the shop's entry in "+j.folder.Path(shopsfile.Name)+
				"; then run the same command again. Format options go under the \"read\" key, as in read: "+
				"{skip_bad: 10}")
	}
	return nil
}

// reimports reports whether the user has asked to import a shop's file into the job's table again.
func (j *folderJob) reimports(s *shop) bool {
	return slices.Contains(j.reimport, s.Name) &&
		(j.reimportTable == "" || j.reimportTable == j.schema.Name)
}

// warnAboutHashedTexts warns about running nodes that store some texts only as hashes, which the
// job's encoder cannot read.
func (j *folderJob) warnAboutHashedTexts() {
	if !vectors.NeedsEncoder(j.schema) {
		return
	}
	for _, s := range j.shops {
		status := s.status()
		if status == nil {
			continue
		}
		for _, texts := range status.Texts {
			if texts.Table != j.schema.Name || texts.HashedRows == 0 {
				continue
			}
			err := fmt.Errorf("node %s stores only hashes of the text of %s in %s; the encoder needs the "+
				"original text",
				s.Name, strings.Join(texts.HashedColumns, ", "), format.Count(texts.HashedRows, "row"))
			j.warn(usererr.WithHint(err, fmt.Sprintf("import the files with those rows again%s: choir "+
				"data import --node %s FILE", j.folderSuffix(), j.target(s))))
		}
	}
}

// warnAboutUnlistedValues warns if a data file that several shops share has rows that belong to no
// shop. It reads each file once, with the format options of a shop whose import succeeded. A file
// that passed this check at the previous start is checked again only if the file or shops.yaml has
// changed.
func (j *folderJob) warnAboutUnlistedValues(ctx context.Context, failed []string) error {
	if j != j.jobs[0] { // the result is the same for every table
		return nil
	}
	listed, err := json.Marshal(j.shopsFile)
	if err != nil {
		return err
	}
	seen, checked := map[string]bool{}, []string(nil)
	for _, s := range j.shops {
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
		if !slices.Contains(j.state.Checked, digest) {
			var counts map[string]int
			counts, err = j.importCommand(s, j.readOptions(s), s.Rows).CountValues(ctx, j.t)
			err = cmp.Or(err, j.shopsFile.CheckUnlisted(s.File, counts))
		}
		if err == nil {
			checked = append(checked, digest)
		} else if ctx.Err() == nil {
			j.warn(err)
		}
	}
	if slices.Equal(checked, j.state.Checked) {
		return nil
	}
	j.state.Checked = checked
	return j.saveState()
}

// syncTable brings one shop's table up to date.
func (j *folderJob) syncTable(ctx context.Context, s *shop, reimport bool) error {
	schema := j.schemaDigest
	had, err := j.reconcile(s, schema)
	if err != nil {
		return err
	}
	if had.Lost && !reimport {
		j.warn(j.lostTableWarning(s))
	}
	if had.Schema != schema {
		// The schema file is the local shops' own. Without a name, a new table becomes the default.
		table := tableimport.TableFlag{OwnSchema: true}
		if len(j.tableJobs()) > 1 {
			table.Table = j.schema.Name
		}
		if err := applySchema(ctx, j.t, j.nodeFlag(s), table, j.job.SchemaFile, nil); err != nil {
			return fmt.Errorf("cannot apply %s to the shop's table: %w", j.job.SchemaFile, err)
		}
		if had.Schema != "" {
			j.printf("applied the edited schema to node %s", j.subject(s))
		}
		had.Schema = schema
		if err := j.saveImportState(s, had); err != nil {
			return err
		}
	}
	// The node's table was lost. Leave the new table empty unless the user asked for a reimport, so
	// that a backup can still be restored into it.
	if had.Lost && !reimport {
		return nil
	}
	return j.importIfNew(ctx, s, had, reimport)
}

// importIfNew imports a shop's file if the file is known to be new. Importing an old file again
// would undo later changes to its rows.
func (j *folderJob) importIfNew(
	ctx context.Context, s *shop, had importState, reimport bool,
) error {
	file, err := digestOf(s.File)
	rows := s.Rows.Digest(file)
	read, initial := j.readOptions(s), j.initial[s.Name]
	same := file == had.fileDigest()
	switch {
	case errors.Is(err, os.ErrNotExist) && had.Rows != "" && !reimport:
		j.printf("node %s keeps its imported rows, although %s no longer exists", s.Name, s.File)
		return nil
	case errors.Is(err, os.ErrNotExist):
		return usererr.WithHint(fmt.Errorf("read data file: %w", err),
			fmt.Sprintf("put the file back, or correct its path in %s; then restart choir up",
				j.folder.Path(shopsfile.Name)))
	case err != nil:
		return usererr.FileError("data file", err)
	case reimport, same && read != had.Read && !initial.hasLaterImport(had.Rows):
		err = j.importFile(ctx, s, &had, had.optionsFor(file, read), s.Rows)
	case same:
		return j.applyEdits(ctx, s, had)
	case slices.Contains(initial.files, rows) && (had.Rows == unknownRows || read == had.Read):
		j.printf("node %s has already imported %s; use --reimport %s to import it again",
			s.Name, s.File, j.target(s))
	case had.Rows == unknownRows:
		j.warn(j.unknownFileWarning(s))
	default:
		err = j.importFile(ctx, s, &had, had.optionsFor(file, read), s.Rows)
		if err == nil && read.AsIs && had.Rows == "" {
			err = j.confirmUnits(ctx, s)
		}
	}
	if err != nil {
		return err
	}
	had.Rows, had.Read, had.Lost = rows, read, false
	had.File, had.Imported = "", s.Rows
	if s.Rows != nil {
		had.File = file
	}
	return j.saveImportState(s, had)
}

// confirmUnits confirms the units of a shop's first file. choir try compares the shops' files, so
// its --as-is has answered the question that the node would otherwise wait for.
func (j *folderJob) confirmUnits(ctx context.Context, s *shop) (err error) {
	flag := j.nodeFlag(s)
	h, done, err := flag.OpenData(ctx, j.t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	_, err = h.Table(j.schema.Name).ConfirmUnits(ctx)
	return err
}

// applyEdits handles a shop whose entry in shops.yaml has changed but whose data file has not. If
// the shop's row filter lists new values, it imports the rows with those values.
func (j *folderJob) applyEdits(ctx context.Context, s *shop, had importState) error {
	now, old := had, had.Imported
	now.Read = j.readOptions(s)
	switch {
	// The earlier import had no row filter, so the node already has all rows of the file.
	case old == nil:
	case s.Rows == nil || s.Rows.Column != old.Column:
		j.warn(j.editedKeyWarning(s, "rows"))
		now.Imported = s.Rows
	default:
		added := &readers.Filter{Column: old.Column}
		added.Values = slices.DeleteFunc(slices.Clone(s.Rows.Values),
			func(value string) bool { return slices.Contains(old.Values, value) })
		if len(added.Values) == 0 {
			break
		}
		now.Imported = &readers.Filter{Column: old.Column,
			Values: slices.Concat(old.Values, added.Values)}
		if err := j.importAdded(ctx, s, &now, added); err != nil {
			return err
		}
	}
	if s.Exports != now.Exports {
		now.Exports, now.ExportsPending = s.Exports, s.Exports != ""
		if now.ExportsPending {
			j.warn(j.pendingExportsWarning(s))
		}
	}
	if j.readOptions(s) != had.Read {
		j.warn(j.editedKeyWarning(s, "read"))
	}
	if now == had {
		return nil
	}
	return j.saveImportState(s, now)
}

// importAdded imports the rows of the values that were added to a shop's filter. now.Imported lists
// them together with the earlier values. On their own, these rows may look like an export that
// lacks all others. The rows of all values are then imported, unless that could undo a later
// import.
func (j *folderJob) importAdded(
	ctx context.Context, s *shop, now *importState, added *readers.Filter,
) error {
	alone := j.importCommand(s, now.Read, added)
	alone.Exports = string(now.newExports(s))
	got, err := alone.Preview(ctx)
	switch {
	case err != nil && !tableimport.IsConflict(err):
		return err
	case err == nil && got.Removed == 0:
		return j.importFile(ctx, s, now, now.Read, added)
	case j.initial[s.Name].hasLaterImport(now.Rows):
		j.warn(j.editedKeyWarning(s, "rows"))
		return nil
	}
	now.Rows = now.Imported.Digest(now.File)
	return j.importFile(ctx, s, now, now.Read, now.Imported)
}

// editedKeyWarning returns a warning that a setting in shops.yaml has changed, but that the change
// does not affect the rows already stored.
func (j *folderJob) editedKeyWarning(s *shop, key string) error {
	err := fmt.Errorf("shop %s: the %q setting has changed in %s, but %s was not imported "+
		"again, because that could undo later imports", j.subject(s), key, shopsfile.Name, s.File)
	return usererr.WithHint(err, fmt.Sprintf("to import the file again, restart with: choir up %s "+
		"--reimport %s; then repeat the later imports", cli.ShellQuote(j.dir()), j.target(s)))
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

func (j *folderJob) saveImportState(s *shop, now importState) error {
	j.record.Shops[s.Name] = now
	return j.saveState()
}

func (d *deployment) nodeFlag(s *shop) localnode.Flag {
	return localnode.Flag{Config: d.folder.NodeConfig(s.Name)}
}

// importCommand returns a command that imports the rows of a shop's file that match a filter.
func (j *folderJob) importCommand(
	s *shop, read dialects.Options, rows *readers.Filter,
) *tableimport.Command {
	c := &tableimport.Command{Flag: j.nodeFlag(s), File: s.File, Format: read.Format,
		Flags: rowsfile.FlagsFor(read), Filter: rows}
	c.Table = j.schema.Name
	return c
}

// importFile imports the rows of a shop's file that match a filter. It notes in `had` that the
// table has received the shop's `exports` setting.
func (j *folderJob) importFile(
	ctx context.Context, s *shop, had *importState, read dialects.Options, rows *readers.Filter,
) error {
	c := j.importCommand(s, read, rows)
	c.Exports = string(had.newExports(s))
	if err := c.Run(ctx, stderrTerminal(j.t)); tableimport.IsConflict(err) {
		return j.conflictHint(s, err)
	} else if err != nil {
		return err
	}
	had.Exports, had.ExportsPending = s.Exports, false
	return nil
}

// stderrTerminal returns a copy of t that sends standard output to standard error.
func stderrTerminal(t *cli.Terminal) *cli.Terminal {
	stderr := *t
	stderr.Out = t.Err
	return &stderr
}

// setSchema applies the schema file at path to a node's table, as an import would. If the table is
// empty and dialect is not nil, it also sets the table's format options. The table may have
// the same columns as another, as the tables of two labels do.
func setSchema(
	ctx context.Context, t *cli.Terminal, flag localnode.Flag, path string, dialect *dialects.Dialect,
) error {
	schema, err := rowsfile.ReadTableSchema(path)
	if err != nil {
		return err
	}
	return applySchema(ctx, t, flag, tableimport.TableFlag{Table: schema.Name}, path, dialect)
}

func applySchema(
	ctx context.Context, t *cli.Terminal, flag localnode.Flag, to tableimport.TableFlag, path string,
	dialect *dialects.Dialect,
) (err error) {
	h, done, err := flag.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	table, schema, err := to.SchemaOf(ctx, t, h, path, true)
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
