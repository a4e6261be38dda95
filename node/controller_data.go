package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/importlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// encodeOrder returns a request body that consists of one line of JSON followed by the file.
func encodeOrder(what any, file io.Reader) (io.Reader, error) {
	b, err := json.Marshal(what)
	if err != nil {
		return nil, err
	}
	return io.MultiReader(bytes.NewReader(append(b, '\n')), file), nil
}

// Table returns a Controller whose data commands apply to the named table. If name is empty, they
// apply to the node's only table, and backups cover all tables.
func (c *Controller) Table(name string) *Controller {
	named := *c
	named.table = name
	return &named
}

// path returns the URL path and query for a data command.
func (c *Controller) path(command string) string {
	return "/v1/data/" + command + "?table=" + url.QueryEscape(c.table)
}

// Tables describes the node's tables. See Tables.List.
func (c *Controller) Tables(ctx context.Context) (all []store.Table, err error) {
	err = c.call(ctx, http.MethodGet, "/v1/data/tables", nil, &all)
	return all, err
}

// Drop destroys the table. See Tables.Drop.
func (c *Controller) Drop(ctx context.Context) (gone store.Table, err error) {
	err = c.call(ctx, http.MethodPost, c.path("drop"), nil, &gone)
	return gone, err
}

// DropEmpty destroys the table if it has no imports. See Tables.DropEmpty.
func (c *Controller) DropEmpty(ctx context.Context) (gone store.Table, err error) {
	err = c.call(ctx, http.MethodPost, c.path("drop")+"&empty", nil, &gone)
	return gone, err
}

// SetSchema sets the schema of a table. See Tables.SetSchema.
func (c *Controller) SetSchema(ctx context.Context, schema *schemas.Schema) error {
	return c.call(ctx, http.MethodPost, c.path("schema"), bytes.NewReader(schema.Encode()),
		&struct{}{})
}

// SetDialect stores the format options of the table's files. See Store.SetDialect.
func (c *Controller) SetDialect(ctx context.Context, dialect dialects.Dialect) error {
	b, _ := json.Marshal(dialect) // cannot fail for strings
	return c.call(ctx, http.MethodPost, c.path("dialect"), bytes.NewReader(b), &struct{}{})
}

// List returns the imports. See Store.List.
func (c *Controller) List(ctx context.Context) ([]store.Import, error) {
	var out []store.Import
	return out, c.call(ctx, http.MethodGet, c.path("list"), nil, &out)
}

// Delete deletes an import, given its id or a prefix of the id. See Store.Delete.
func (c *Controller) Delete(ctx context.Context, id string) (store.Import, error) {
	var out store.Import
	return out, c.call(ctx, http.MethodPost, c.path("delete")+"&id="+url.QueryEscape(id), nil, &out)
}

// Complete declares the table's outcomes complete up to a time. See Store.Complete.
func (c *Controller) Complete(ctx context.Context, until time.Time) (matured int, err error) {
	path := c.path("complete") + "&until=" + url.QueryEscape(until.Format(time.RFC3339))
	err = c.call(ctx, http.MethodPost, path, nil, &matured)
	return matured, err
}

// ConfirmUnits confirms the units of the table's numbers. See Store.ConfirmUnits.
func (c *Controller) ConfirmUnits(ctx context.Context) (columns []string, err error) {
	err = c.call(ctx, http.MethodPost, c.path("confirm"), nil, &columns)
	return columns, err
}

// Import imports a file. See Store.Import. It does not call the source's Progress.
func (c *Controller) Import(
	ctx context.Context, file io.Reader, src store.Source,
) (store.Imported, error) {
	return c.transfer(ctx, "import", orderOf(src), file)
}

