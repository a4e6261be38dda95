// Package texttest has a table of texts and a tiny encoder, for tests.
package texttest

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/textencoder/encodertest"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
)

// Hashes are the settings of a text that is only hashed.
const Hashes = `"length":8,"buckets":100,"words":1`

// Model returns an untrained model of a schema. It has the name toy.
func Model(t testing.TB, schema *schemas.Schema) *model.Model {
	t.Helper()
	rows := []schemas.Row{make(schemas.Row, schema.Values())}
	stats, err := schemas.NewStatistics(schema, schemas.Collect(schema, rows))
	if err != nil {
		t.Fatal(err)
	}
	network, err := model.MLP(schema.Features(), 4).Compile()
	if err != nil {
		t.Fatal(err)
	}
	return &model.Model{Name: "toy", Variant: model.VariantFloat32, Network: network, Schema: schema,
		Statistics: stats, Params: network.Initial(1)}
}

// Schema has an owner, a text with some settings, and a label.
func Schema(t testing.TB, settings string) *schemas.Schema {
	t.Helper()
	return nodetest.ParseSchema(t, `{"name":"texts","unit":"row","label":"y","columns":[
		{"name":"who","kind":"id","owner":true,"min":1,"max":1e6},
		{"name":"text","kind":"text",`+settings+`},{"name":"y","kind":"boolean"}]}`)
}

// Table makes a table keep its texts.
func Table(t testing.TB, tables *store.Tables) *store.Store {
	t.Helper()
	table, err := tables.SetSchema("", Schema(t, `"encoder":"tiny"`))
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// CSV returns the rows with some numbers. Each has an owner and a text of its own.
func CSV(from, to int) string {
	var b strings.Builder
	b.WriteString("who,text,y\n")
	for i := from; i < to; i++ {
		words := encodertest.Words
		fmt.Fprintf(&b, "%d,%s %s %d,%d\n", i+1, words[i%2], words[i/2%len(words)], i, i%2)
	}
	return b.String()
}

// Encoders has the tiny encoder, and counts its work.
type Encoders struct {
	Schema *schemas.Schema // of a job with that encoder
	Set    vectors.Set     // does not count
	Texts  atomic.Int64    // encoded so far
	Gone   atomic.Bool     // whether the node has let the encoder go
	Each   func()          // is called after each text; may be nil
}

// NewEncoders returns encoders that have done nothing yet.
func NewEncoders(t testing.TB) *Encoders {
	t.Helper()
	e := &Encoders{Set: vectors.Set{}}
	e.Schema = e.Add(t, 1)
	return e
}

// Add adds the encoder of a seed, and returns the schema of a job with it.
func (e *Encoders) Add(t testing.TB, seed uint64) *schemas.Schema {
	t.Helper()
	encoder, file := encodertest.New(t, seed)
	digest := vectors.Digest(file)
	e.Set[digest] = encoder
	return Schema(t, fmt.Sprintf(`"encoder":"tiny","digest":%q,"dim":%d`, digest, encodertest.Dim))
}

// Have reports whether the encoder is here.
func (e *Encoders) Have(digest string) bool { return e.Set[digest] != nil && !e.Gone.Load() }

// IsWanted is Have.
func (e *Encoders) IsWanted(digest string) bool { return e.Have(digest) }

// Acquire returns the encoder that counts.
func (e *Encoders) Acquire(_ context.Context, digest string) (vectors.Encoder, func(), error) {
	return counting{e, e.Set[digest]}, func() {}, nil
}

type counting struct {
	in *Encoders
	vectors.Encoder
}

func (c counting) Round(text string) (textvalue.Rounded, bool) {
	c.in.Texts.Add(1)
	if c.in.Each != nil {
		c.in.Each()
	}
	return c.Encoder.Round(text)
}
