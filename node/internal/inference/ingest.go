package inference

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
	"choir.example/model/data"
	"choir.example/node/store"
)

// rowsImport is the name of the import that holds rows received over HTTP.
const rowsImport = "http"

// ingestReply is the response to a batch of rows that was stored.
type ingestReply struct {
	Table string `json:"table"`
	store.Appended
}

// ingestErrorReply is the response to a rejected batch. None of the batch's rows were stored.
type ingestErrorReply struct {
	ErrorReply
	Line int    `json:"line,omitempty"` // line number of the first invalid row, counted from 1
	Hint string `json:"hint,omitempty"`
}

// handleRows handles POST /v2/tables/NAME/rows.
func (s *Server) handleRows(w http.ResponseWriter, r *http.Request) {
	if !s.authorizes(r) {
		s.fail(w, r, newRequestError(failedToken, errToken))
		return
	}
	taken := ingestReply{Table: r.PathValue("table")}
	err := s.readBody(w, r, func(body []byte) error {
		table, err := s.deps.tableByName(taken.Table)
		if err != nil {
			return err
		}
		src, err := sourceOf(r.URL.RawQuery, body)
		if err == nil {
			taken.Appended, err = s.addRows(r.Context(), table, body, src,
				r.Header.Get("Idempotency-Key"))
		}
		return err
	})
	switch {
	case err == nil:
		Reply(w, http.StatusOK, taken)
	case errors.As(err, new(*requestError)):
		s.fail(w, r, err)
	default:
		writeIngestError(w, err)
	}
}

// tableByName returns the table with the given name.
func (d *Deps) tableByName(name string) (*store.Store, error) {
	if d.Tables == nil {
		if d.Store == nil || d.Store.Schema() == nil || d.Store.Schema().Name != name {
			return nil, usererr.WithKind(fmt.Errorf("there is no table %.40q", name), store.ErrNoTable)
		}
		return d.Store, nil
	}
	table, err := d.Tables.For(&schemas.Schema{Name: name})
	if err != nil && !errors.Is(err, store.ErrNoTable) {
		err = usererr.WithKind(err, store.ErrNotStored)
	}
	return table, err
}

// compressedMagics lists the magic numbers of gzip, xlsx and Parquet files. These formats are
// rejected because they could decompress to more than MaxBody.
var compressedMagics = []string{"\x1f\x8b", "PK\x03\x04", "PAR1"}

func isCompressed(body []byte) bool {
	return slices.ContainsFunc(compressedMagics,
		func(p string) bool { return bytes.HasPrefix(body, []byte(p)) })
}

