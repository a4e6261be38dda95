package node

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"choir.example/internal/data/productfile"
	"choir.example/internal/data/unavailable"
	"choir.example/node/internal/inference"
	"choir.example/node/store"
)

// serveCatalogue adds the handlers for a table's catalogue.
func (d *dataRoutes) serveCatalogue(mux *http.ServeMux) {
	handle := func(pattern string, f func(*store.Catalogue, *http.Request) (any, error)) {
		mux.HandleFunc(pattern, jsonHandler(func(r *http.Request) (any, error) {
			table, err := d.tables.Find(tableOf(r))
			if err != nil {
				return nil, err
			}
			defer d.server.SettleCatalogue(table)
			return f(table.Catalogue(), r)
		}))
	}
	handle("GET /v1/data/catalogue",
		func(c *store.Catalogue, _ *http.Request) (any, error) { return c.Summary() })
	handle("POST /v1/data/catalogue-clear",
		func(c *store.Catalogue, r *http.Request) (any, error) { return c.Clear(r.Context()) })
	handle("POST /v1/data/unavailable", handleUnavailable)
	mux.HandleFunc("POST /v1/data/catalogue", jsonHandler(d.handleImportCatalogue))
}

func handleUnavailable(c *store.Catalogue, r *http.Request) (any, error) {
	var change unavailable.Change
	body := http.MaxBytesReader(nil, r.Body, inference.MaxBody)
	if err := json.NewDecoder(body).Decode(&change); err != nil {
		return nil, fmt.Errorf("read the items: %w", err)
	}
	return c.ChangeUnavailable(r.Context(), change)
}

func (d *dataRoutes) handleImportCatalogue(r *http.Request) (any, error) {
	var o productfile.Options
	file, drain, err := decodeOrder(r, &o)
	defer drain()
	if err != nil {
		return nil, err
	}
	table, err := d.tables.Find(tableOf(r))
	if err != nil {
		return nil, err
	}
	defer d.server.SettleCatalogue(table)
	return table.Catalogue().Import(r.Context(), file, o)
}

// Catalogue describes the table's catalogue.
func (c *Controller) Catalogue(ctx context.Context) (sum store.CatalogueSummary, err error) {
	err = c.call(ctx, http.MethodGet, c.path("catalogue"), nil, &sum)
	return sum, err
}

// ImportCatalogue adds or updates the products of a file in the table's catalogue.
func (c *Controller) ImportCatalogue(
	ctx context.Context, file io.Reader, o productfile.Options,
) (done store.CatalogueImport, err error) {
	body, err := encodeOrder(o, file)
	if err == nil {
		err = c.call(ctx, http.MethodPost, c.path("catalogue"), body, &done)
	}
	return done, err
}

// ClearCatalogue removes all products from the table's catalogue. Unavailable items stay so.
func (c *Controller) ClearCatalogue(ctx context.Context) (done store.CatalogueImport, err error) {
	err = c.call(ctx, http.MethodPost, c.path("catalogue-clear"), nil, &done)
	return done, err
}

// ChangeUnavailable changes which of the table's items are unavailable, and returns them all.
func (c *Controller) ChangeUnavailable(
	ctx context.Context, change unavailable.Change,
) (*unavailable.List, error) {
	b, _ := json.Marshal(change) // cannot fail for strings
	list := new(unavailable.List)
	return list, c.call(ctx, http.MethodPost, c.path("unavailable"), bytes.NewReader(b), list)
}
