package ingest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/keyindex"
	"choir.example/node/store/internal/table"
)

// Appended is the result of Append.
type Appended struct {
	Added int `json:"added"` // new rows
	// Replaced is the number of stored rows that were replaced by a row with the same key but
	// different values.
	Replaced  int `json:"replaced"`
	Unchanged int `json:"unchanged"` // rows that the table already had
	// Already is true if the batch was stored earlier, so that this call was a retry.
	Already bool `json:"already"`
	// invalid rows that were skipped, and validation warnings
	Skipped validate.Skipped `json:"skipped"`

	Expired int `json:"expired,omitempty"` // rows skipped as older than the retention period
	Blocked int `json:"blocked,omitempty"` // rows skipped because their row owner was erased

	// Matured is the number of stored rows whose labels this batch made final under the schema's
	// label delay. TableWaiting is the number of the table's rows whose outcome is still not known.
	Matured      int `json:"matured,omitempty"`
	TableWaiting int `json:"table_waiting,omitempty"`

	// Grown describes the categories and ranges that the rows added to the schema (see
	// Schema.Grow).
	Grown growth.Grown `json:"grown,omitempty"`

	// Before holds the old values of the replaced rows. After holds the new values of the replaced
	// and added rows.
	Before, After []schemas.Row `json:"-"`
	// From and To are the store's Revision before and after the batch.
	From, To uint64 `json:"-"`
	// Schema is the schema of the rows in the Before and After fields.
	Schema *schemas.Schema `json:"-"`
}

// ErrTokenReused is returned by Append if the idempotency token was already used for different
// rows.
var ErrTokenReused = errors.New("this idempotency key was already used for different rows; use a " +
	"unique key for each batch")

// ErrTooManyRows is returned by Append if a batch would use too much memory.
var ErrTooManyRows = errors.New("the batch has too many rows")

// Limits on the number of rows and the total number of values in a batch.
const (
	maxBatchRows   = 10_000
	maxBatchValues = 1 << 20
)

// QueueAppend atomically adds a batch of rows, for callers that send rows as they are produced. See
// store.Store.QueueAppend.
func (im *Importer) QueueAppend(
	ctx context.Context, r io.Reader, src Source, token string, stored func(Appended),
) (wait func() (Appended, error)) {
	src.Name, src.batch = cmp.Or(src.Name, "rows"), true
	src.Exports = ""
	src.Replace = false
	fail := func(err error) (Appended, error) {
		return Appended{}, usererr.WithKind(fmt.Errorf("add rows to %s: %w", im.table.Path(), err),
			ErrNotImported)
	}
	b := &batchWriter{history: &im.batchHistory, src: &src, token: token}
	defer b.discardUnusedWords()
	if err := b.read(ctx, r, im); err != nil {
		return func() (Appended, error) { return fail(err) }
	}
	tx, err := im.table.Join(ctx)
	if err != nil {
		return func() (Appended, error) { return fail(usererr.WithKind(err, engine.ErrNotStored)) }
	}
	defer tx.Abort()
	tx.OnPublish(func() { stored(b.Appended) })
	err = b.store(ctx, tx)
	return func() (Appended, error) {
		// Even a retry or a refusal must wait, because it may rest on a queued batch.
		err := cmp.Or(tx.Wait(), err)
		// Even a batch that fails has stored its tombstones, and a retry would not find them new.
		err = cmp.Or(err, b.destroyBlocked(context.WithoutCancel(ctx), im))
		if errors.Is(err, ErrRepeatedKey) || errors.Is(err, ErrTokenReused) {
			return fail(err)
		}
		if err != nil {
			// The rows were valid but could not be stored. Mark the error so that callers can tell
			// it from invalid input.
			return fail(usererr.WithKind(err, engine.ErrNotStored))
		}
		b.TableWaiting = im.table.State().Waiting()
		return b.Appended, nil
	}
}

