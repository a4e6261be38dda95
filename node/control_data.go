package node

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/importlog"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/rpc/inprocess"
	"choir.example/model/data"
	"choir.example/node/internal/inference"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// dataRoutes handles the commands that read or change a node's data, whether the node is running or
// stopped. It needs no Node, so that a node that cannot be opened can still be repaired.
//
// A request that carries a file, such as an import, has a body of one line of JSON followed by the
// file.
type dataRoutes struct {
	tables *store.Tables
	// budget opens the privacy ledger. Backups include the ledger only after a successful call.
	budget func() (*Budget, error)
	log    *slog.Logger

	server *inference.Server // nil unless the node serves predictions
	// beginBackup prepares the rest of the node for a backup. It is nil if only the data is open.
	beginBackup func() (end func())
}

func (n *Node) dataRoutes() *dataRoutes {
	return &dataRoutes{tables: n.tables, log: n.deps.Log, server: n.server,
		budget: func() (*Budget, error) { return n.budget, nil },
		beginBackup: func() (end func()) {
			end = n.eraser.Delay()
			n.recorder.Flush()
			return end
		}}
}

// order is a request to import a file. Its fields are those of store.Source.
type order struct {
	Name string `json:"name"` // name of the file
	// LabelsName is the name of the label file that accompanies images in IDX (MNIST) format.
	LabelsName string `json:"labels_name,omitempty"`
	// Part is the split (training, validation or test) into which all rows are imported. If it is
	// empty, the Shares field determines how the rows are divided.
	Part store.Part `json:"part,omitempty"`
	// Shares gives the proportions of training, validation and test rows. It is used only if Part
	// is empty. The zero value means DefaultShares.
	Shares store.Shares `json:"shares"`
	Format data.Format  `json:"format,omitempty"` // file format; empty means CSV
	// CSV holds the format options of a CSV file. Its field SkipBad applies to every format.
	CSV readers.CSV `json:"csv"`
	// Positive is the label value that is imported as true. It applies only to images in IDX
	// (MNIST) format. If it is 0, label 0 is imported as false and label 1 as true.
	Positive int   `json:"positive,omitempty"`
	Size     int64 `json:"size,omitempty"` // size of the file in bytes; 0 if unknown
	// Labels is the size in bytes of the label file for images in IDX (MNIST) format. In the
	// request body, the label file comes before the images.
	Labels int64 `json:"labels,omitempty"`
	// Schema is the size in bytes of an optional schema, which comes before the files in the
	// request body. Only a dry run uses it, to check the file against that schema.
	Schema int64 `json:"schema,omitempty"`

	// System, Exports and Replace say how the file meets the stored rows.
	System  string        `json:"source,omitempty"`
	Exports store.Exports `json:"exports,omitempty"`
	Replace bool          `json:"replace,omitempty"`

	// Unrelated is true if the file is not in the format of the table's usual files. The import
	// then neither uses nor changes the format options that the table has saved.
	Unrelated bool `json:"unrelated,omitempty"`
}

func (o order) source() store.Source {
	return store.Source{Name: o.Name, Labels: o.LabelsName, Part: o.Part, Shares: o.Shares,
		Format: o.Format, Unrelated: o.Unrelated,
		CSV: o.CSV, Positive: o.Positive, Size: o.Size,
		System: o.System, Exports: o.Exports, Replace: o.Replace}
}

// serve adds the handlers for data commands.
func (d *dataRoutes) serve(mux *http.ServeMux) {
	mux.HandleFunc("GET /v1/data/schema", jsonHandler(d.handleGetSchema))
	mux.HandleFunc("GET /v1/data/schema-to-share", jsonHandler(d.handleGetSchemaToShare))
	mux.HandleFunc("GET /v1/data/declared-schema", jsonHandler(d.handleGetDeclaredSchema))
	mux.HandleFunc("POST /v1/data/schema", jsonHandler(d.handleSetSchema))
	mux.HandleFunc("POST /v1/data/dialect", jsonHandler(d.handleSetDialect))
	mux.HandleFunc("GET /v1/data/list", jsonHandler(d.handleListImports))
	mux.HandleFunc("POST /v1/data/delete", jsonHandler(d.handleDeleteImport))
	mux.HandleFunc("POST /v1/data/import", jsonHandler(d.handleImport))
	mux.HandleFunc("POST /v1/data/refusal", jsonHandler(d.handleRefusal))
	mux.HandleFunc("POST /v1/data/dry-run", jsonHandler(d.handleDryRun))
	mux.HandleFunc("POST /v1/data/import-declared", jsonHandler(d.handleImport))
	mux.HandleFunc("POST /v1/data/dry-run-declared", jsonHandler(d.handleDryRun))
	mux.HandleFunc("POST /v1/data/backup", d.handleBackup)
	mux.HandleFunc("POST /v1/data/backup-sound", d.handleBackup)
	mux.HandleFunc("POST /v1/data/repair", jsonHandler(d.handleRepair))
	mux.HandleFunc("POST /v1/data/restore", jsonHandler(d.handleRestore))
	mux.HandleFunc("POST /v1/data/complete", jsonHandler(d.handleComplete))
	mux.HandleFunc("POST /v1/data/confirm", jsonHandler(d.handleConfirmUnits))
	mux.HandleFunc("POST /v1/data/drop", jsonHandler(d.handleDropTable))
	mux.HandleFunc("GET /v1/data/tables",
		jsonHandler(func(*http.Request) (any, error) { return d.tables.List(), nil }))
	// The commands of version 7 use this name for some schemas.
	mux.HandleFunc("POST /v1/data/schema-with-log", jsonHandler(d.handleSetSchema))
	d.serveCatalogue(mux)
	d.serveBudget(mux)
}

