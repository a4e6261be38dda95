package node

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"choir.example/internal/leaf/kind"
	"choir.example/model/data"
	"choir.example/node/inference"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// Commands on the data of a running node use its control socket. The body of a request is one line
// of JSON, followed by the file if there is one.

// Order is a request to import a file: a store.Source without Progress.
type Order struct {
	Name       string `json:"name"`                  // name of the file
	LabelsName string `json:"labels_name,omitempty"` // name of an IDX file's label file
	// part for all rows; empty: divide them by Shares
	Part   store.Part   `json:"part,omitempty"`
	Shares store.Shares `json:"shares"`           // used without Part; zero: DefaultShares
	Format data.Format  `json:"format,omitempty"` // of the file; empty: CSV
	// layout of a CSV file; SkipBad applies to every format
	CSV data.CSV `json:"csv"`
	// label of an IDX file that counts as true; 0: labels are 0 and 1
	Positive int   `json:"positive,omitempty"`
	Size     int64 `json:"size,omitempty"` // size of the file in bytes; 0 if unknown
	// length of an IDX label file in bytes; it comes before the images
	Labels int64 `json:"labels,omitempty"`
}

func (o Order) source() store.Source {
	return store.Source{Name: o.Name, Labels: o.LabelsName, Part: o.Part, Shares: o.Shares,
		Format: o.Format,
		CSV:    o.CSV, Positive: o.Positive, Size: o.Size}
}

// serveData adds the handlers for data.
func (n *Node) serveData(mux *http.ServeMux) {
	mux.HandleFunc("GET /v1/data/schema",
		answering(func(*http.Request) (any, error) { return n.Store().Schema(), nil }))
	mux.HandleFunc("POST /v1/data/schema", answering(n.controlSchema))
	mux.HandleFunc("GET /v1/data/list",
		answering(func(*http.Request) (any, error) { return n.Store().List(), nil }))
	mux.HandleFunc("POST /v1/data/delete", answering(n.deleteImport))
	mux.HandleFunc("POST /v1/data/import", answering(n.takeImport))
	mux.HandleFunc("POST /v1/data/backup", n.giveBackup)
	mux.HandleFunc("POST /v1/data/restore", answering(n.takeBackup))
}

func (n *Node) deleteImport(r *http.Request) (any, error) {
	id := r.URL.Query().Get("id")
	if n.server == nil {
		return n.Store().Delete(id)
	}
	return n.server.DeleteImport(id)
}

// ordered decodes the first line of the body and returns the rest, the file. Callers must call
// drain even if they refuse the file: the client reads no reply before it has sent everything.
func ordered(r *http.Request, what any) (file *bufio.Reader, drain func(), err error) {
	file = bufio.NewReaderSize(r.Body, 64<<10)
	line, err := file.ReadSlice('\n')
	if err == nil {
		err = json.Unmarshal(line, what)
	}
	if err != nil {
		err = fmt.Errorf("read the request: %w", err)
	}
	return file, func() { _, _ = io.Copy(io.Discard, file) }, err
}

func (n *Node) takeImport(r *http.Request) (any, error) {
	var o Order
	file, drain, err := ordered(r, &o)
	defer drain()
	if err != nil {
		return nil, err
	}
	if o.Labels > 0 {
		labels, err := readLabels(io.LimitReader(file, o.Labels))
		if err != nil {
			return nil, err
		}
		return n.Store().ImportIDX(r.Context(), file, bytes.NewReader(labels), o.source())
	}
	return n.Store().Import(r.Context(), file, o.source())
}

// maxLabels is the maximum size of a label file. It is kept in memory, because images and labels
// are read together.
const maxLabels = 64 << 20

func readLabels(r io.Reader) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, maxLabels+1))
	if err == nil && len(b) > maxLabels {
		err = fmt.Errorf("the label file is longer than %d bytes", maxLabels)
	}
	return b, err
}