// ImportIDX imports images and their labels. length is the size of the images in bytes. See
// Store.ImportIDX.
func (c *Controller) ImportIDX(
	ctx context.Context, images io.Reader, length int64, labels io.Reader,
	src store.Source) (store.Imported, error) {
	b, err := readLabels(labels)
	if err != nil {
		return store.Imported{}, err
	}
	if len(b) == 0 {
		// Record the rejected file on the node. A failure to record it is ignored, because the
		// caller needs the error about the empty label file.
		_ = c.NoteRefusal(ctx, importlog.Unreadable, src.Name)
		return store.Imported{},
			usererr.WithKind(fmt.Errorf("import %s: the label file %s is empty", src.Name, src.Labels),
				store.ErrNotImported)
	}
	o := orderOf(src)
	o.Labels = int64(len(b))
	return c.transfer(ctx, "import", o,
		io.MultiReader(bytes.NewReader(b), io.LimitReader(images, length)))
}

// NoteRefusal records in the table's import log that a command rejected a file without sending it
// to the node. See Store.NoteRefusal.
func (c *Controller) NoteRefusal(ctx context.Context, kind importlog.Kind, file string) error {
	path := c.path("refusal") + "&kind=" + url.QueryEscape(string(kind)) +
		"&file=" + url.QueryEscape(file)
	return c.call(ctx, http.MethodPost, path, nil, &struct{}{})
}

// DryRun reports what an import would do, without storing anything. See Tables.DryRun.
func (c *Controller) DryRun(
	ctx context.Context, schema *schemas.Schema, file, labels io.Reader, src store.Source,
) (store.Imported, error) {
	o, first := orderOf(src), []byte(nil)
	if schema != nil {
		first = schema.Encode()
		o.Schema = int64(len(first))
	}
	if labels != nil {
		b, err := readLabels(labels)
		if err != nil {
			return store.Imported{}, err
		}
		first, o.Labels = append(first, b...), int64(len(b))
	}
	return c.transfer(ctx, "dry-run", o, io.MultiReader(bytes.NewReader(first), file))
}

func orderOf(src store.Source) order {
	return order{Name: src.Name, LabelsName: src.Labels, Part: src.Part, Shares: src.Shares,
		Format: src.Format, CSV: src.CSV, Positive: src.Positive, Size: src.Size,
		Unrelated: src.Unrelated, System: src.System, Exports: src.Exports, Replace: src.Replace}
}

func (c *Controller) transfer(
	ctx context.Context, command string, o order, file io.Reader,
) (out store.Imported, err error) {
	// A running node from before version 7 would ignore these options, and could store rows twice.
	// It lacks these routes, so the owner is told to restart it.
	if o.System != "" || o.Exports != "" || o.Replace {
		command += "-declared"
	}
	body, err := encodeOrder(o, file)
	if err != nil {
		return out, err
	}
	err = c.call(ctx, http.MethodPost, c.path(command), body, &out)
	if errors.Is(err, errNodeStopped) {
		err = usererr.WithHint(err, "run the same command again, whether or not the node is "+
			"running; an import stores all of a file or nothing, and never the same file twice")
	}
	return out, err
}

// Backup writes a backup of the store to w. See Store.Backup.
func (c *Controller) Backup(ctx context.Context, w io.Writer, lock seal.Lock) error {
	_, err := c.backup(ctx, "backup", w, lock)
	return err
}

// BackupSound is like Backup but skips damaged blocks. It returns a description of the rows that
// are missing from the backup.
func (c *Controller) BackupSound(
	ctx context.Context, w io.Writer, lock seal.Lock,
) ([]store.Loss, error) {
	header, err := c.backup(ctx, "backup-sound", w, lock)
	if err != nil {
		return nil, err
	}
	var lacks []store.Loss
	err = json.Unmarshal([]byte("["+strings.Join(header.Values(lossesHeader), ",")+"]"), &lacks)
	return lacks, err
}

