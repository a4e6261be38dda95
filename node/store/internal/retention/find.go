package retention

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/audit"
)

// Owned is what a node holds about one owner of rows, such as a customer. It does not contain the
// id that was asked for.
type Owned struct {
	Tables []OwnedRows `json:"tables"` // all tables with an owner column, sorted by name
	// names of the tables without an owner column, whose rows cannot be found
	Unowned []string `json:"tables_without_owner"`
	// names of the tables with an owner column that is hashed to so few values that owners share
	// them. That column is not searched
	Colliding []string `json:"tables_with_colliding_owners,omitempty"`
	// remembered rows of predictions that lack an owner
	OwnerlessPredictions int `json:"ownerless_predictions,omitempty"`
	// the node's trainer may read data of its own, which nobody can search. The node fills it in
	TrainerData bool `json:"trainer_data,omitempty"`
	// it comes from FindOwnerless, so its rows are those that lack an owner
	Nobody bool `json:"nobody,omitempty"`
	// inputs of predictions that are remembered for feedback, by model
	Predictions []OwnedRows `json:"predictions"`
	Tombstone   *Tombstone  `json:"tombstone,omitempty"` // nil if the owner was never erased
	// the releases that have learnt from the node since it has the rows, oldest first. The node
	// fills them in, or says why it cannot
	Releases        []OwnedRelease `json:"releases,omitempty"`
	ReleasesUnknown string         `json:"releases_unknown,omitempty"`
	// releases that may have, since they may be copies of models whose weights the audit log lacks
	DoubtfulReleases []OwnedRelease `json:"doubtful_releases,omitempty"`
	// jobs with such models among those of their rounds that the coordinators keep
	Jobs []string `json:"jobs,omitempty"`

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
	// columns of which the table also caches vectors; these go with their rows
	Encoded []string `json:"encoded,omitempty"`
	// when the table first had one of the rows that rounds read; zero if all are held out
	Since time.Time `json:"since,omitzero"`
	// rows of the table with an empty owner column, such as those from before it had an owner
	// column
	Ownerless int        `json:"ownerless"`
	Rows      []OwnedRow `json:"rows,omitempty"`  // empty after an erasure
	Error     string     `json:"error,omitempty"` // why some or all of the table was not searched
}