func (n *Node) giveBackup(w http.ResponseWriter, r *http.Request) {
	var lock seal.Lock
	_, _, err := ordered(r, &lock)
	if err != nil {
		inference.ReplyError(w, http.StatusUnprocessableEntity, err)
		return
	}
	out := &begun{w: w}
	if err := n.Store().Backup(r.Context(), out, lock, nil); err != nil {
		if out.yes {
			n.deps.Log.Error("backup ended early", "error", err)
			panic(http.ErrAbortHandler) // breaks the stream, so that the client notices
		}
		inference.ReplyError(w, http.StatusUnprocessableEntity, err)
	}
}

// begun is a writer that knows whether anything was written.
type begun struct {
	w   io.Writer
	yes bool
}

func (b *begun) Write(p []byte) (int, error) {
	b.yes = true
	return b.w.Write(p)
}

func (n *Node) takeBackup(r *http.Request) (any, error) {
	var o struct {
		Unlock seal.Unlock
		Size   int64
	}
	file, drain, err := ordered(r, &o)
	defer drain()
	if err != nil {
		return nil, err
	}
	return n.Store().Restore(r.Context(), file, o.Unlock, o.Size, nil)
}

// order returns the body of a request.
func order(what any, file io.Reader) (io.Reader, error) {
	b, err := json.Marshal(what)
	if err != nil {
		return nil, err
	}
	return io.MultiReader(bytes.NewReader(append(b, '\n')), file), nil
}

// SetSchema sets the schema of the node's rows. See Store.SetSchema.
func (c *Controller) SetSchema(ctx context.Context, schema *data.Schema) error {
	return c.call(ctx, http.MethodPost, "/v1/data/schema", bytes.NewReader(schema.Encode()),
		&struct{}{})
}

// List returns the imports. See Store.List.
func (c *Controller) List(ctx context.Context) ([]store.Import, error) {
	var out []store.Import
	return out, c.call(ctx, http.MethodGet, "/v1/data/list", nil, &out)
}

// Delete deletes an import by its id or the start of the id. See Store.Delete.
func (c *Controller) Delete(ctx context.Context, id string) (store.Import, error) {
	var out store.Import
	return out, c.call(ctx, http.MethodPost, "/v1/data/delete?id="+url.QueryEscape(id), nil, &out)
}

// Import imports a file. See Store.Import. It does not call the source's Progress.
func (c *Controller) Import(
	ctx context.Context, file io.Reader, src store.Source,
) (store.Imported, error) {
	return c.transfer(ctx, file, src, 0)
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
		return store.Imported{},
			kind.Of(fmt.Errorf("import %s: the label file %s is empty", src.Name, src.Labels),
				store.ErrNotImported)
	}
	return c.transfer(ctx, io.MultiReader(bytes.NewReader(b), io.LimitReader(images, length)), src,
		int64(len(b)))
}

func (c *Controller) transfer(
	ctx context.Context, file io.Reader, src store.Source, labels int64,
) (out store.Imported, err error) {
	body, err := order(Order{Name: src.Name, LabelsName: src.Labels, Part: src.Part,
		Shares: src.Shares, Format: src.Format, CSV: src.CSV, Positive: src.Positive, Size: src.Size,
		Labels: labels}, file)
	if err != nil {
		return out, err
	}
	return out, c.call(ctx, http.MethodPost, "/v1/data/import", body, &out)
}

// Backup writes a backup of the store to w. See Store.Backup.
func (c *Controller) Backup(ctx context.Context, w io.Writer, lock seal.Lock) error {
	body, err := order(lock, http.NoBody)
	if err != nil {
		return err
	}
	resp, err := c.send(ctx, http.MethodPost, "/v1/data/backup", body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(w, resp.Body); err != nil {
		return fmt.Errorf("the backup stopped early; the node's log says why: %w", err)
	}
	return nil
}

// Restore restores a backup into the node's store. See Store.Restore.
func (c *Controller) Restore(
	ctx context.Context, file io.Reader, unlock seal.Unlock, size int64,
) ([]store.Import, error) {
	body, err := order(struct {
		Unlock seal.Unlock
		Size   int64
	}{unlock, size}, file)
	if err != nil {
		return nil, err
	}
	var out []store.Import
	return out, c.call(ctx, http.MethodPost, "/v1/data/restore", body, &out)
}