// tableOf returns the table name in a request. An empty name means the node's only table.
func tableOf(r *http.Request) string { return r.URL.Query().Get("table") }

func (d *dataRoutes) handleGetSchema(r *http.Request) (any, error) {
	table, err := d.tables.Find(tableOf(r))
	if errors.Is(err, store.ErrNoSchema) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return table.Schema(), nil
}

func (d *dataRoutes) handleGetSchemaToShare(r *http.Request) (any, error) {
	table, err := d.tables.Find(tableOf(r))
	if err != nil {
		return nil, err
	}
	return table.SchemaToShare()
}

func (d *dataRoutes) handleGetDeclaredSchema(r *http.Request) (any, error) {
	table, err := d.tables.Find(tableOf(r))
	if err != nil {
		return nil, err
	}
	return table.DeclaredSchema(), nil
}

func readSchema(r io.Reader) (*schemas.Schema, error) {
	b, err := io.ReadAll(io.LimitReader(r, inference.MaxBody))
	if err != nil {
		return nil, err
	}
	return schemas.ParseSchema(b)
}

func (d *dataRoutes) handleSetSchema(r *http.Request) (any, error) {
	schema, err := readSchema(r.Body)
	if err == nil {
		_, err = d.tables.SetSchema(tableOf(r), schema)
	}
	return struct{}{}, err
}

func (d *dataRoutes) handleSetDialect(r *http.Request) (any, error) {
	var dialect dialects.Dialect
	if err := json.NewDecoder(io.LimitReader(r.Body, inference.MaxBody)).Decode(&dialect); err != nil {
		return nil, err
	}
	table, err := d.tables.Find(tableOf(r))
	if err != nil {
		return nil, err
	}
	return struct{}{}, table.SetDialect(r.Context(), dialect)
}

func (d *dataRoutes) handleListImports(r *http.Request) (any, error) {
	table, err := d.tables.Find(tableOf(r))
	if errors.Is(err, store.ErrNoSchema) {
		return []store.Import{}, nil
	} else if err != nil {
		return nil, err
	}
	return table.List(), nil
}

func (d *dataRoutes) handleDeleteImport(r *http.Request) (any, error) {
	table, err := d.tables.Find(tableOf(r))
	if err != nil {
		return nil, err
	}
	id := r.URL.Query().Get("id")
	if d.server == nil {
		return table.Delete(id)
	}
	return d.server.DeleteImportOf(table, id)
}

func (d *dataRoutes) handleComplete(r *http.Request) (any, error) {
	until, err := time.Parse(time.RFC3339, r.URL.Query().Get("until"))
	if err != nil {
		return nil, err
	}
	table, err := d.tables.Find(tableOf(r))
	if err != nil {
		return nil, err
	}
	return table.Complete(r.Context(), until)
}

func (d *dataRoutes) handleConfirmUnits(r *http.Request) (any, error) {
	table, err := d.tables.Find(tableOf(r))
	if err != nil {
		return nil, err
	}
	return table.ConfirmUnits(r.Context())
}

func (d *dataRoutes) handleDropTable(r *http.Request) (any, error) {
	if r.URL.Query().Has("empty") {
		return d.tables.DropEmpty(r.Context(), tableOf(r))
	}
	if d.server == nil {
		return d.tables.Drop(tableOf(r))
	}
	return d.server.DropTable(tableOf(r))
}

func (d *dataRoutes) handleRepair(r *http.Request) (any, error) {
	dryRun := r.URL.Query().Has("dry-run")
	all, err := d.tables.Repair(r.Context(), tableOf(r), dryRun)
	for _, one := range all {
		if !dryRun && !one.Sound() && one.Failed == "" {
			d.log.Warn("table repaired", "table", one.Table, "lost", one.Lost, "mended", one.Repaired)
		}
	}
	return all, err
}

