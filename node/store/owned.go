package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/model/data"
	"choir.example/node/store/internal/forget"
)

// Owned is what a node holds about one owner of rows, such as a customer. It does not contain the
// id that was asked for.
type Owned struct {
	Tables []OwnedRows `json:"tables"` // all tables with an owner column, sorted by name
	// names of the tables without an owner column, whose rows cannot be found
	Unowned []string `json:"tables_without_owner"`
	// inputs of predictions that are remembered for feedback, by model
	Predictions []OwnedRows `json:"predictions"`
	Tombstone   *Tombstone  `json:"tombstone,omitempty"` // nil if the owner was never erased
	// the releases that have learnt from the node since it has the rows, oldest first. The node fills
	// them in, or says why it cannot
	Releases        []OwnedRelease `json:"releases,omitempty"`
	ReleasesUnknown string         `json:"releases_unknown,omitempty"`

	who       forget.Person
	latest    int64 // the last time of the rows
	suspended bool
}

// OwnedRelease names a release that has learnt from an owner's rows.
type OwnedRelease struct {
	Model   string `json:"model"`
	Version uint64 `json:"version"`
}

// OwnedRows are an owner's rows in one table, or in the predictions of one model.
type OwnedRows struct {
	Name    string   `json:"name"`    // of the table or model
	Owners  []string `json:"owners"`  // the columns that were searched
	Columns []string `json:"columns"` // all columns, in order
	Hashed  []string `json:"hashed"`  // columns that are stored only as hashes
	Count   int      `json:"count"`   // of rows
	// when the table first had one of the rows that rounds read; zero if all are held out
	Since time.Time `json:"since,omitzero"`
	// rows of the table that name no owner, such as those from before it had an owner column
	Ownerless int        `json:"ownerless"`
	Rows      []OwnedRow `json:"rows,omitempty"`  // empty after an erasure
	Error     string     `json:"error,omitempty"` // why some or all of the table was not searched
}

// OwnedRow is a row with readable values.
type OwnedRow struct {
	From    string    `json:"from"`           // a file's name, FeedbackID, or a prediction's id
	Part    Part      `json:"part,omitempty"` // empty for a prediction
	Arrived time.Time `json:"arrived"`
	Hidden  bool      `json:"hidden,omitempty"` // it waits to be destroyed, and is not used
	// by column: a number, text or boolean, a list of these, or nil for a missing value
	Values map[string]any `json:"values"`
}

// Tombstone says which rows of an erased owner are kept out.
type Tombstone struct {
	Erased time.Time `json:"erased"`
	// some rows are not destroyed yet; all rows are kept out until they are
	Unfinished bool      `json:"unfinished,omitempty"`
	Until      time.Time `json:"until,omitzero"` // rows up to this time are; zero: none
	Undated    bool      `json:"undated"`        // whether rows without a time are
}

// Count returns the number of rows in all tables.
func (o *Owned) Count() (n int) {
	for _, table := range o.Tables {
		n += table.Count
	}
	return n
}

// Err names the tables that were not searched completely.
func (o *Owned) Err() (err error) {
	for _, table := range o.Tables {
		if table.Error != "" {
			err = errors.Join(err, fmt.Errorf("table %s: %s", table.Name, table.Error))
		}
	}
	return err
}

