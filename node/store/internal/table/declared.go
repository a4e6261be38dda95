package table

import (
	"encoding/json"
	"fmt"
	"slices"

	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

// declaredName is the name under which a table stores its Declared record. A schema with Grow set
// is extended automatically, and so contains values that no user has reviewed. The table therefore
// also records the schemas that users have set. The record is kept if Grow is turned off.

const declaredName = "declared schema"

// Declared records the schemas that users have set on a table, without values added by growth.
type Declared struct {
	Schema  *schemas.Schema `json:"schema"`  // the union of those schemas
	Digests []string        `json:"digests"` // digest of each schema, in the form that a job uses
}

// Declared returns the table's record of user-set schemas. It returns nil if the table has never
// had Grow or the record is damaged; setting a schema then starts a new record.
func (t *Table) Declared() *Declared {
	d := &Declared{}
	if b, _ := t.Value(declaredName); json.Unmarshal(b, d) != nil || d.Schema == nil {
		return nil
	}
	return d
}

// SetDeclared replaces the table's Declared record, or removes it if d is nil.
func (tx *Tx) SetDeclared(d *Declared) error {
	if d == nil {
		tx.RemoveValue(declaredName)
		return nil
	}
	return tx.PutJSON(declaredName, d)
}

func jobDigest(schema *schemas.Schema) string {
	return fmt.Sprintf("%x", WithoutDigests(schema).WithoutKeys().Digest())
}

// With returns a record that also includes schema. It does not modify d, which may be nil.
func (d *Declared) With(schema *schemas.Schema) *Declared {
	digest := jobDigest(schema)
	switch {
	case d == nil:
		return &Declared{schema, []string{digest}}
	case slices.Contains(d.Digests, digest):
		return d
	}
	joined, _ := schema.Join(d.Schema)
	return &Declared{joined, append(slices.Clip(d.Digests), digest)}
}

// Equal reports whether two records list the same schemas. Either may be nil.
func (d *Declared) Equal(other *Declared) bool {
	return d == other || d != nil && other != nil && slices.Equal(d.Digests, other.Digests)
}

// Declares reports whether the node owner has effectively approved a job's schema for a table whose
// schema has grown automatically. There are two cases:
//
//   - The owner set that schema on the table.
//   - The job's schema accepts every row that fits the declared schema, and needs no wider range of
//     ids.
func (t *Table) Declares(job *schemas.Schema) bool {
	own, d := t.Schema(), t.Declared()
	switch {
	case d == nil:
		return own.Grow && schemas.NewTerms(own, job).Keep()
	case slices.Contains(d.Digests, jobDigest(job)):
		return true
	}
	d.Schema.Grow = own.Grow
	return own.Grow && schemas.NewTerms(d.Schema, job).Keep() && !widensIDs(job, d.Schema)
}

// widensIDs reports whether a job's schema has a wider range than the declared schema (set) in a
// numeric id column that is required or is the label. A series of such jobs could reveal how many
// rows lie in each range by which the table has grown.
func widensIDs(job, set *schemas.Schema) bool {
	known := ColumnsByName(set)
	return slices.ContainsFunc(job.Columns, func(c schemas.Column) bool {
		was := known[c.Name]
		return was != nil && c.Kind == schemas.ID && len(c.Categories) == 0 &&
			(c.Required || c.Name == job.Label) && (c.Min < was.Min || c.Max > was.Max)
	})
}

// DeclaredSchema returns the table's schema with only the categories and ranges that users have
// set.
func (t *Table) DeclaredSchema() *schemas.Schema {
	own, d := t.Schema(), t.Declared()
	if own == nil || d == nil {
		return own
	}
	out, set := *d.wordsOf(own), ColumnsByName(d.Schema)
	out.Columns = slices.Clone(out.Columns)
	for i := range out.Columns {
		if c := &out.Columns[i]; len(c.Categories) == 0 && set[c.Name] != nil {
			c.Min, c.Max = set[c.Name].Min, set[c.Name].Max
		}
	}
	return &out
}

// wordsOf returns a table's schema without the categories that were added by growth.
func (d *Declared) wordsOf(own *schemas.Schema) *schemas.Schema {
	// ToShare cannot fail, because it is given no rows.
	set, _ := infer.ToShare(own, d.Schema, func(func(schemas.Row)) error { return nil })
	return set
}

// SchemaToShare returns the table's schema without the rare or personal values that were added by
// growth. See infer.ToShare.
func (t *Table) SchemaToShare() (*schemas.Schema, error) {
	sn := t.Pin()
	defer sn.Close()
	own, set := sn.State().Schema, &schemas.Schema{}
	if d := t.Declared(); d != nil {
		set = d.Schema
	} else if own == nil || !own.Grow {
		return own, nil
	}
	shared, err := infer.ToShare(own, set, func(each func(schemas.Row)) error {
		return sn.Scan(func(row schemas.Row, _ *engine.Meta) error {
			each(row)
			return nil
		})
	})
	if err != nil {
		return nil, fmt.Errorf("read rows of %s: %w", t.Path(), err)
	}
	return shared, nil
}

// WithoutDigests returns the schema without text encoder digests, which is how a table stores it. A
// table treats the encoder's name only as a hint. If the digest were kept, the column would accept
// a vector instead of text.
func WithoutDigests(schema *schemas.Schema) *schemas.Schema {
	if !engine.KeepsTexts(schema) {
		return schema
	}
	own := *schema
	own.Columns = slices.Clone(own.Columns)
	for i := range own.Columns {
		own.Columns[i].Digest, own.Columns[i].Dim = "", 0
	}
	return &own
}