// batchWriter holds the state of one call to Append.
type batchWriter struct {
	Appended
	history *batchHistory
	src     *Source
	token   string
	shares  engine.Shares
	// `growth` holds a copy of the schema, extended with the batch's new categories and ranges. The
	// batch's rows use this copy until batchWriter.admit updates the transaction's schema.
	growth  *growth.Growth
	digest  string
	rows    []postedRow
	parsed  int           // the number of rows before admit
	gate    *forget.Gate  // set by admit
	blocked []schemas.Row // the rows whose records admit has blocked
	// newSessions is true if admit has added a tombstone for one of the gate's sessions.
	newSessions bool

	// firstStored is the Unix time at which the batch was first stored. It is meaningful only if
	// this call is a retry (Already is true).
	firstStored int64
	// arrived is the Unix time at which the transaction started. No row that this call adds has an
	// earlier arrival time.
	arrived int64

	// `corrects` is true if the batch fixes stored numbers that had caused a validation warning.
	corrects bool
	// `repeats` is true if unchanged rows were stored again, because their label delay has ended.
	repeats bool
	// `untimed` is true if the batch has events that get the node's time.
	untimed bool
}

// postedRow is a row of a batch.
type postedRow struct {
	values schemas.Row
	meta   engine.Meta // has only the aliases
	line   int
	number int           // position in the batch, counting from 1
	absent []int         // indexes of the columns that the input lacks
	timing forget.Timing // how reliable the row's time is
}

// read parses the rows before the transaction starts, so that a slow sender does not block other
// writers.
func (b *batchWriter) read(ctx context.Context, r io.Reader, im *Importer) (err error) {
	schema := im.table.QueuedSchema()
	if schema == nil {
		return fmt.Errorf("%w; set one first", engine.ErrNoSchema)
	}
	if err := b.src.check(); err != nil {
		return err
	}
	if b.shares, err = b.src.shares(schema); err != nil {
		return err
	}
	im.watchZones(b.src)
	b.src.CSV.Review, b.src.CSV.Batch = im.batchValidator(), true
	in, limit := NewInput(ctx, r, b.src), min(maxBatchRows, max(maxBatchValues/schema.Values(), 1))
	b.growth = im.NewGrowth(schema)
	owners := im.table.NewGroupOwners(b.growth.Schema())
	defer owners.Close()
	b.Skipped, err = im.readRows(in, b.growth,
		func(line int, row schemas.Row) error {
			if len(b.rows) == limit {
				return fmt.Errorf("%w: this table accepts at most %d per batch", ErrTooManyRows, limit)
			}
			b.rows = append(b.rows, postedRow{values: row,
				meta: engine.Meta{Aliases: b.src.aliases()},
				line: line, number: len(b.rows) + 1, absent: b.growth.Absent(),
				timing: b.src.timing()})
			return owners.Add(line, row)
		})
	if err == nil {
		err = checkGroupOwners(owners, schema, b.src, &b.Skipped)
	}
	if err == nil {
		_, err = io.Copy(io.Discard, in)
	}
	b.digest, b.untimed = in.digest(), b.lacksTimes()
	b.parsed = len(b.rows)
	b.putOldestFirst()
	if err == nil && len(b.rows) == 0 {
		return noRows(schema, b.src.Name, b.Skipped)
	}
	return err
}

// discardUnusedWords frees the words that the batch has parsed but not stored, unless
// destroyBlocked still needs them.
func (b *batchWriter) discardUnusedWords() {
	if b.growth != nil && len(b.blocked) == 0 {
		growth.Discard(b.growth)
	}
}

// importName returns the name of the batch's import.
func (b *batchWriter) importName() string {
	name := b.src.Name
	if b.src.source() != records.Loose {
		name += " from " + strings.ToLower(strings.TrimSpace(b.src.System))
	}
	if b.shares == engine.DefaultShares() {
		return name
	}
	return fmt.Sprintf("%s %d/%d/%d", name, b.shares.Train, b.shares.Validation, b.shares.Held)
}

func (b *batchWriter) store(ctx context.Context, tx *table.Tx) error {
	if _, _, err := b.growth.Rebase(tx.Schema()); err != nil {
		return fmt.Errorf("%w; send the rows again", err)
	}
	b.arrived = tx.Now().Unix()
	b.From, b.To = tx.Base().Revision, tx.Base().Revision
	seen, err := b.openTokens(tx)
	if err != nil {
		return err
	}
	if b.Already && b.confirms(tx) {
		return b.confirm(tx)
	}
	if b.Already && b.untimed { // lost rows are recognised by their values, including the time
		return nil
	}
	b.stampEvents(tx)
	if b.Already {
		return b.restoreLostRows(ctx, tx)
	}
	if err := b.admit(tx); err != nil || len(b.rows) == 0 {
		return err
	}
	err = b.merge(ctx, tx)
	if err == nil && seen != nil {
		err = seen.Add(1, func(add func(keyindex.Entry) error) error { return add(b.entry(tx)) })
	}
	changed := len(b.After) > 0 || b.repeats
	if err == nil && !changed && b.confirms(tx) {
		return b.confirm(tx)
	}
	if err != nil || !changed && seen == nil {
		return err
	}
	if changed {
		b.To++
		tx.LogRows()
	}
	b.saveWarnings(tx)
	tx.AllowJournal(len(b.rows))
	return tx.Commit()
}