// backup keeps a passphrase from the node, because deriving its key would exceed the node's memory
// limit. The node encrypts for a random key instead, and this process encrypts again.
func (c *Controller) backup(
	ctx context.Context, command string, w io.Writer, lock seal.Lock,
) (http.Header, error) {
	if lock.Passphrase == "" {
		return c.download(ctx, command, lock, func(r io.Reader) error {
			_, err := io.Copy(w, r)
			return err
		})
	}
	sealed, err := seal.SealStream(w, lock)
	if err != nil {
		return nil, err
	}
	transit, unlock, err := seal.NewStreamKey()
	if err != nil {
		return nil, err
	}
	return c.download(ctx, command, transit, func(r io.Reader) error {
		plain, err := seal.OpenStream(r, unlock)
		if err != nil {
			return err
		}
		if _, err := io.Copy(sealed, plain); err != nil {
			return err
		}
		return sealed.Close()
	})
}

// download requests a backup and passes it to `save`.
func (c *Controller) download(
	ctx context.Context, command string, lock seal.Lock, save func(io.Reader) error,
) (http.Header, error) {
	body, err := encodeOrder(lock, http.NoBody)
	if err != nil {
		return nil, err
	}
	resp, err := c.send(ctx, http.MethodPost, c.path(command), body)
	if errors.Is(err, errNodeStopped) { // the node aborted the response before sending any bytes
		return nil, c.backupStopped(ctx, err)
	} else if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	reply := &failureRecorder{r: resp.Body}
	err = save(reply)
	switch {
	case reply.err == nil:
		return resp.Header, err
	case c.stopped == nil: // the socket does not carry the cause
		return nil, c.backupStopped(ctx, reply.err)
	}
	return nil, reply.err
}

// failureRecorder keeps a reader's error, which decryption would report as a damaged backup.
type failureRecorder struct {
	r   io.Reader
	err error
}

func (f *failureRecorder) Read(b []byte) (int, error) {
	n, err := f.r.Read(b)
	if err != nil && err != io.EOF {
		f.err = err
	}
	return n, err
}

// backupStopped returns the error for an interrupted backup. A damaged table is a possible cause,
// so backupStopped asks the node for the state of its tables and includes any damage in the
// message.
func (c *Controller) backupStopped(ctx context.Context, err error) error {
	stopped := errors.New("the backup was interrupted")
	// Add the underlying error to the message, unless it would only repeat that the backup was
	// interrupted.
	if !errors.Is(err, errNodeStopped) && !errors.Is(err, io.ErrUnexpectedEOF) {
		stopped = fmt.Errorf("%w (%w)", stopped, err)
	}
	// If the tables cannot be listed, the function falls back to a general error that refers the
	// user to the node's log.
	tables, _ := c.Tables(ctx)
	for _, t := range tables {
		if t.Damaged != "" && (c.table == "" || c.table == t.Name) {
			return fmt.Errorf("%w: table %s: %s; use --skip-damaged to back up the undamaged rows",
				stopped, t.Name, t.Damaged)
		}
	}
	return fmt.Errorf("%w; see the node's log for the cause", stopped)
}

// Repair repairs the table that was selected with Controller.Table, or all tables if none was
// selected. See Tables.Repair.
func (c *Controller) Repair(ctx context.Context, dryRun bool) (all []store.Repair, err error) {
	path := c.path("repair")
	if dryRun {
		path += "&dry-run"
	}
	err = c.call(ctx, http.MethodPost, path, nil, &all)
	return all, err
}

// Restore restores a backup into the node's store. See Store.Restore. A passphrase stays in this
// process, and the node gets only the file's key.
func (c *Controller) Restore(
	ctx context.Context, file io.Reader, unlock seal.Unlock, size int64,
) ([]store.Import, error) {
	if unlock.Passphrase != "" {
		var err error
		if unlock, file, err = store.UnlockBackup(file, unlock); err != nil {
			return nil, err
		}
	}
	body, err := encodeOrder(struct {
		Unlock seal.Unlock
		Size   int64
	}{unlock, size}, file)
	if err != nil {
		return nil, err
	}
	var out []store.Import
	return out, c.call(ctx, http.MethodPost, c.path("restore"), body, &out)
}
