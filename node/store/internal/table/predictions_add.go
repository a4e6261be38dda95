package table

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
)

// chunkBytes is the size at which a chunk of the prediction log is full. Each write repeats the
// last chunk, so it is small.
const chunkBytes = 48 << 10

// LogPredictions adds the first prediction for each row whose outcome the table did not have at the
// time of the request. asOf holds a snapshot from that time for each batch, because feedback may be
// faster than the log. All batches must be from one model.
func (t *Table) LogPredictions(
	ctx context.Context, batches []*predictionlog.Batch, asOf []*engine.Snapshot,
) (_ predictionlog.Counts, err error) {
	tx, err := t.Edit(ctx)
	if err != nil {
		return predictionlog.Counts{}, err
	}
	defer tx.Abort()
	if !schemas.LogsPredictions(tx.Schema()) {
		return predictionlog.Counts{}, nil
	}
	w := &logWriter{tx: tx, logged: tx.loggedKeys(batches[0].Model),
		gate:   tx.NewGate(records.Loose),
		erased: ErasedBy(tx.Schema(), *tx.tombstones), owners: forget.OwnersOf(tx.Schema()),
		matcher: NewMatcher(tx.Schema(), tx.Value)}
	w.matcher.Partial = true
	for i := 0; err == nil && i < len(batches); i++ {
		err = w.add(batches[i], asOf[i])
	}
	if err == nil && w.counts.Logged > 0 {
		err = cmp.Or(w.putChunk(), tx.thinPredictions(w.logged))
		if err == nil {
			err = tx.Commit()
		}
	}
	if err != nil {
		t.logged.Clear()
	}
	return w.counts, err
}

// logWriter adds one model's predictions to the log.
type logWriter struct {
	tx       *Tx
	logged   *loggedKeys
	gate     *forget.Gate
	erased   Predicate
	owners   forget.Owners
	matcher  *predictionlog.Matcher
	counts   predictionlog.Counts
	identity []float64 // a buffer

	// The remaining fields describe the chunk that is being filled.
	period predictionlog.Period
	number int
	chunk  []byte
}

// request is a prediction that may be logged.
type request struct {
	*predictionlog.Entry
	row   schemas.Row // in the table's schema
	index int         // in the batch
	// stored is true if the table has the request's key or order, and final if it has its outcome.
	stored, final bool
}

func (w *logWriter) add(b *predictionlog.Batch, asOf *engine.Snapshot) error {
	own, outdated := w.tx.Schema(), asOf.Err() != nil
	if outdated || asOf.State().Shape.ID != w.tx.Shape().ID {
		asOf = w.tx.table.Pin()
		defer asOf.Close()
	}
	if len(w.logged.all) >= predictionlog.Capacity {
		b.Bound = w.logged.largest
	}
	b.Header.Identity = predictionlog.IdentityColumns(own)
	all, err := w.requestsOf(b, asOf)
	if err != nil {
		return err
	}
	header := b.Header.Encode()
	id := w.tx.table.loggedSchema.Get(b.Schema,
		func() string { return predictionlog.SchemaID(b.Schema) })
	for i := range all {
		r := &all[i]
		switch {
		case r.final:
			w.counts.Known++
			continue
		case !w.logged.wants(r.Key):
			continue
		case len(w.owners) > 0 && w.owners.Lacks(r.row) && !r.stored &&
			b.Schema.Problem() != schemas.Totals:
			w.counts.NoOwner++
			continue
		case w.erased(r.row, &engine.Meta{Arrived: r.At, Aliases: r.Aliases}),
			!w.gate.Admit(r.row, r.Aliases, forget.Zoneless):
			continue
		case outdated: // rows have been removed since the request
			r.History = nil
		}
		w.setIdentity(&b.Header, r)
		p := predictionlog.Period{Model: b.Model, Release: b.Release, Schema: id,
			Day: time.Unix(r.At, 0).UTC().Truncate(24 * time.Hour)}
		if p != w.period || !hasRoom(w.chunk, header) {
			if err := w.openChunk(p, b.Schema, header); err != nil {
				return err
			}
		}
		w.chunk = b.Header.Append(w.chunk, r.Entry)
		w.logged.add(r.Key)
		w.counts.Logged++
	}
	return nil
}