// OwnedRow is a row with readable values.
type OwnedRow struct {
	From    string      `json:"from"`           // a file's name, FeedbackID, or a prediction's id
	Part    engine.Part `json:"part,omitempty"` // empty for a prediction
	Arrived time.Time   `json:"arrived"`
	Hidden  bool        `json:"hidden,omitempty"` // it waits to be destroyed, and is not used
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
	// Until for times that name no zone, which may be local times
	UntilZoneless time.Time `json:"until_zoneless,omitzero"`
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

// Gaps returns the reasons why rows of the owner may be out of reach, as audit.Gaps names them.
// They are the same for every owner.
func (o *Owned) Gaps() []string {
	ownerless := slices.ContainsFunc(o.Tables, func(r OwnedRows) bool { return r.Ownerless > 0 })
	found := map[string]bool{
		audit.GapColumn:      len(o.Unowned) > 0,
		audit.GapCollisions:  len(o.Colliding) > 0,
		audit.GapRows:        ownerless,
		audit.GapPredictions: o.OwnerlessPredictions > 0,
		audit.GapTrainer:     o.TrainerData,
		audit.GapDamage:      o.Err() != nil,
	}
	return slices.DeleteFunc(audit.Gaps(), func(gap string) bool { return !found[gap] })
}

// collidingOwners returns the owner columns of a schema that cannot tell owners apart.
func collidingOwners(schema *schemas.Schema) []schemas.Column {
	return slices.DeleteFunc(slices.Clone(schema.Columns),
		func(c schemas.Column) bool { return !forget.Collides(&c) })
}

// CheckOwners refuses such a column, unless the table's schema, held, has it. held may be nil.
func CheckOwners(schema, held *schemas.Schema) error {
	var had []schemas.Column
	if held != nil {
		had = collidingOwners(held)
	}
	for _, c := range collidingOwners(schema) {
		if !slices.ContainsFunc(had, func(old schemas.Column) bool { return old.Name == c.Name }) {
			return fmt.Errorf("owner column %s is hashed to the numbers %.0f to %.0f, so an "+
				"erasure could not tell customers apart; remove its min and max from the schema",
				table.ShortName(c.Name),
				c.Min, c.Max)
		}
	}
	return nil
}

// FindOwner searches all tables for the rows of an id, hidden ones too.
func (n Node) FindOwner(ctx context.Context, id string, values bool) (*Owned, error) {
	who, err := forget.Named(id)
	if err != nil {
		return nil, err
	}
	o := &Owned{who: who, Tombstone: n.tombstoneOf(who)}
	o.suspended = n.Policy.IsSuspended(who)
	return o, n.searchAll(ctx, o, values)
}

func (n Node) searchAll(ctx context.Context, o *Owned, values bool) error {
	o.Tables, o.Unowned, o.Predictions = []OwnedRows{}, []string{}, []OwnedRows{}
	for _, t := range n.Tables {
		if t.Table == nil {
			o.Tables = append(o.Tables, OwnedRows{Name: t.Name, Error: t.Err.Error()})
			continue
		}
		schema := t.Table.Schema()
		owners := forget.OwnersOf(schema)
		if len(collidingOwners(schema)) > 0 {
			o.Colliding = append(o.Colliding, t.Name)
		} else if len(owners) == 0 {
			o.Unowned = append(o.Unowned, t.Name)
		}
		if len(owners) == 0 {
			continue
		}
		found := OwnedRows{Name: t.Name}
		err := t.Table.Pass(ctx, func(pass *table.RowPass) error {
			return o.search(pass, &found, values, n.Policy.Now().Unix())
		})
		if err != nil {
			found.Error = err.Error()
		}
		o.Tables = append(o.Tables, found)
	}
	return ctx.Err()
}

// search finds the owner's rows in one table.
func (o *Owned) search(pass *table.RowPass, found *OwnedRows, values bool, now int64) error {
	owners, times := forget.OwnersOf(pass.Schema()), forget.TimesOf(pass.Schema())
	describer := found.describe(pass.Schema())
	for _, e := range pass.Encodings() {
		if !slices.Contains(found.Encoded, e.Column) {
			found.Encoded = append(found.Encoded, e.Column)
		}
	}
	return pass.Scan(func(b *engine.Block, row schemas.Row, m *engine.Meta) {
		if !o.wants(owners, row, &found.Ownerless) {
			return
		}
		found.Count++
		first := time.Unix(min(m.FirstSeen, m.Arrived), 0).UTC()
		if m.Part != engine.Held && (found.Since.IsZero() || first.Before(found.Since)) {
			found.Since = first
		}
		o.latest = max(o.latest, times.Latest(row, m.Arrived, now))
		if values {
			found.Rows = append(found.Rows, OwnedRow{From: pass.Base().Import(b.ImportID).File,
				Part: m.Part, Arrived: time.Unix(m.Arrived, 0).UTC(), Hidden: m.Hidden != 0,
				Values: describer.Values(row)})
		}
	})
}

// wants reports whether a row is searched for. It counts every row that lacks an owner, so that the
// count does not depend on who is asked for.
func (o *Owned) wants(owners forget.Owners, row schemas.Row, ownerless *int) bool {
	if o.Nobody {
		return owners.Lacks(row)
	}
	if owners.Lacks(row) {
		*ownerless++
	}
	return owners.Has(row, o.who)
}

// describe fills in what follows from the schema.
func (r *OwnedRows) describe(schema *schemas.Schema) *forget.Describer {
	d := forget.NewDescriber(schema)
	r.Owners, r.Columns = forget.OwnersOf(schema).Names(), d.Columns
	r.Hashed = append([]string{}, d.Hashed...)
	return d
}

// InPredictions returns a function that adds a row of a model's prediction to Predictions if it is
// the owner's. The function reports whether the row may tell something about the owner. That is
// so for all rows if histories group rows by another column.
func (o *Owned) InPredictions(
	model string, schema *schemas.Schema,
) func(id func() string, at time.Time, row schemas.Row) bool {
	owners := forget.OwnersOf(schema)
	shared := slices.ContainsFunc(o.Tables, func(r OwnedRows) bool {
		return r.Name == schema.Name && r.Count > 0 && forget.SharesHistories(schema)
	})
	return func(id func() string, at time.Time, row schemas.Row) bool {
		if !o.wants(owners, row, &o.OwnerlessPredictions) {
			return shared
		}
		i := slices.IndexFunc(o.Predictions, func(r OwnedRows) bool { return r.Name == model })
		if i < 0 {
			i, o.Predictions = len(o.Predictions), append(o.Predictions, OwnedRows{Name: model})
		}
		found := &o.Predictions[i]
		found.Count++
		if o.Nobody { // there may be very many
			return true
		}
		values := found.describe(schema).Values(row)
		values[schema.Label] = nil // its place holds no value yet
		found.Rows = append(found.Rows,
			OwnedRow{From: id(), Arrived: at.UTC(), Hidden: o.suspended, Values: values})
		return true
	}
}

func (n Node) tombstoneOf(who forget.Person) *Tombstone {
	found, ok := n.Policy.Tombstones().Find(who)
	if !ok {
		return nil
	}
	stone := &Tombstone{Erased: time.Unix(found.Erased, 0).UTC(),
		Unfinished: found.State == forget.Ordered, Undated: found.State <= forget.Blocks}
	if found.State != forget.Lifted {
		stone.Until = time.Unix(found.Until, 0).UTC()
		stone.UntilZoneless = time.Unix(found.UntilZoneless(), 0).UTC()
	}
	return stone
}

// FindOwnerless counts the rows that lack an owner, in the tables that have an owner column.
func (n Node) FindOwnerless(ctx context.Context) (*Owned, error) {
	o := &Owned{Nobody: true}
	return o, n.searchAll(ctx, o, false)
}
