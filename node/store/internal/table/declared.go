package table

import (
	"encoding/json"
	"fmt"
	"slices"

	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

// A table with Grow has values that no person has seen. So it keeps a record of what people have
// set. The record stays if Grow is taken away.

const declaredName = "declared schema"

// Declared is what people have set as a table's schema.
type Declared struct {
	Schema  *schemas.Schema `json:"schema"`  // all of it together
	Digests []string        `json:"digests"` // of each schema, as a job has it
}

// Declared returns nil if the table has never had Grow, or the record is damaged. The next schema
// that is set then starts a new one.
func (t *Table) Declared() *Declared {
	d := &Declared{}
	if b, _ := t.Value(declaredName); json.Unmarshal(b, d) != nil || d.Schema == nil {
		return nil
	}
	return d
}

// SetDeclared replaces the record. nil removes it.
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

// With returns the record with one more schema. d may be nil.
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

// Equal reports whether two records, which may be nil, are of the same schemas.
func (d *Declared) Equal(other *Declared) bool {
	return d == other || d != nil && other != nil && slices.Equal(d.Digests, other.Digests)
}

// Declares reports whether a table that has grown has been given a job's schema by its owner, or
// the job leaves out no row that fits what the owner has given, and needs no wider range of ids.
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

// widensIDs reports whether a job has a wider range for a numbered id that its rows need. A series
// of such jobs would count the rows of each range that the table has grown by.
func widensIDs(job, set *schemas.Schema) bool {
	known := ColumnsByName(set)
	return slices.ContainsFunc(job.Columns, func(c schemas.Column) bool {
		was := known[c.Name]
		return was != nil && c.Kind == schemas.ID && len(c.Categories) == 0 &&
			(c.Required || c.Name == job.Label) && (c.Min < was.Min || c.Max > was.Max)
	})
}

// DeclaredSchema returns the table's schema with only the words and ranges that people have set.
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

// wordsOf returns a table's schema without the words that came with rows.
func (d *Declared) wordsOf(own *schemas.Schema) *schemas.Schema {
	set, _ := infer.ToShare(own, d.Schema, func(func(schemas.Row)) error { return nil }) // no rows
	return set
}

// SchemaToShare returns the table's schema without the rare and personal values that came with its
// rows; see infer.ToShare.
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

// WithoutDigests returns a schema as a table has it. A table names an encoder only as a hint. With
// a digest it would take a vector in place of a text.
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