// tokenLife is how long a batch's idempotency token is remembered. The tokens are stored in an
// index of keyindex.Entry values. In that index, the Place field holds part of the batch's digest
// instead of a block number.
const tokenLife = 7 * 24 * time.Hour

// openTokens opens the index of idempotency tokens, and sets b.Already if the batch was stored
// before. It returns nil if the batch has no token and the table has a key, because such a batch
// does not need the index. Nor is a batch without a token a retry if its events have no times,
// because a visitor may repeat an action.
func (b *batchWriter) openTokens(tx *table.Tx) (*keyindex.Index, error) {
	if b.token == "" && (tx.Schema().Keyed() || b.untimed) {
		return nil, nil
	}
	seen, err := tx.OpenTokenIndex()
	if err != nil {
		return nil, err
	}
	seen.Since = tx.Now().Add(-tokenLife).Unix()
	own := b.entry(tx)
	old, found, err := seen.Find(own.Key)
	b.Already, b.firstStored = found && old.First >= seen.Since, old.First
	if b.Already && old.Place != own.Place {
		return nil, ErrTokenReused
	}
	return seen, err
}

// entry returns the batch's entry in the index of idempotency tokens. The entry's key includes the
// id of the batch's import. If that import is deleted, the same batch is therefore accepted again
// instead of being skipped as a retry.
func (b *batchWriter) entry(tx *table.Tx) keyindex.Entry {
	id := ""
	if r := b.findImport(tx); r != nil {
		id = cmp.Or(r.FirstID, r.ID)
	}
	key := sha256.Sum256([]byte(id + "|" + cmp.Or(b.token, b.digest)))
	digest, _ := hex.DecodeString(b.digest)
	return keyindex.Entry{Key: keyindex.KeyOf(key[:]), Place: binary.BigEndian.Uint64(digest) >> 16,
		First: tx.Now().Unix()}
}

// findImport returns the import that the batch belongs to, or nil if it does not exist yet.
func (b *batchWriter) findImport(tx *table.Tx) *engine.ImportRecord {
	for _, r := range slices.Backward(tx.Imports()) {
		if r.Open && r.File == b.importName() {
			return r
		}
	}
	return nil
}

func (b *batchWriter) openImport(tx *table.Tx) (*engine.Appender, error) {
	a, err := tx.OpenImport(b.importName(), b.shares)
	if err == nil {
		a.Import.ByPeriod = b.src.hasDefaultSplit() && tx.SplitsByPeriod()
		a.Import.Source = strings.TrimSpace(b.src.System)
		a.Import.Sourced = a.Import.Source != ""
	}
	return a, err
}

// part returns the split of b.rows[n]. It is used only for tables without a key.
func (b *batchWriter) part(to *engine.ImportRecord, n int) engine.Part {
	return engine.PartOfRow(b.shares, b.digest+b.token+to.Salt, b.rows[n].number)
}

// merge updates the stored rows that the batch repeats, and adds its other rows.
func (b *batchWriter) merge(ctx context.Context, tx *table.Tx) error {
	in, err := b.incoming(tx)
	if err != nil {
		return err
	}
	p, err := newPlanner(ctx, tx, b.src, in, b.gate, nil)
	if err != nil {
		return err
	}
	defer p.close()
	p.report = engine.NewLabelReport(tx.Schema())
	p.repeat = b.Already // a retry must not undo the changes of later batches
	p.replaced = func(before, after schemas.Row, wasHidden bool) {
		b.After = append(b.After, after)
		if !wasHidden {
			b.Before = append(b.Before, before)
		}
	}
	if err := p.run(ctx); err != nil {
		return err
	}
	b.corrects = p.corrections.found
	b.repeats = p.report.HasChanges() || p.adopted
	b.Matured = p.report.Matured()
	b.Added = p.fresh
	b.Replaced = p.replacements
	b.Unchanged = p.pairs - p.replacements
	b.Blocked = b.gate.Blocked
	if b.Added > 0 {
		err = b.addFresh(ctx, tx, p)
	}
	if err != nil {
		return err
	}
	return p.finish(ctx)
}

