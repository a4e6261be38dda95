package retention

import (
	"cmp"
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

// Owned describes the data that a node holds about one row owner, such as a customer. It does not
// contain the id that was searched for.
type Owned struct {
	Tables []OwnedRows `json:"tables"` // tables with an owner or session column, by name
	// Unowned lists the tables without an owner or session column, which cannot be searched.
	Unowned []string `json:"tables_without_owner"`
	// Skipped lists the tables that describe no customers, according to their schemas.
	Skipped []string `json:"tables_without_customers,omitempty"`
	// Colliding lists the tables with an owner column that is hashed to so few values that
	// different owners share a value. Such a column is not searched.
	Colliding []string `json:"tables_with_colliding_owners,omitempty"`
	// Ambiguous lists the tables that have rows under an id such as 1.000 instead of 1 or 1000, or the
	// other way round. Those rows are not included, because they may be another customer's.
	Ambiguous []string `json:"tables_with_ambiguous_id,omitempty"`
	// AsGuest lists the tables that read the id as a guest's, and so store its rows without it.
	AsGuest []string `json:"tables_with_id_for_guests,omitempty"`
	// TrainerData is true if the node's external trainer may read its own data, which choir cannot
	// search. The node sets this field.
	TrainerData bool `json:"trainer_data,omitempty"`
	// Predictions holds, per model, the owner's predictions that are logged or cached for feedback.
	Predictions []OwnedRows `json:"predictions"`
	Tombstone   *Tombstone  `json:"tombstone,omitempty"` // nil if the owner was never erased
	// Releases lists, oldest first, the releases that this node helped to train after it received
	// the owner's rows. Package node fills in this field. If the releases cannot be determined,
	// ReleasesUnknown holds the reason.
	Releases        []OwnedRelease `json:"releases,omitempty"`
	ReleasesUnknown string         `json:"releases_unknown,omitempty"`
	// UncertainReleases lists other releases that may also have been trained on the owner's rows.
	// Each may be a copy of a model that used those rows. This cannot be checked, because the audit
	// log does not record the original model's weights.
	UncertainReleases []OwnedRelease `json:"doubtful_releases,omitempty"`
	// Jobs lists the jobs for which the coordinators still store intermediate models (from
	// individual rounds) that were trained on the owner's rows.
	Jobs []string `json:"jobs,omitempty"`

	who       forget.Person
	covered   forget.Person     // who, and that customer's other spellings, sessions and records
	twins     forget.Person     // see Ambiguous
	latest    int64             // latest timestamp of the owner's rows
	late      forget.Tombstones // replaces covered in the result of FindLate
	suspended bool
	schemas   map[string]*schemas.Schema // of the tables that were searched, by name
}

// OwnedRelease identifies a release that was trained on an owner's rows.
type OwnedRelease struct {
	Model   string `json:"model"`
	Version uint64 `json:"version"`
}

// OwnedRows describes an owner's rows in one table, or in the stored predictions of one model.
type OwnedRows struct {
	Name    string   `json:"name"`    // name of the table or model
	Owners  []string `json:"owners"`  // the owner and session columns that were searched
	Columns []string `json:"columns"` // all columns, in order
	Hashed  []string `json:"hashed"`  // columns that are stored only as hashes
	Count   int      `json:"count"`   // number of rows found
	// Session is the name of the session column, if there is one.
	Session string `json:"session,omitempty"`
	// Logged is true for the prediction log, and false for a table or for cached predictions.
	Logged bool `json:"logged,omitempty"`
	// Encoded lists the columns for which the table also caches embedding vectors. The vectors are
	// destroyed with their rows.
	Encoded []string `json:"encoded,omitempty"`
	// History lists the entities whose history features jobs may compute from these rows. The
	// features are never stored, and change as soon as the rows are erased.
	History []string `json:"history,omitempty"`
	// Since is when the table first received a training or validation row of this owner. It is zero
	// if all of the owner's rows are in the test split.
	Since time.Time `json:"since,omitzero"`
	// Ownerless is the number of rows that were stored before the table had its owner column, and
	// that no file has repeated since. OwnerlessImports lists their imports. Guests' rows do not
	// count.
	Ownerless        int        `json:"ownerless"`
	OwnerlessImports []string   `json:"ownerless_imports,omitempty"`
	Rows             []OwnedRow `json:"rows,omitempty"`  // empty after an erasure
	Error            string     `json:"error,omitempty"` // why some or all of the table was not searched
}

// OwnedRow is one row of an owner, with its values in readable form.
type OwnedRow struct {
	// From is the row's origin: the name of the imported file, FeedbackID for a feedback row, or
	// the id of a stored prediction.
	From    string      `json:"from"`
	Part    engine.Part `json:"part,omitempty"` // the row's split; empty for a prediction
	Arrived time.Time   `json:"arrived"`
	// Hidden is true if the row is stored but no longer used, for example while it awaits
	// destruction.
	Hidden bool `json:"hidden,omitempty"`
	// Waiting is true if the row is not used yet, because its outcome is not known.
	Waiting bool `json:"waiting,omitempty"`
	// Values maps each column to a number, string or boolean, a list of these, or nil for a missing
	// value.
	Values map[string]any `json:"values"`
}

// Tombstone describes which rows of an erased row owner are blocked from being stored again.
type Tombstone struct {
	Erased time.Time `json:"erased"`
	// Unfinished is true if the erasure has not yet destroyed all of the owner's rows. Until it
	// has, no row of this owner can be stored.
	Unfinished bool `json:"unfinished,omitempty"`
	// rows dated up to this time are blocked; zero if unset
	Until time.Time `json:"until,omitzero"`
	// true if the owner's rows that have no timestamp are blocked
	Undated bool `json:"undated"`
	// UntilZoneless is the cut-off time for rows whose timestamps have no time zone and may be
	// local times. For those rows, it is used instead of the `Until` field.
	UntilZoneless time.Time `json:"until_zoneless,omitzero"`
}

// Count returns the number of rows in all tables.
func (o *Owned) Count() (n int) {
	for _, table := range o.Tables {
		n += table.Count
	}
	return n
}

// Err returns an error that lists the tables that were not searched completely, or nil if there are
// none.
func (o *Owned) Err() (err error) {
	for _, table := range o.Tables {
		if table.Error != "" {
			err = errors.Join(err, fmt.Errorf("table %s: %s", table.Name, table.Error))
		}
	}
	return err
}

// Gaps returns the reasons why the search may have missed rows, such as a table without an owner
// column. Rows and requests that never had a customer are not searched, and are no gap.
// Each reason is one of the names in audit.Gaps. The result does not depend on which owner
// was searched for.
func (o *Owned) Gaps() []string {
	ownerless := slices.ContainsFunc(o.Tables, func(r OwnedRows) bool { return r.Ownerless > 0 })
	found := map[string]bool{
		audit.GapColumn:     len(o.Unowned) > 0,
		audit.GapCollisions: len(o.Colliding) > 0,
		audit.GapRows:       ownerless,
		audit.GapTrainer:    o.TrainerData,
		audit.GapDamage:     o.Err() != nil,
	}
	return slices.DeleteFunc(audit.Gaps(), func(gap string) bool { return !found[gap] })
}

// collidingOwners returns the owner columns of a schema in which different owners may share a
// hashed value.
func collidingOwners(schema *schemas.Schema) []schemas.Column {
	return slices.DeleteFunc(slices.Clone(schema.Columns),
		func(c schemas.Column) bool { return !forget.Collides(&c) })
}

// CheckOwners returns an error if an owner column has such a small hash range that different
// customers may share a hash. An erasure could not distinguish those customers. `held` is the
// table's current schema, or nil. A column that already has this problem in `held` is accepted.
func CheckOwners(schema, held *schemas.Schema) error {
	var had []schemas.Column
	if held != nil {
		had = collidingOwners(held)
	}
	for _, c := range collidingOwners(schema) {
		if !slices.ContainsFunc(had, func(old schemas.Column) bool { return old.Name == c.Name }) {
			return fmt.Errorf("owner column %s is hashed to the range %.0f to %.0f, so an erasure could "+
				"not distinguish customers; remove the column's min and max from the schema",
				table.ShortName(c.Name),
				c.Min, c.Max)
		}
	}
	return nil
}

// FindOwner searches all tables for the rows of the owner with the given id. It also finds rows
// that are stored but no longer used, and the rows without a customer in the owner's sessions and
// records. If `values` is true, the result includes the rows' values.
func (n Node) FindOwner(ctx context.Context, id string, values bool) (*Owned, error) {
	who, err := forget.Named(id)
	if err != nil {
		return nil, err
	}
	linked, _ := n.linksOf(ctx, who, nil) // searchAll reports the tables that cannot be read
	o := &Owned{who: who, covered: linked.all(), Tombstone: n.tombstoneOf(who)}
	o.suspended = n.Policy.IsSuspended(who)
	o.twins = forget.Twins(id)
	err = n.searchAll(ctx, o, values)
	isGuest := func(c schemas.Column) bool { return schemas.IsGuest(c.Guests, id) }
	for _, t := range o.Tables {
		if s := o.schemas[t.Name]; s != nil && slices.ContainsFunc(s.Columns, isGuest) {
			o.AsGuest = append(o.AsGuest, t.Name)
		}
	}
	return o, err
}

func (n Node) searchAll(ctx context.Context, o *Owned, values bool) error {
	o.Tables, o.Unowned, o.Predictions = []OwnedRows{}, []string{}, []OwnedRows{}
	o.schemas = map[string]*schemas.Schema{}
	for _, t := range n.Tables {
		if t.Table == nil {
			o.Tables = append(o.Tables, OwnedRows{Name: t.Name, Error: t.Err.Error()})
			continue
		}
		schema := t.Table.Schema()
		searchable := forget.VisitorsOf(schema).Searchable()
		switch {
		case schema.NoCustomers:
			o.Skipped = append(o.Skipped, t.Name)
		case len(collidingOwners(schema)) > 0:
			o.Colliding = append(o.Colliding, t.Name)
		case !searchable:
			o.Unowned = append(o.Unowned, t.Name)
		}
		if !searchable {
			continue
		}
		// If this cannot be saved, the search draws the same conclusion, or reports the damage.
		_ = t.Table.Pass(ctx, (*table.RowPass).SettleLateOwners)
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

// historyEntities returns every entity that a job may name if the table has history.
func historyEntities(s *schemas.Schema) (names []string) {
	if s.History == nil {
		return nil
	}
	for _, c := range s.Columns {
		if c.Owner || c.Entity {
			names = append(names, c.Name)
		}
	}
	return append(names, schemas.NodeEntity)
}

// search finds the owner's rows and logged predictions in one table.
func (o *Owned) search(pass *table.RowPass, found *OwnedRows, values bool, now int64) error {
	o.schemas[found.Name] = pass.Schema()
	times := forget.TimesOf(pass.Schema())
	describer := found.describe(pass.Schema())
	found.History = historyEntities(pass.Schema())
	for _, e := range pass.Encodings() {
		if !slices.Contains(found.Encoded, e.Column) {
			found.Encoded = append(found.Encoded, e.Column)
		}
	}
	logged := pass.SearchPredictions()
	ids := forget.IdentitiesOf(pass.Schema())
	predatesOwners, unknown := pass.PredatesOwners()
	hasTwin := false
	err := pass.Scan(func(b *engine.Block, row schemas.Row, m *engine.Meta) {
		if predatesOwners(b, row, m) {
			found.addOwnerless(b.ImportID)
		}
		if from := table.ProvenanceOf(m); !ids.Has(row, from, o.covered) {
			hasTwin = hasTwin || ids.Has(row, from, o.twins)
			return
		}
		logged.Add(row, m.Aliases)
		found.Count++
		first := time.Unix(min(m.FirstSeen, m.Arrived), 0).UTC()
		if m.Part != engine.Held && (found.Since.IsZero() || first.Before(found.Since)) {
			found.Since = first
		}
		o.latest = max(o.latest, times.Latest(row, m.Arrived, now))
		if values {
			found.Rows = append(found.Rows, OwnedRow{From: pass.Base().Import(b.ImportID).File,
				Part: m.Part, Arrived: time.Unix(m.Arrived, 0).UTC(), Hidden: m.Hidden != 0,
				Waiting: m.Waiting, Values: describer.Values(row)})
		}
	})
	if hasTwin {
		o.Ambiguous = append(o.Ambiguous, found.Name)
	}
	return cmp.Or(err, unknown, o.searchLog(pass, logged.Found(), values))
}

func (r *OwnedRows) addOwnerless(importID string) {
	r.Ownerless++
	if !slices.Contains(r.OwnerlessImports, importID) {
		r.OwnerlessImports = append(r.OwnerlessImports, importID)
	}
}

// describe sets the fields of r that depend only on the schema.
func (r *OwnedRows) describe(schema *schemas.Schema) *forget.Describer {
	d := forget.NewDescriber(schema)
	r.Owners, r.Columns = forget.VisitorsOf(schema).Names(), d.Columns
	if c := schemas.SessionColumn(schema); c != nil {
		r.Session = c.Name
	}
	r.Hashed = append([]string{}, d.Hashed...)
	return d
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
