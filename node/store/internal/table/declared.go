package table

import (
	"encoding/json"
	"fmt"
	"slices"

	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

// declaredName is the name under which a table stores its [Declared] record, which lists the
// schemas that users have set. The table's current schema cannot serve this purpose, because
// imports add unreviewed values to it if Schema.Grow is set. The record is kept even if Schema.Grow
// is turned off later.

const declaredName = "declared schema"

// Declared records the schemas that users have set on a table. It excludes the categories, ids and
// ranges that imported rows added automatically.
type Declared struct {
	Schema *schemas.Schema `json:"schema"` // the union of all schemas that users have set
	// Digests holds the digest of each schema that a user has set. Key column settings and text
	// encoder digests are left out when hashing, so that the result can be compared with the digest
	// of a job's schema.
	Digests []string `json:"digests"`
}

// Declared returns the record of the schemas that users have set on the table. It returns nil if
// the record is damaged, or if Schema.Grow has never been enabled for the table. The next schema
// that a user sets then starts a new record.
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

// With returns d with the given schema added. It does not modify d, which may be nil.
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

// Declares reports whether the node owner has in effect approved a job's schema. This matters if
// imports have extended the table's schema automatically. The job's schema counts as approved in
// either of these cases:
//
//   - The node owner has set the job's schema on the table.
//   - The job's schema accepts every row that the node owner's schemas accept, and allows no wider
//     ranges of ids than they do.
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

// widensIDs reports whether the job's schema allows a wider range of numeric ids than the schema
// that users have set on the table (`set`).
//
// It checks only the label column and required columns, because a job skips a row whose id in such
// a column is out of range. A series of jobs with different ranges could therefore learn how the
// rows' ids are distributed.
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

// wordsOf returns a table's schema (own) with only the categories that users have set. It omits the
// categories that imported rows added automatically.
func (d *Declared) wordsOf(own *schemas.Schema) *schemas.Schema {
	// ToShare cannot fail, because it is given no rows.
	set, _ := infer.ToShare(own, d.Schema, func(func(schemas.Row)) error { return nil })
	return set
}

// SchemaToShare returns the table's schema without the rare or personal values that imported rows
// added to it automatically. See infer.ToShare.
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

// WithoutDigests returns the schema without the digests of its text encoders. Tables store schemas
// in this form, because a text column with a digest would accept an embedding vector in place of
// the text. The encoder's name is kept, but only as a hint.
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
