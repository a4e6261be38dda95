package table

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/keyindex"
)

// chunkBytes is the size at which a chunk of the prediction log is full. Each write repeats the
// last chunk, so it is small.
const chunkBytes = 48 << 10

// LogPredictions adds the first prediction for each key whose outcome the table did not have at the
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
	w := &logWriter{tx: tx, logged: tx.loggedKeys(batches[0].Model), gate: tx.NewGate(records.Loose),
		erased: ErasedBy(tx.Schema(), *tx.tombstones)}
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
	row           schemas.Row // in the table's schema
	key           keyindex.Key
	order         int  // position in the batch
	stored, final bool // whether the table has a row with this key, and its outcome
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
	all, err := w.requestsOf(b, asOf)
	if err != nil {
		return err
	}
	b.Header.Identity = identityColumns(own)
	owners, header := forget.OwnersOf(own), b.Header.Encode()
	id := w.tx.table.loggedSchema.Get(b.Schema,
		func() string { return predictionlog.SchemaID(b.Schema) })
	for _, r := range all {
		switch {
		case r.final:
			w.counts.Known++
			continue
		case !w.logged.wants(r.Key):
			continue
		case len(owners) > 0 && owners.Lacks(r.row) && !r.stored && !schemas.HasTotals(b.Schema):
			w.counts.NoOwner++
			continue
		case w.erased(r.row, &engine.Meta{Arrived: r.At}) || !w.gate.Admit(r.row, "", forget.Zoneless):
			continue
		case outdated: // rows have been removed since the request
			r.History = nil
		}
		r.Identity = w.identity[:0]
		for _, name := range b.Header.Identity {
			r.Identity = append(r.Identity, r.row[w.tx.Shape().Columns[name][0]])
		}
		p := predictionlog.Period{Model: b.Model, Release: b.Release, Schema: id,
			Day: time.Unix(r.At, 0).UTC().Truncate(24 * time.Hour)}
		if p != w.period || !hasRoom(w.chunk, header) {
			if err := w.openChunk(p, b.Schema, header); err != nil {
				return err
			}
		}
		w.chunk, w.identity = r.Append(w.chunk), r.Identity
		w.logged.add(r.Key)
		w.counts.Logged++
	}
	return nil
}

// requestsOf returns the predictions that may be logged. Forecasts of totals bring their own keys,
// and belong to no row or customer.
func (w *logWriter) requestsOf(b *predictionlog.Batch, asOf *engine.Snapshot) ([]*request, error) {
	var all []*request
	if schemas.HasTotals(b.Schema) {
		for i := range b.Entries {
			if e := &b.Entries[i]; e.Key != 0 {
				all = append(all, &request{Entry: e, row: w.tx.Shape().Blank})
			}
		}
		return all, nil
	}
	all = w.newRequests(b)
	return all, matchStoredRows(asOf, all)
}

// newRequests returns the requests whose keys the log wants, sorted by key.
func (w *logWriter) newRequests(b *predictionlog.Batch) (all []*request) {
	own, keys := w.tx.Schema(), schemas.NewKeys(b.Table) // a key may have values that `own` lacks
	if !slices.Equal(KeyColumns(own), KeyColumns(b.Table)) {
		return nil
	}
	for i, row := range b.Rows {
		key, ok := RowKey(keys, row)
		e := &b.Entries[i]
		e.Key = predictionlog.Key(key.High)
		if !ok {
			w.counts.NoKey++
		} else if w.logged.wants(e.Key) {
			all = append(all, &request{Entry: e, row: row, key: key, order: i})
		}
	}
	if b.Table != own && len(all) > 0 {
		terms := schemas.NewTerms(b.Table, own)
		for _, r := range all {
			r.row = terms.Convert(r.row)
		}
	}
	slices.SortFunc(all, func(a, b *request) int {
		return cmp.Or(cmp.Compare(a.key.High, b.key.High), a.order-b.order)
	})
	return all
}

// snapshotValues lets a key index be read from a snapshot.
type snapshotValues struct {
	keyindex.Values // nil, because lookups write nothing
	sn              *engine.Snapshot
}

func (v snapshotValues) Get(room []byte, name string) ([]byte, error) {
	return v.sn.ValueInto(room, name)
}

// matchStoredRows looks up the requests' keys. A request takes a missing owner or time from its
// stored row, so that erasure and expiry reach it even if that row's import is deleted.
func matchStoredRows(sn *engine.Snapshot, all []*request) error {
	index, err := keyindex.Open(snapshotValues{sn: sn}, keyIndexName)
	if err != nil {
		return err
	}
	st, byKey, blocks := sn.State(), map[keyindex.Key][]*request{}, map[*engine.Block]bool{}
	for _, r := range all {
		e, found, err := index.Find(r.key)
		if err != nil {
			return err
		}
		if b := st.Block(e.Place); found && b != nil {
			byKey[r.key], blocks[b] = append(byKey[r.key], r), true
		}
	}
	keys, identity := schemas.NewKeys(st.Schema), identityColumns(st.Schema)
	var rows engine.Rows
	for b := range blocks {
		if err := sn.ReadBlock(b, &rows); err != nil {
			return err
		}
		for i, m := range rows.Meta {
			key, _ := RowKey(keys, rows.Row(i))
			for _, r := range byKey[key] {
				r.stored, r.final = true, !m.Waiting
				for _, name := range identity {
					if at := st.Shape.Columns[name][0]; math.IsNaN(r.row[at]) {
						r.row[at] = rows.Row(i)[at]
					}
				}
			}
		}
	}
	return nil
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