// setIdentity sets an entry's identity from its row. It is valid until the next call.
func (w *logWriter) setIdentity(h *predictionlog.Header, r *request) {
	w.identity = w.identity[:0]
	for _, name := range h.Identity {
		w.identity = append(w.identity, r.row[w.tx.Shape().Columns[name][0]])
	}
	r.Identity = w.identity
}

// requestsOf returns the predictions that may be logged. Forecasts of totals bring their own keys,
// and belong to no row or customer.
func (w *logWriter) requestsOf(b *predictionlog.Batch, asOf *engine.Snapshot) ([]request, error) {
	var all []request
	if b.Schema.Problem() == schemas.Totals {
		for i := range b.Entries {
			if e := &b.Entries[i]; e.Key != 0 {
				all = append(all, request{Entry: e, row: w.tx.Shape().Blank})
			}
		}
		return all, nil
	}
	all = w.newRequests(b)
	return all, w.matchStoredLines(ViewOf(asOf), b, all)
}

// newRequests returns the requests whose keys the log wants.
func (w *logWriter) newRequests(b *predictionlog.Batch) []request {
	own := w.tx.Schema()
	if !filesAlike(own, b.Table) {
		return nil
	}
	filing := predictionlog.NewFiling(b.Table)
	// Sorting is several times faster if it need not follow pointers to the entries.
	type place struct {
		key   predictionlog.Key
		index int
	}
	wanted := make([]place, 0, len(b.Rows))
	for i, row := range b.Rows {
		e := &b.Entries[i]
		if e.Key == 0 {
			w.counts.NoKey++
			continue
		}
		if e.Key == e.Record && !w.matcher.ByKey() { // another source may have the same key
			e.Key = filing.LineKey(e.Record, row, 0)
		}
		if w.logged.wants(e.Key) {
			wanted = append(wanted, place{e.Key, i})
		}
	}
	// Readers that sample the first entries of a period then get a random sample.
	slices.SortFunc(wanted, func(a, b place) int {
		if a.key != b.key {
			return cmp.Compare(a.key, b.key)
		}
		return a.index - b.index
	})
	all := make([]request, len(wanted))
	for n, p := range wanted {
		all[n] = request{Entry: &b.Entries[p.index], row: b.Rows[p.index], index: p.index}
	}
	if b.Table != own && len(all) > 0 {
		terms := schemas.NewTerms(b.Table, own)
		for n := range all {
			all[n].row = terms.Convert(all[n].row)
		}
	}
	return all
}

func hasRoom(chunk, header []byte) bool {
	return bytes.HasPrefix(chunk, header) && len(chunk) < len(header)+chunkBytes
}

// openChunk continues the period's last chunk, or starts another.
func (w *logWriter) openChunk(p predictionlog.Period, s *schemas.Schema, header []byte) error {
	if err := w.putChunk(); err != nil {
		return err
	}
	w.period, w.number, w.chunk = p, 0, w.chunk[:0]
	if names := w.tx.ValueNames(p.Prefix()); len(names) > 0 {
		_, w.number = predictionlog.ParseName(names[len(names)-1])
		w.chunk, _ = w.tx.ValueInto(w.chunk, names[len(names)-1]) // a damaged chunk has no room
	}
	if !hasRoom(w.chunk, header) {
		w.number, w.chunk = w.number+1, append(w.chunk[:0], header...)
	}
	if name := predictionlog.SchemaPrefix + p.Schema; len(w.tx.ValueNames(name)) == 0 {
		return w.tx.PutValue(name, s.Encode())
	}
	return nil
}

func (w *logWriter) putChunk() error {
	if w.chunk == nil {
		return nil
	}
	return w.tx.PutValue(w.period.ChunkName(w.number), w.chunk)
}