// sourceOf returns the import options for a batch of rows that was sent over HTTP. It reads them
// from the URL's query parameters, which correspond to the flags of choir data import.
func sourceOf(query string, body []byte) (src store.Source, err error) {
	if isCompressed(body) {
		return src, errors.New("body: expected JSON lines or CSV; set Content-Encoding for gzip, and " +
			"import other formats with choir data import")
	}
	var o data.Options
	var asIs string
	known := map[string]*string{"format": &o.Format, "separator": &o.Separator, "numbers": &o.Numbers,
		"dates": &o.Dates, "zone": &o.Zone, "missing": &o.Missing, "positive": &o.Positive,
		"encoding": &o.Encoding, "part": (*string)(&src.Part), "as_is": &asIs,
		"source": &src.System}
	given, err := url.ParseQuery(query)
	if err != nil {
		return src, fmt.Errorf("query: %w; encode semicolons as %%3B", err)
	}
	for name, values := range given {
		if known[name] == nil || len(values) > 1 {
			return src, fmt.Errorf("query: parameter %.40q is unknown or repeated; the valid "+
				"parameters are %s", name,
				strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		}
		*known[name] = values[0]
	}
	if err := records.CheckSourceName(src.System); err != nil {
		return src, fmt.Errorf("query: %w", err)
	}
	// A client that sends zone=+08:00 without escaping it gets " 08:00", because URL decoding turns
	// + into a space. Restore the plus sign.
	if len(o.Zone) == len(" 08:00") && o.Zone[0] == ' ' {
		o.Zone = "+" + o.Zone[1:]
	}
	// A table's stored format options, such as its date format, describe the files that are usually
	// imported into it. A JSON body comes from a different program, so those options must not be
	// applied to it.
	start := bytes.TrimLeft(body, "\ufeff \t\r\n")
	src.Unrelated = bytes.HasPrefix(start, []byte("{")) || bytes.HasPrefix(start, []byte("["))
	if o.AsIs = given.Has("as_is") && asIs != "false"; o.AsIs && asIs != "" && asIs != "true" {
		return src, fmt.Errorf("query: as_is is %.40q; expected true or false", asIs)
	}
	src.Name = rowsImport
	if src.Format, src.CSV, err = o.How(); err != nil {
		return src, fmt.Errorf("query: %w", err)
	}
	return src, nil
}

// addRows stores a batch of rows in a table. It also adds the rows to the customer histories that
// recommenders keep in memory.
func (s *Server) addRows(
	ctx context.Context, table *store.Store, body []byte, src store.Source, token string,
) (store.Appended, error) {
	s.recent.erasing.RLock()
	defer s.recent.erasing.RUnlock()
	lock := s.tableLockOf(table.Schema())
	defer lock.lockForWrite()()
	if err := s.deps.checkKeyed(table.Schema()); err != nil {
		return store.Appended{}, err
	}
	src.Shares = s.deps.Shares
	queue := func() func() (store.Appended, error) {
		lock.parsing.Lock()
		defer lock.parsing.Unlock()
		return table.QueueAppend(ctx, bytes.NewReader(body), src, token, func(got store.Appended) {
			if got.To > got.From {
				s.applyStored(table, store.Taken{Before: got.Before, After: got.After})
			}
		})
	}
	wait := queue()
	got, err := wait()
	if got.To > got.From {
		s.prepareHistoryFeatures()
	}
	return got, err
}

// applyStored adds the table's newest write to the histories of all recommenders. The store calls
// it between that write and the next.
func (s *Server) applyStored(table *store.Store, taken store.Taken) {
	for _, m := range s.models() {
		m.histories.applyStored(table, table.Schema(), taken, table.Revision()-1)
	}
}

func (s *Server) prepareHistoryFeatures() {
	for _, m := range s.models() {
		m.historyFeatures.prepare()
	}
}

// ingestErrors maps errors about rows to an HTTP status code and a hint. The first match is used,
// and code 0 means 400 Bad Request.
var ingestErrors = []struct {
	err  error
	code int
	hint string
}{
	{store.ErrNoTable, http.StatusNotFound, "create the table with choir data schema FILE"},
	{errNoKey, 0, noKeyHint},
	{store.ErrTooManyRows, http.StatusRequestEntityTooLarge, "send smaller batches"},
	{store.ErrTokenReused, http.StatusUnprocessableEntity, ""},
	{store.ErrDiskFull, http.StatusServiceUnavailable,
		"free disk space on the node, then send the batch again"},
	{store.ErrNotStored, http.StatusServiceUnavailable,
		"send the batch again later; run choir node status to check for damage"},
	{validate.ErrIncompleteEvent, 0, "an event needs a session or a customer, and an item or a " +
		"search term; leave out other events, such as views of the home page"},
	{validate.ErrZone, 0, "name the time zone with ?zone=, or send times with an offset such as +01:00"},
	{validate.ErrGuests, 0, "only if each such id is one real customer, add ?as_is"},
	{validate.ErrRejected, 0, "correct the batch; if it is already correct, add ?as_is"},
	{validate.ErrTotals, 0, "remove the totals row and send the batch again; if the row is ordinary " +
		"data, add ?as_is"},
	{validate.ErrThousands, 0, "specify the number format by showing how 1249.5 is written, such as " +
		"?numbers=1,249.5"},
	{validate.ErrDecimalComma, 0, "for a decimal comma, add ?numbers=1249,5"},
	{schemas.ErrDates, 0, "add ?dates=day-first or ?dates=month-first"},
	{validate.ErrMissingWord, 0, "list the strings that mean a missing value, such as " +
		"?missing=NA,NULL"},
	{validate.ErrLabelWords, 0, "specify what the label's values mean: add ?positive=ja if " +
		"\"ja\" means true, or list open outcomes under the label's key pending in the schema"},
	{validate.ErrEncoding, 0, "send UTF-8, or name the encoding, as in ?encoding=windows-1252"},
	{validate.ErrUnknownColumn, 0, "if the unknown column is another name for an existing column, " +
		"add the name to that column's aliases; otherwise list it under ignore in the schema"},
	{schemas.ErrNewID, 0, "if the id is new, extend the schema with choir data schema FILE"},
	{store.ErrNotImported, 0,
		"correct the batch, or extend the schema with choir data schema FILE; a CSV batch must include " +
			"its header"},
}

// zoneParameter rewrites advice on the flag --zone for HTTP clients.
var zoneParameter = strings.NewReplacer("set --zone to", "set ?zone= to", "--zone UTC", "?zone=UTC")

func writeIngestError(w http.ResponseWriter, err error) {
	errReply, code := ingestErrorReply{ErrorReply: newErrorReply(err)}, 0
	if bad, ok := errors.AsType[*validate.BadRow](err); ok {
		errReply.BadRow, errReply.Line = true, bad.Line
	}
	for _, known := range ingestErrors {
		if errors.Is(err, known.err) {
			code, errReply.Hint = known.code, known.hint
			break
		}
	}
	errReply.Error = zoneParameter.Replace(errReply.Error)
	if errReply.Strict {
		errReply.Hint += "; the table would accept these rows with grow: true in its schema"
	}
	Reply(w, cmp.Or(code, http.StatusBadRequest), errReply)
}

// errEventFeedback refuses feedback for an event log. An outcome does not say what kind of event it
// was, and the shop would post the same event again.
func errEventFeedback(s *schemas.Schema) error {
	return fmt.Errorf("table %s is an event log, which takes no feedback; post the visitor's next "+
		"event to /v2/tables/%[1]s/rows, or import it with choir data import", s.Name)
}
