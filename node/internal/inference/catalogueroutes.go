package inference

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/productfile"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/unavailable"
	"choir.example/internal/data/validate"
	"choir.example/node/store"
)

// handleUnavailable handles GET and POST /v2/tables/NAME/unavailable. Both reply with the list.
func (s *Server) handleUnavailable(w http.ResponseWriter, r *http.Request) {
	s.withCatalogue(w, r, func(c *store.Catalogue) (any, error) {
		var change unavailable.Change
		if r.Method == http.MethodPost {
			err := s.readBody(w, r, func(body []byte) error {
				err := decodeStrict(body, &change, unavailable.MaxChange)
				return newRequestError(failedBody, err)
			})
			if err != nil {
				return nil, err
			}
		}
		return c.ChangeUnavailable(r.Context(), change)
	})
}

// describeCatalogue handles GET /v2/tables/NAME/catalogue.
func (s *Server) describeCatalogue(w http.ResponseWriter, r *http.Request) {
	s.withCatalogue(w, r, func(c *store.Catalogue) (any, error) { return c.Summary() })
}

// handleProducts handles POST /v2/tables/NAME/catalogue.
func (s *Server) handleProducts(w http.ResponseWriter, r *http.Request) {
	s.withCatalogue(w, r, func(c *store.Catalogue) (any, error) {
		var done store.CatalogueImport
		err := s.readBody(w, r, func(body []byte) error {
			o, err := productOptions(r.URL.RawQuery, body)
			if err != nil {
				return newRequestError(failedBody, err)
			}
			done, err = c.Import(r.Context(), bytes.NewReader(body), o)
			return err
		})
		return done, err
	})
}

// withCatalogue replies with the result of f for the table in the request's path.
func (s *Server) withCatalogue(
	w http.ResponseWriter, r *http.Request, f func(*store.Catalogue) (any, error),
) {
	if !s.authorizes(r) {
		s.fail(w, r, newRequestError(failedToken, errToken))
		return
	}
	var reply any
	table, err := s.deps.tableByName(r.PathValue("table"))
	if err == nil {
		reply, err = f(table.Catalogue())
		s.SettleCatalogue(table)
	}
	switch {
	case err == nil:
		Reply(w, http.StatusOK, reply)
	case errors.As(err, new(*requestError)):
		s.fail(w, r, err)
	case errors.Is(err, store.ErrNoTable):
		ReplyError(w, http.StatusNotFound, err)
	case errors.Is(err, unavailable.ErrInvalid), errors.Is(err, productfile.ErrInvalid):
		Reply(w, http.StatusBadRequest, productsErrorReply(err))
	default:
		ReplyError(w, http.StatusServiceUnavailable, err)
	}
}

func productsErrorReply(err error) ingestErrorReply {
	reply := ingestErrorReply{ErrorReply: newErrorReply(err)}
	if bad, ok := errors.AsType[*validate.BadRow](err); ok {
		reply.BadRow = true
		reply.Line = bad.Line
	}
	switch {
	case errors.Is(err, productfile.ErrColumns):
		reply.Hint = "name the columns, as in ?id=sku&title=name&available=stock&attributes=brand"
	case errors.Is(err, store.ErrRepeatedID):
		reply.Hint = "if the rows are variants of one product, add ?variants"
	}
	return reply
}

// productOptions reads the query parameters that correspond to the flags of choir data catalogue.
func productOptions(query string, body []byte) (o productfile.Options, err error) {
	if isCompressed(body) {
		return o, errors.New("body: expected JSON or CSV; set Content-Encoding for gzip, and " +
			"import other formats with choir data catalogue")
	}
	given, err := url.ParseQuery(query)
	if err != nil {
		return o, fmt.Errorf("query: %w; encode semicolons as %%3B", err)
	}
	var format dialects.Options
	var attributes string
	texts := map[string]*string{"id": &o.Columns.ID, "title": &o.Columns.Title,
		"available": &o.Columns.Available, "attributes": &attributes,
		"separator": &format.Separator, "encoding": &format.Encoding}
	flags := map[string]*bool{"replace": &o.Replace, "variants": &o.Variants, "as_is": &format.AsIs}
	for name, values := range given {
		value := values[0]
		switch {
		case len(values) > 1 || texts[name] == nil && flags[name] == nil:
			known := slices.AppendSeq(slices.Sorted(maps.Keys(texts)), slices.Values(
				slices.Sorted(maps.Keys(flags))))
			return o, fmt.Errorf("query: parameter %.40q is unknown or repeated; the valid "+
				"parameters are %s", name, strings.Join(known, ", "))
		case texts[name] != nil:
			*texts[name] = value
		case value != "" && value != "true" && value != "false":
			return o, fmt.Errorf("query: %s is %.40q; expected true or false", name, value)
		default:
			*flags[name] = value != "false"
		}
	}
	if attributes != "" {
		o.Columns.Attributes = strings.Split(attributes, ",")
	}
	o.Name = "body"
	o.Unattended = true
	if o.Format, o.CSV, err = readers.Configure(format); err != nil {
		return o, fmt.Errorf("query: %w", err)
	}
	return o, nil
}