// decodeOrder decodes the first line of the request body as JSON into `what`. It returns a reader
// for the rest of the body, which is the uploaded file.
//
// A client on the socket does not read the reply until it has sent the whole file. Callers must
// therefore call the returned `drain` function, even if they reject the file.
func decodeOrder(r *http.Request, what any) (file io.Reader, drain func(), err error) {
	head := bufio.NewReaderSize(io.LimitReader(r.Body, inference.MaxBody), 64<<10)
	line, err := head.ReadBytes('\n')
	if err == nil {
		err = json.Unmarshal(line, what)
	}
	if err != nil {
		err = fmt.Errorf("read the request: %w", err)
	}
	drain = func() {
		if !inprocess.Carries(r) {
			_, _ = io.Copy(io.Discard, r.Body)
		}
	}
	return io.MultiReader(io.LimitReader(head, int64(head.Buffered())), r.Body), drain, err
}

func (d *dataRoutes) handleImport(r *http.Request) (any, error) {
	var o order
	file, drain, err := decodeOrder(r, &o)
	defer drain()
	if err != nil {
		return nil, err
	}
	table, err := d.tables.Find(tableOf(r))
	if err != nil {
		return nil, err
	}
	if o.Labels > 0 {
		labels, err := readLabels(io.LimitReader(file, o.Labels))
		if err != nil {
			return nil, err
		}
		return table.ImportIDX(r.Context(), file, bytes.NewReader(labels), o.source())
	}
	if d.server == nil {
		return table.Import(r.Context(), file, o.source())
	}
	var done store.Imported
	err = d.server.Import(table, func() (err error) {
		done, err = table.Import(r.Context(), file, o.source())
		return err
	})
	return done, err
}

// handleRefusal records a rejected file in the table's import log. An import command sends this
// request when the command itself rejects a file, so that the file never reaches the node.
func (d *dataRoutes) handleRefusal(r *http.Request) (any, error) {
	table, err := d.tables.Find(tableOf(r))
	if err != nil {
		return nil, err
	}
	q := r.URL.Query()
	return struct{}{}, table.NoteRefusal(r.Context(), importlog.Kind(q.Get("kind")), q.Get("file"))
}

func (d *dataRoutes) handleDryRun(r *http.Request) (any, error) {
	var o order
	file, drain, err := decodeOrder(r, &o)
	defer drain()
	if err != nil {
		return nil, err
	}
	var schema *schemas.Schema
	if o.Schema > 0 {
		if schema, err = readSchema(io.LimitReader(file, o.Schema)); err != nil {
			return nil, err
		}
	}
	var labels io.Reader
	if o.Labels > 0 {
		b, err := readLabels(io.LimitReader(file, o.Labels))
		if err != nil {
			return nil, err
		}
		labels = bytes.NewReader(b)
	}
	return d.tables.DryRun(r.Context(), tableOf(r), schema, file, labels, o.source())
}

// maxLabelFileBytes is the maximum size of the label file for images in IDX (MNIST) format. The
// labels arrive before the images but are needed together with them, so the whole label file is
// buffered in memory.
const maxLabelFileBytes = 64 << 20

func readLabels(r io.Reader) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, maxLabelFileBytes+1))
	if err == nil && len(b) > maxLabelFileBytes {
		err = fmt.Errorf("the label file is larger than %d bytes", maxLabelFileBytes)
	}
	return b, err
}

// lossesHeader is the HTTP header that lists the rows omitted from a backup because their blocks
// are damaged. Each value is a JSON-encoded store.Loss.
const lossesHeader = "Choir-Lacks"

func (d *dataRoutes) handleBackup(w http.ResponseWriter, r *http.Request) {
	var lock seal.Lock
	_, _, err := decodeOrder(r, &lock)
	if err != nil {
		replyError(w, err)
		return
	}
	_, _ = d.budget() // the rows are worth a backup without the ledger; see Controller.CheckLedger
	if d.beginBackup != nil {
		defer d.beginBackup()()
	}
	out := &trackingWriter{w: w}
	if strings.HasSuffix(r.URL.Path, "-sound") {
		err = d.tables.BackupSound(r.Context(), tableOf(r), out, lock, func(l store.Loss) {
			loss, _ := json.Marshal(l) // cannot fail for strings and numbers
			w.Header().Add(lossesHeader, string(loss))
		})
	} else {
		err = d.tables.Backup(r.Context(), tableOf(r), out, lock)
	}
	if err != nil {
		if out.wrote {
			d.log.Error("backup was interrupted", "error", err)
			// Part of the backup has already been sent, so it is too late for an error status.
			inprocess.Abort(w, err)
			return
		}
		replyError(w, err)
	}
}

// trackingWriter is a writer that records whether anything was written.
type trackingWriter struct {
	w     io.Writer
	wrote bool
}

func (b *trackingWriter) Write(p []byte) (int, error) {
	b.wrote = true
	return b.w.Write(p)
}

func (d *dataRoutes) handleRestore(r *http.Request) (any, error) {
	var o struct {
		Unlock seal.Unlock
		Size   int64
	}
	file, drain, err := decodeOrder(r, &o)
	defer drain()
	if err != nil {
		return nil, err
	}
	b, err := d.budget()
	if err != nil {
		return nil, err
	}
	return b.Restore(r.Context(), tableOf(r), file, o.Unlock)
}