func (b *batchWriter) incoming(tx *table.Tx) (*incoming, error) {
	s := tx.Schema()
	in := &incoming{absent: absentSets{shape: tx.Shape(), schema: s},
		row: func(n int) (schemas.Row, *engine.Meta, error) {
			return b.rows[n].values, &b.rows[n].meta, nil
		}}
	layout := records.NewLayout(s)
	histories := forget.HistoriesOf(s)
	for _, row := range b.rows {
		if s.Keyed() && layout.KindOf(row.values) != records.Key {
			return nil, errNoKey
		}
		if s.Keyed() {
			histories.Empty(row.values) // see fileWriter.add
		}
		in.note(row.line, row.absent)
		in.period.add(layout, row.values)
	}
	return in, nil
}

func (b *batchWriter) addFresh(ctx context.Context, tx *table.Tx, p *planner) error {
	to, err := b.openImport(tx)
	if err != nil {
		return err
	}
	r := to.Import
	r.ByKey = tx.Schema().Keyed() && (r.ByKey || r.Rows+r.Hidden == 0)
	for n := range b.rows {
		if !p.settled.has(n) {
			b.After = append(b.After, b.rows[n].values)
		}
	}
	return p.appendFresh(ctx, to, func(n int, _ *engine.Meta) engine.Part { return b.part(r, n) })
}

// admit drops the rows that are expired or blocked by a tombstone, and extends the schema for the
// remaining rows.
func (b *batchWriter) admit(tx *table.Tx) (err error) {
	tx.UseSchema(b.growth.Schema())
	b.gate = tx.NewGate(b.src.source())
	layout := records.NewLayout(tx.Schema())
	var blocked []schemas.Row
	b.rows = slices.DeleteFunc(b.rows, func(row postedRow) bool {
		before := b.gate.Blocked
		admitted := b.gate.Admit(row.values, row.meta.Aliases, row.timing)
		if b.gate.Blocked > before {
			blocked = append(blocked, row.values)
		}
		return !admitted
	})
	if b.newSessions, err = tx.BlockSessions(b.gate.Sessions); err != nil {
		return err
	}
	// The other lines of an erased customer's order or session may lack the name.
	if len(blocked) > 0 && layout.Kind().HasID() || b.newSessions {
		if err := tx.BlockRecords(b.src.source(), blocked); err != nil {
			return err
		}
		b.blocked = blocked
		again := tx.NewGate(b.src.source())
		b.rows = slices.DeleteFunc(b.rows,
			func(row postedRow) bool {
				return !again.Admit(row.values, row.meta.Aliases, row.timing)
			})
		b.gate.Blocked += again.Blocked
	}
	b.Expired = b.gate.Expired
	b.Blocked = b.gate.Blocked
	b.Grown, err = b.grow(tx)
	b.Schema = tx.Schema()
	return err
}

// destroyBlocked destroys the stored rows without a customer whose records or sessions the batch
// has shown to be an erased customer's.
func (b *batchWriter) destroyBlocked(ctx context.Context, im *Importer) error {
	if len(b.blocked) == 0 {
		return nil
	}
	tx, err := im.table.Edit(ctx)
	if err != nil {
		return err
	}
	defer tx.Abort()
	isErased := tx.Erased()
	erased := rowSet{}
	collect := func(_ records.Record, block *engine.Rows, i int) error {
		if isErased(block.Row(i), &block.Meta[i]) {
			erased.add(refOf(block.Place(), i))
		}
		return nil
	}
	err = tx.View().EachLine(records.NewLayout(b.growth.Schema()), b.blocked, collect)
	if err == nil && b.newSessions {
		err = findGuestEvents(ctx, tx, b.gate.Sessions, erased)
	}
	if err != nil || len(erased) == 0 {
		return err
	}
	if err := tx.EraseLate(); err != nil {
		return err
	}
	err = tx.DestroyAt(ctx, slices.Collect(placesOf(erased)),
		func(place uint64, i int) bool { return erased[place].has(i) })
	if err != nil {
		return err
	}
	return tx.Commit()
}