// FindOwner searches all tables for the rows of an id, hidden ones too. It returns their values
// only if asked to. It refuses to search if a table with rows cannot tell its owners apart. Damage
// does not stop it, and is named in the result.
func (t *Tables) FindOwner(ctx context.Context, id string, values bool) (*Owned, error) {
	who, err := forget.Named(id)
	if err != nil {
		return nil, err
	}
	o := &Owned{Tables: []OwnedRows{}, Unowned: []string{}, Predictions: []OwnedRows{}, who: who,
		Tombstone: t.tombstoneOf(who)}
	_, o.suspended = t.forgetting.suspended.Load().Find(who)
	for _, table := range t.tables() {
		if table.store == nil {
			o.Tables = append(o.Tables, OwnedRows{Name: table.name(), Error: table.err.Error()})
			continue
		}
		owners := forget.OwnersOf(table.store.Schema())
		if err := owners.Check(); err != nil && table.hasRows() {
			return nil, fmt.Errorf("table %s: %w", table.name(), err)
		}
		if len(owners) == 0 {
			o.Unowned = append(o.Unowned, table.name())
			continue
		}
		found := OwnedRows{Name: table.name()}
		err := table.store.sift(ctx, func(v *sieve) error {
			return o.search(v, &found, values, t.forgetting.now().Unix())
		})
		if err != nil {
			found.Error = err.Error()
		}
		o.Tables = append(o.Tables, found)
	}
	return o, ctx.Err()
}

// search finds the owner's rows in one table.
func (o *Owned) search(v *sieve, found *OwnedRows, values bool, now int64) error {
	owners, times := forget.OwnersOf(v.schema), forget.TimesOf(v.schema)
	describer := found.describe(v.schema)
	return v.scan(func(b *block, row data.Row, m *Meta) {
		if owners.Nobody(row) {
			found.Ownerless++
		}
		if !owners.Has(row, o.who) {
			return
		}
		found.Count++
		first := time.Unix(min(m.FirstSeen, m.Arrived), 0).UTC()
		if m.Part != Held && (found.Since.IsZero() || first.Before(found.Since)) {
			found.Since = first
		}
		o.latest = max(o.latest, times.Latest(row, m.Arrived, now))
		if values {
			found.Rows = append(found.Rows, OwnedRow{From: v.base.state.byID(b.owner).File, Part: m.Part,
				Arrived: time.Unix(m.Arrived, 0).UTC(), Hidden: m.Hidden != 0,
				Values: describer.Values(row)})
		}
	})
}

// describe fills in what follows from the schema.
func (r *OwnedRows) describe(schema *data.Schema) *forget.Describer {
	d := forget.NewDescriber(schema)
	r.Owners, r.Columns = forget.OwnersOf(schema).Names(), d.Columns
	r.Hashed = append([]string{}, d.Hashed...)
	return d
}

// InPredictions returns a function that adds a row of a model's prediction to Predictions if it is
// the owner's. The function reports whether the row may tell something about the owner. That is
// so for all rows if owners cannot be told apart, or if histories group rows by another column.
func (o *Owned) InPredictions(
	model string, schema *data.Schema,
) func(id func() string, at time.Time, row data.Row) bool {
	owners := forget.OwnersOf(schema)
	if owners.Check() != nil {
		return func(func() string, time.Time, data.Row) bool { return true }
	}
	shared := slices.ContainsFunc(o.Tables, func(r OwnedRows) bool {
		return r.Name == schema.Name && r.Count > 0 && forget.SharesHistories(schema)
	})
	return func(id func() string, at time.Time, row data.Row) bool {
		if !owners.Has(row, o.who) {
			return shared
		}
		i := slices.IndexFunc(o.Predictions, func(r OwnedRows) bool { return r.Name == model })
		if i < 0 {
			i, o.Predictions = len(o.Predictions), append(o.Predictions, OwnedRows{Name: model})
		}
		found := &o.Predictions[i]
		values := found.describe(schema).Values(row)
		values[schema.Label] = nil // its place holds no value yet
		found.Count++
		found.Rows = append(found.Rows,
			OwnedRow{From: id(), Arrived: at.UTC(), Hidden: o.suspended, Values: values})
		return true
	}
}

func (t *Tables) tombstoneOf(who forget.Person) *Tombstone {
	found, ok := t.forgetting.tombstones().Find(who)
	if !ok {
		return nil
	}
	stone := &Tombstone{Erased: time.Unix(found.Erased, 0).UTC(),
		Unfinished: found.State == forget.Ordered, Undated: found.State <= forget.Blocks}
	if found.State != forget.Lifted {
		stone.Until = time.Unix(found.Until, 0).UTC()
	}
	return stone
}
